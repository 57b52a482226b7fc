// POST /v1/jobs: submits a job. This is the hot path of every call that waits for its result. The part of the
// body that repeats is parsed only once (submit-body.ts). A waiting request subscribes inside the callback of
// its own batch, so it cannot miss the outcome.

import { wholeSpec } from "../../../core/jobs/kinds.ts";
import { hash, randomBytes } from "node:crypto";
import type { ServerResponse } from "node:http";
import type { SubmitRequest } from "../../../core/jobs/create.ts";
import type { Request } from "../../../core/machine.ts";
import type { Refusal } from "../../../core/refusal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { encodeOutcomes } from "../../../protocol/outcome-block.ts";
import { encodeRecord, type Position } from "../../../protocol/outcome-stream.ts";
import { age, shortId } from "../../../protocol/text.ts";
import type { JobView } from "../../../protocol/views.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { JsonText, type ApiContext, type Call } from "../http/handler.ts";
import { resolveAfter } from "./dependencies.ts";
import { requestKey, type KeySource } from "./idempotency-key.ts";
import { toParts, withFiles } from "./input-lines.ts";
import { awaitEnd } from "./long-poll.ts";
import { seeJob } from "./lookup.ts";
import { securePayloads } from "./named-payloads.ts";
import { readSubmit } from "./submit-body.ts";
import { traceSubmit } from "./submit-trace.ts";
import { jobView, specOfRow, viewOfRow } from "./view.ts";

/** A submit that came alone or in a group. */
type SubmitCall = Pick<Call<"submit">, "bearer" | "bytes" | "query" | "reply"> &
  Pick<KeySource, "request">;

export async function handleSubmit(context: ApiContext, call: SubmitCall): Promise<JsonText> {
  const { master } = context;
  const { bearer, bytes, request, query } = call;
  checkCapacity(master);
  context.poisoned.check(bytes);
  const isLines = request.headers["content-type"]?.includes("ndjson") ?? false;
  const { head, lines } = readSubmit(bytes, isLines, bearer.name);
  const { spec } = head;
  const { code } = spec;
  const listed = code.kind === "function" ? [code.bundle, ...head.payloads] : head.payloads;
  const named = withFiles(listed, lines);
  // Skip the await if the payloads are already known to be replicated.
  if (!master.copies.areSecure(named)) await securePayloads(master, named, { lines, code });
  const { after, archived } =
    spec.after.length === 0 ? nothingAfter : await resolveAfter(context, spec.after);
  const scope = spec.namespace;
  const id = newJobId();
  const { spec: traced, span } = traceSubmit(request.headers["traceparent"], spec, id);
  const key = requestKey({ request, own: head.key, scope, content: bytes });
  const waitMs = query.wait ?? 0;
  const parent = bearer.pass && {
    ...bearer.pass,
    body: key?.fingerprint ?? hash("sha256", bytes),
    inherits: head.inherits,
    outlive: head.outlive,
    waits: waitMs > 0,
  };
  const decision: SubmitRequest & Request = {
    kind: "submit",
    actor: bearer,
    id,
    spec: after.length === 0 ? traced : { ...traced, after },
    open: head.open,
    key,
    parts: toParts(lines, head.payloads),
    archived,
    strictQueues: master.settings.strictQueues,
    ...(parent && { parent }),
  };
  const submitted = { decision, bytes: bytes.length + 512, waitMs };
  try {
    return await decided(context, submitted, call.reply.raw);
  } catch (error) {
    context.poisoned.note(bytes, error);
    throw error;
  } finally {
    span?.end();
  }
}

const nothingAfter = { after: [], archived: new Map<string, string>() };

/** Refuses new work, with a retry time, if the journal or the inbox is full (J7). Results are still accepted. */
export function checkCapacity({ loop, usage }: Master): void {
  const { share } = usage();
  if (share >= limits.refuseSubmitsAt) {
    const percent = Math.floor(share * 100);
    throw new SkeinError("journal_full", `The journal or its disk is ${percent} % full.`, {
      retryAfter: 10,
    });
  }
  if (loop.inboxBytes < limits.inboxBytesMax) return;
  throw new SkeinError("overloaded", "Too many requests are waiting for the journal.", {
    retryAfter: 1,
  });
}

export function newJobId(): string {
  if (idsLeft === 0) {
    ids = randomBytes(idsAtOnce * 8);
    idsLeft = idsAtOnce;
  }
  idsLeft--;
  return ids.toString("hex", idsLeft * 8, idsLeft * 8 + 8);
}

const idsAtOnce = 256;
let ids = Buffer.alloc(0);
let idsLeft = 0;

interface Submitted {
  readonly decision: SubmitRequest;
  readonly bytes: number;
  readonly waitMs: number;
}

function decided(
  context: ApiContext,
  { decision, bytes, waitMs }: Submitted,
  response: ServerResponse,
): Promise<JsonText> {
  const { loop } = context.master;
  return new Promise((settle, reject) => {
    // Only inside this callback is the state durable, with no later change applied.
    loop.request(decision, bytes, (answer) => {
      if (!answer.ok) return void submitError(context, decision, answer).then(reject);
      const { job, isNew, skipped } = answer;
      const resolve = (text: JsonText | Promise<JsonText>) =>
        settle(isNew ? text : Promise.resolve(text).then((known) => asKnown(known, skipped)));
      if (decision.open && !skipped) context.watch.opened(job);
      if (waitMs > 0 && loop.peek(({ jobs }) => jobs.get(job)?.ended === "")) {
        return waitForOutcome(context, { job, ms: waitMs, response }, resolve, reject);
      }
      const view = peekJob(context.master, job);
      resolve(
        view && waitMs > 0 ? withOutcome(context, job, view) : answerLater(context, job, view),
      );
    });
  });
}

/** Marks a job that existed already. A client that gives up may cancel only a job it created. */
function asKnown({ text }: JsonText, skipped = false): JsonText {
  const more = skipped ? `,"skipped":true` : "";
  // Every response in this file is a string that holds a job view.
  return new JsonText(`${(text as string).slice(0, -1)},"isNew":false${more}}`);
}

function peekJob({ loop }: Master, number: number): JobView | undefined {
  return loop.peek((state) => {
    const job = state.jobs.get(number);
    return job && jobView(job);
  });
}

/** Responds with the job's view, which comes from the archive if the key belongs to a retired job. */
async function answerLater(context: ApiContext, job: number, known?: JobView): Promise<JsonText> {
  const view = known ?? (await seeJob(context, job, jobView, viewOfRow));
  return new JsonText(JSON.stringify(view));
}

function waitForOutcome(
  context: ApiContext,
  wait: { readonly job: number; readonly ms: number; readonly response: ServerResponse },
  resolve: (answer: JsonText | Promise<JsonText>) => void,
  reject: (error: Error) => void,
): void {
  let last: { readonly at: Position; readonly block: Uint8Array } | undefined;
  const onBlock = (at: Position, block: Uint8Array) => {
    last = { at, block };
  };
  awaitEnd(context, { onBlock, ...wait }, (how) => {
    if (how === "gone")
      return reject(new SkeinError("unreachable", "The client has disconnected."));
    // The state is known to be durable here only if the job's end triggered this callback.
    const view = how === "ended" ? peekJob(context.master, wait.job) : undefined;
    const isWhole = view !== undefined && view.ended !== null && view.tasks === 1;
    if (isWhole && last) resolve(joined(view, last.at, last.block));
    else resolve(answerLater(context, wait.job, view));
  });
}

/** Responds for a job that has already ended, because its key was used before or it had no tasks. */
async function withOutcome(context: ApiContext, job: number, view: JobView): Promise<JsonText> {
  const { outcome } =
    view.tasks === 1 ? await context.master.archive.task(job, 0) : { outcome: undefined };
  if (!outcome) return new JsonText(JSON.stringify(view));
  return joined(view, outcome, encodeOutcomes([outcome]));
}

/** Adds the outcome of a single-task job to its view, encoded as one stream record. */
function joined(view: JobView, at: Position, block: Uint8Array): JsonText {
  const record = encodeRecord({ kind: "block", at, block });
  const outcome = Buffer.from(record.buffer, record.byteOffset, record.byteLength);
  return new JsonText(
    `${JSON.stringify(view).slice(0, -1)},"outcome":"${outcome.toString("base64")}"}`,
  );
}

/**
 * Turns a refused submit into an error. For a reused key, it names the job that owns the key and what differs
 * now. The usual cause is that the code changed between two runs of a program.
 */
async function submitError(
  context: ApiContext,
  { spec, key }: SubmitRequest,
  refusal: Refusal,
): Promise<SkeinError> {
  const { job: number } = refusal;
  if (number === undefined || key?.kind !== "user") return toError(refusal);
  const known = await seeJob(
    context,
    number,
    (job) => ({ id: job.id, spec: wholeSpec(job), created: job.createdWall }),
    (row) => ({ id: row.id, spec: specOfRow(row), created: row.created }),
  ).catch(() => undefined); // The job has left the archive too, so there are no details.
  if (!known) return toError(refusal);
  const { code } = known.spec;
  const own = JSON.stringify(key.key.slice(key.key.indexOf("/") + 1));
  const since = ago(context.clock.wall() - known.created);
  const what = difference(known.spec, spec);
  const message = `The key ${own} already belongs to job ${shortId(known.id)}, submitted ${since} with ${what}.`;
  return new SkeinError(refusal.code, message, {
    hint: "Use another key.",
    job: known.id,
    ...(code.kind === "function" ? { bundle: code.bundle } : code.files && { files: code.files }),
  });
}

function difference(known: JobSpec, spec: JobSpec): string {
  if (known.task !== spec.task) return "another task";
  const program = ({ code }: JobSpec) => JSON.stringify({ ...code, files: undefined });
  if (program(known) !== program(spec)) return "other code";
  if (JSON.stringify(known.code) !== JSON.stringify(spec.code)) return "other files";
  const options = (one: JobSpec) =>
    JSON.stringify({ ...one, traceparent: undefined, by: undefined });
  return options(known) === options(spec) ? "other inputs" : "other options";
}

function ago(ms: number): string {
  return ms < 60_000 ? "just now" : `${age(ms)} ago`;
}
