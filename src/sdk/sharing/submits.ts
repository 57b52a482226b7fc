// Sends the small submits of one turn of the event loop in one request. A submit without company goes alone.
//
// - Whatever a group does not confirm is sent again alone, with the same key and the same bytes, so it creates no
//   second job (K8).
// - A caller that leaves does not cut the request of the others. Sent again, they would find their own jobs, and
//   take them for older ones.
// - A member is confirmed before its job ends. So a caller who waits does not use up the window of keys.
// - Only a request with a seat waits for its jobs. The callers of the others wait together (waits.ts). A submit
//   thus always finds a connection.

import { setImmediate as endOfTurn } from "node:timers/promises";
import type { RouteBody } from "../../client/ask.ts";
import type { Client, JobLine, LinesSubmit, SubmitOptions } from "../../client/index.ts";
import type { IdempotencyKeys } from "../../client/keys.ts";
import { onAbort } from "../../client/wait.ts";
import { fromProblem, type Problem } from "../../protocol/errors.ts";
import type { AcceptedLine, EndedLine } from "../../protocol/job-lines.ts";
import { limits } from "../../protocol/limits.ts";
import { splitSpec, type SplitSpec } from "../../protocol/own-fields.ts";
import { defer, type Deferred } from "../deferred.ts";
import { hasGivenUp, OlderMasters, onGone, type Sharer } from "./sharer.ts";
import type { Receipt } from "./sharing.ts";

const seatsMax = 8;
/** While this many groups are unanswered, the next one grows. */
const unansweredMax = 4;
/** For fewer members, a second request costs more than it gains. */
const splitAt = 48;
/** A character may take three bytes. The last quarter is for the names of fields and for idempotency keys. */
const groupCharsMax = limits.groupBytesMax / 4;
const linesCharsMax = 2 * limits.inlineBytesMax;

interface Submitting {
  readonly sharer: Sharer;
  readonly submit: LinesSubmit;
  readonly options: SubmitOptions;
  readonly requestKey: string | undefined;
}

interface Member extends Submitting, Pick<SplitSpec, "common"> {
  /** The JSON of `common`. */
  readonly base: string;
  /** Its spec has only the own fields. */
  readonly head: object;
  readonly lines: string;
  /** What it adds to the body of a group, at most. */
  readonly chars: number;
  /** Undefined means that it must go alone. */
  readonly answer: Deferred<Receipt | undefined>;
  /** Set once it is sent. Aborts the unanswered request of its group, if all members have aborted. */
  recall: (() => void) | undefined;
}

/** The ends that a response still waits for, by the job's id. */
type Endings = Map<string, Deferred<EndedLine | undefined>>;

export class SharedSubmits {
  readonly #keys: IdempotencyKeys;
  readonly #older = new OlderMasters();
  #queue = new Set<Member>();
  #isDue = false;
  /** Set while a group waits to be written. */
  #written: Promise<void> | undefined;
  #unanswered = 0;
  #seats = seatsMax;

  constructor(keys: IdempotencyKeys) {
    this.#keys = keys;
  }

  submit(sharer: Sharer, submit: LinesSubmit, options: SubmitOptions): Promise<Receipt> {
    const send = (requestKey?: string) => this.#send({ sharer, submit, options, requestKey });
    // A user's key already makes the request safe to repeat.
    return submit.head.key === undefined ? this.#keys.use(options.signal, send) : send();
  }

  async #send(submitting: Submitting): Promise<Receipt> {
    const { sharer, submit, options, requestKey } = submitting;
    const { signal } = options;
    const isGone = signal?.aborted || sharer.over?.aborted;
    const member = isGone || this.#older.areKnown ? undefined : toMember(submitting);
    if (!member) return this.#alone(submitting);
    this.#queue.add(member);
    if (this.#queue.size === splitAt / 2) this.#flushEarly();
    this.#soon();
    const forget = onGone(sharer, signal, () => {
      this.#queue.delete(member);
      if (signal?.aborted) member.recall?.();
      member.answer.resolve(undefined);
    });
    try {
      // Another attempt may carry the request, and only that one's client would notice the wait.
      const { promise } = member.answer;
      const receipt = await (sharer.patience?.during(promise) ?? promise);
      if (receipt) return receipt;
    } finally {
      forget?.();
    }
    if (member.recall && signal?.aborted)
      await revoke(sharer.client, submit, { ...options, requestKey });
    return this.#alone(submitting);
  }

  async #alone({ sharer, submit, options, requestKey }: Submitting): Promise<Receipt> {
    const { signal, traceparent } = options;
    // With older masters, each caller needs a connection of its own anyway.
    const waitMs = this.#seats-- > 0 || this.#older.areKnown ? options.waitMs : undefined;
    try {
      const alone = { signal, cancelOnAbort: true, traceparent, waitMs, requestKey };
      return await sharer.client.submit(submit, alone);
    } finally {
      this.#seats++;
    }
  }

  #soon(): void {
    if (this.#isDue || this.#queue.size === 0) return;
    this.#isDue = true;
    setImmediate(() => {
      this.#isDue = false;
      this.#flush();
    });
  }

  readonly #flush = (): void => {
    while (this.#queue.size > 0 && this.#unanswered < unansweredMax) {
      const members = this.#take();
      if (members.length === 1 && this.#seats > 0) members[0]?.answer.resolve(undefined);
      else void this.#sendGroup(members);
    }
    // The discarded tables of a long-lived set keep its members alive until a full garbage collection.
    if (this.#queue.size === 0) this.#queue = new Set();
  };

  /**
   * undici writes a request at the end of the event loop's turn. The callers of another group must not run before
   * that, or the master would idle meanwhile, and then get both groups at once.
   */
  #flushEarly(): void {
    process.nextTick(() => {
      this.#flush();
      this.#written ??= endOfTurn().then(() => void (this.#written = undefined));
    });
  }

  #take(): Member[] {
    const { size } = this.#queue;
    // With two groups, the client prepares one while the master decides the other.
    const share = this.#unanswered === 0 && size >= splitAt ? Math.ceil(size / 2) : size;
    const most = Math.min(share, limits.groupMembersMax);
    const members: Member[] = [];
    let chars = 0;
    for (const member of this.#queue) {
      chars += member.chars;
      if (members.length === most || chars > groupCharsMax) break;
      members.push(member);
      this.#queue.delete(member);
    }
    return members;
  }

  async #sendGroup(members: readonly Member[]): Promise<void> {
    const [{ sharer }] = members as [Member]; // a group is never empty
    // A response that waits must end with its attempt. One for several attempts must not, so it does not wait.
    const isOwn = members.every((member) => member.sharer === sharer);
    const carrier = isOwn ? sharer.client : (sharer.lasting ?? sharer.client);
    const mayWait = isOwn && this.#seats > 0;
    const waitMs = mayWait
      ? members.find(({ options }) => options.waitMs)?.options.waitMs
      : undefined;
    const endings: Endings | undefined = waitMs ? new Map() : undefined;
    const stop = members.every(({ options }) => options.signal) ? new AbortController() : undefined;
    let isAnswered = false;
    const answered = () => {
      if (!isAnswered) this.#unanswered--;
      isAnswered = true;
      this.#soon();
    };
    const recall = () => {
      if (!isAnswered && members.every(hasAborted)) stop?.abort();
    };
    let sent = members;
    // A retry would otherwise create a job long after its caller has aborted.
    const body = () => bodyOf((sent = members.filter((member) => !hasAborted(member))), sharer);
    for (const member of members) member.recall = recall;
    this.#unanswered++;
    if (endings) this.#seats--;
    try {
      // Each attempt has its own reasons to wait or to give up, which only its own calls can hear.
      const options = { waitMs, signal: stop?.signal, retryMs: sharer.pass ? 0 : undefined };
      for await (const lines of carrier.submitGroup(body, options)) {
        if (this.#written) await endOfTurn();
        answered();
        for (const line of lines) hear(line, sent, endings);
      }
    } catch (error) {
      this.#older.note(error);
      if (!isAnswered && !stop?.signal.aborted && hasGivenUp(sharer, error)) {
        for (const { answer } of members) answer.reject(error);
        // Each in the queue gets its own retries and its own error, and need not wait for one group after the other.
        for (const { answer } of this.#queue) answer.resolve(undefined);
        this.#queue.clear();
      }
    } finally {
      answered();
      if (endings) this.#seats++;
      for (const { answer } of members) answer.resolve(undefined);
      for (const ending of endings?.values() ?? []) ending.resolve(undefined);
    }
  }
}

function hasAborted({ options }: Member): boolean {
  return options.signal?.aborted === true;
}

/** Returns undefined for a submit that is too large for a group. */
function toMember({ sharer, submit, options, requestKey }: Submitting): Member | undefined {
  const { lines } = submit;
  if (typeof lines !== "string" || lines.length > linesCharsMax) return undefined;
  const { common, own } = splitSpec(submit.head.spec);
  const base = JSON.stringify(common);
  if (base.length > limits.groupSpecCharsMax) return undefined;
  const head = { ...submit.head, spec: own };
  const rest = JSON.stringify([head, options.traceparent ?? sharer.traceparent, sharer.pass]);
  const chars = base.length + lines.length + rest.length;
  if (chars > groupCharsMax) return undefined;
  const answer = defer<Receipt | undefined>();
  return {
    sharer,
    submit,
    options,
    requestKey,
    common,
    base,
    head,
    lines,
    chars,
    answer,
    recall: undefined,
  };
}

function bodyOf(all: readonly Member[], carrier: Sharer): RouteBody<"submitJobs"> {
  const specs: unknown[] = [];
  const places = new Map<string, number>();
  const members = all.map(({ sharer, options, requestKey, common, base, head, lines }) => {
    let place = places.get(base);
    if (place === undefined) places.set(base, (place = specs.push(common) - 1));
    return {
      base: place,
      head,
      lines,
      idempotencyKey: requestKey,
      traceparent: options.traceparent ?? sharer.traceparent,
      waits: Boolean(options.waitMs),
      pass: sharer === carrier ? undefined : sharer.pass,
    };
  });
  return { specs, members };
}

function hear(line: JobLine, members: readonly Member[], endings: Endings | undefined): void {
  if (line.kind === "accepted" || line.kind === "refused") {
    const member = members[line.member];
    if (member && line.kind === "accepted") accept(member, line, endings);
    if (member && line.kind === "refused") refuse(member, line.problem);
  } else if (line.kind === "ended" || line.kind === "dropped") {
    endings?.get(line.id)?.resolve(line.kind === "ended" ? line : undefined);
    endings?.delete(line.id);
  }
}

function accept({ options, answer }: Member, line: AcceptedLine, endings?: Endings): void {
  if (!endings || !options.waitMs) return answer.resolve(line);
  // Members with the same key have the same job.
  const known = endings.get(line.id) ?? defer();
  endings.set(line.id, known);
  const ending = options.signal ? untilAborted(known.promise, options.signal) : known.promise;
  answer.resolve(Object.assign(line, { ending }));
}

function untilAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve) => {
    const forget = onAbort(signal, () => resolve(undefined));
    void promise.then(resolve).finally(forget);
  });
}

/** A member goes alone if it may be retried, or if its attempt must hear the refusal or can mend its cause. */
function refuse({ sharer, answer }: Member, problem: Problem): void {
  const isFinal = sharer.pass ? problem.code === "cannot_wait" : !problem.retryable;
  if (isFinal) answer.reject(fromProblem(problem));
  else answer.resolve(undefined);
}

/** Cancels the job of an aborted submit. Submitting again with the same key finds the job or creates it. */
export async function revoke(
  client: Client,
  submit: Parameters<Client["submit"]>[0],
  { requestKey, traceparent }: SubmitOptions,
): Promise<void> {
  const retryMs = 5_000;
  try {
    const job = await client.submit(submit, { requestKey, traceparent, retryMs });
    if (job.skipped) return;
    await client.cancelJob(job.id, { reason: "its client aborted the submit" }, { retryMs });
  } catch {
    // Best effort: the caller gets the abort error whether or not the cluster is reachable.
  }
}
