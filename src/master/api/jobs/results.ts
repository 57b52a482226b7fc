// GET /v1/jobs/:job/results: one line per task, in task order. A result is the JSON that the slot sent, and a
// stored result is inlined. Any other line starts with "@", so no JSON parser can mistake it for a result:
//
//   @{"task":3,"state":"failed","reason":"error","error":{…}}      the task will never have a result
//   @{"task":3,"state":"failed","gone":true, …}                    it succeeded, but its result was lost
//   @{"task":3,"state":"failed","gone":true,"unusable":"why", …}   it succeeded, but its result could not be stored
//   @{"task":4,"state":"unfinished"}                               it has no result yet (without follow=1)
//   @{"stored":{"hash":…,"size":…,"encoding":"bytes"}}             a binary result: GET /v1/payloads/{hash}
//   @{"stored":{"hash":…,"size":…,"encoding":"json"}}              with blobs=refs: a result that workers keep
//
// So line n always belongs to task `from` + n. With follow=1, each line waits for its task to end.

import { unusableResult } from "../../../values/unusable.ts";
import type { StoredPayload } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import { archiveLimits } from "../../storage/archive/archive.ts";
import { notLeading } from "../http/not-leading.ts";
import { ReaderGone, type BodyStream } from "../http/body-stream.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { streamResponse } from "../http/stream-response.ts";
import { checkArchived, findJob, readJob } from "./lookup.ts";
import { outcomeError, outcomeReason, storedOf, unusableOf } from "./outcome-json.ts";
import { viewOfRow } from "./view.ts";
import { requireNeeded } from "./worker-reads.ts";
import type { AppScope } from "../../../protocol/access/app-scope.ts";

const pageBytes = 512 * 1024;
/** The first page is short, because a client may want only one result. */
const firstPage = 16;
/** The shortest interval between a follower's reads. */
const pollMs = 20;
const newline = Buffer.from("\n");
const nothing = Buffer.from("null");

export async function handleResults(
  context: ApiContext,
  call: Call<"results">,
): Promise<RouteResponse<"results">> {
  const { bearer, params, query, reply } = call;
  if (bearer.party === "worker") await requireNeeded(context, bearer, params.job);
  const job = await findJob(context, params.job);
  await checkArchived(context, job);
  return streamResponse(context, { reply, type: "application/x-ndjson" }, async (body) => {
    const release = context.watch.hold(job);
    const notifier = new Notifier(context, job, query.follow === "1");
    body.onStop(() => notifier.stop());
    try {
      await new ResultLines(context, job, notifier, body).run(call);
    } finally {
      notifier.stop();
      release();
    }
  });
}

/** Wakes a follower when outcomes of its job are recorded. */
class Notifier {
  readonly follow: boolean;
  readonly #unlisten: () => void;
  #notified = false;
  #wake = () => {};
  #stopped = false;

  constructor({ master }: ApiContext, job: number, follow: boolean) {
    this.follow = follow;
    const notify = () => {
      this.#notified = true;
      this.#wake();
    };
    this.#unlisten = follow
      ? master.hub.listen(job, { onBlock: notify, onEnd: notify, onMissed: notify })
      : () => {};
  }

  /** Call this before reading, so that outcomes recorded during the read are noticed. */
  arm(): void {
    this.#notified = false;
  }

  /** Waits until a notification has come since `arm`, and then for `pollMs`. */
  async heard(): Promise<void> {
    if (!this.#notified && !this.#stopped) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (!this.#stopped) await new Promise((resolve) => setTimeout(resolve, pollMs));
  }

  stop(): void {
    this.#stopped = true;
    this.#unlisten();
    this.#wake();
  }
}

class ResultLines {
  readonly #context: ApiContext;
  readonly #job: number;
  readonly #notifier: Notifier;
  readonly #body: BodyStream;
  #lines: Uint8Array[] = [];
  #wantsRefs = false;
  #scope: AppScope | undefined;

  constructor(context: ApiContext, job: number, notifier: Notifier, body: BodyStream) {
    this.#context = context;
    this.#job = job;
    this.#notifier = notifier;
    this.#body = body;
  }

  async run({ bearer, query: { from, blobs } }: Call<"results">): Promise<void> {
    this.#scope = bearer.scope;
    this.#wantsRefs = blobs === "refs";
    let next = from;
    let count = firstPage;
    for (;;) {
      this.#notifier.arm();
      const { tasks, ended } = await this.#view();
      const more = Math.min(count, tasks - next);
      const ready = more > 0 ? await this.#page(next, more, ended) : next;
      await this.#flush();
      const stuck = ready === next;
      next = ready;
      if (next >= tasks && (ended || !this.#notifier.follow)) return;
      count = Math.min(count * 4, archiveLimits.resultsMax);
      if (!stuck) continue;
      this.#body.begin();
      await this.#notifier.heard();
      if (this.#body.over) throw new ReaderGone("the reader has disconnected");
    }
  }

  #view(): Promise<{ readonly tasks: number; readonly ended: boolean }> {
    return readJob(
      this.#context,
      this.#job,
      (job) => ({ tasks: job.tasks.count, ended: job.ended !== "" }),
      (row) => ({ tasks: viewOfRow(row).tasks, ended: true }),
    );
  }

  /** Adds the lines of tasks from `first` on. Returns the first task that has no line yet. */
  async #page(first: number, count: number, ended: boolean): Promise<number> {
    const query = { from: first, count, bytesMax: pageBytes };
    const page = await this.#context.master.archive.results(this.#job, query);
    const found = new Map(page.items.map((item) => [item.task, item]));
    // The job may have been deleted since the last poll, and its tasks must not be reported as unfinished.
    if (ended && page.missing.length > 0) await this.#view();
    for (let task = first; task < page.next; task++) {
      const item = found.get(task);
      if (item) await this.#add(item);
      else if (this.#notifier.follow && !ended) return task;
      else this.#note({ task, state: "unfinished" });
    }
    return page.next;
  }

  async #add(item: OutcomeItem): Promise<void> {
    const { state, name } = outcomeReason(item.code);
    const stored = storedOf(item);
    const unusable = unusableOf(item);
    if (stored) this.#context.master.appPayloads.note(this.#scope, [stored.hash]);
    if (state !== "succeeded") {
      this.#note({ task: item.task, state, reason: name, error: outcomeError(item) });
    } else if (stored?.encoding === "bytes") this.#note({ stored });
    else if (stored) await this.#putIn(item.task, stored);
    else if (unusable !== undefined)
      this.#gone(item.task, unusableResult(unusable).message, unusable);
    else this.#lines.push(item.value.length === 0 ? nothing : item.value, newline);
  }

  #note(note: object): void {
    this.#lines.push(Buffer.from(`@${JSON.stringify(note)}\n`));
  }

  /** Streams a stored result into its line. */
  async #putIn(task: number, stored: StoredPayload): Promise<void> {
    const { master } = this.#context;
    const { finder, traffic } = master.relay;
    const { hash } = stored;
    // A freed payload's copies may exist a little longer. But a worker that was referred to them would wait for them to
    // return.
    if (!master.loop.peek(({ payloads }) => payloads.has(hash)))
      return this.#gone(task, "its stored result was freed");
    if (this.#wantsRefs && master.blobs.isBlob(hash)) return this.#note({ stored });
    // Flush first. If the blob is unreachable, the reader then has all earlier lines, and gets the reason when it
    // resumes.
    if (master.blobs.isBlob(hash)) await this.#flush();
    const size = await finder.size(hash);
    const pieces = size !== undefined && (await finder.open({ hash, size }, this.#body.signal));
    if (!pieces) {
      // Only the leader can tell. The client is redirected, or disconnected if the response has started.
      const away = master.loop.leads ? finder.mayReturn(hash) : notLeading(master);
      if (away) throw away;
      return this.#gone(task, "it no longer exists");
    }
    for await (const piece of pieces) {
      await this.#flush();
      traffic.sentBytes += piece.length;
      this.#lines.push(asOneLine(Buffer.from(piece.buffer, piece.byteOffset, piece.length)));
    }
    this.#lines.push(newline);
  }

  /** An unusable result has `gone` too, so a reader needs only one check for a missing value. */
  #gone(task: number, message: string, unusable?: string): void {
    const reason = "payload_gone";
    this.#note({
      task,
      state: "failed",
      reason,
      error: { name: reason, message },
      gone: true,
      unusable,
    });
  }

  async #flush(): Promise<void> {
    const lines = this.#lines;
    this.#lines = [];
    if (lines.length > 0) await this.#body.write(Buffer.concat(lines));
  }
}

/** Replaces newlines with spaces. This is safe because JSON has raw newlines only between tokens. */
function asOneLine(piece: Buffer): Buffer {
  for (let at = piece.indexOf(10); at >= 0; at = piece.indexOf(10, at + 1)) piece[at] = 32;
  return piece;
}
