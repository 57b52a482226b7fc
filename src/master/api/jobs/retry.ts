// POST /v1/jobs/:job/retry: creates a new job from the inputs of the tasks that did not succeed (K3). A large
// job is submitted in parts and then closed. The parts are deterministic, so a repeated request with the same
// key resumes the same job. If the job has not ended, its tasks that ask are retried in place instead (F9).

import { wholeSpec } from "../../../core/jobs/kinds.ts";
import { stepsLevel } from "../../../core/masters/feature-level.ts";
import { originOfRetry } from "../../../core/steps/origin.ts";
import { crc32 } from "node:zlib";
import { refuseVersion } from "../../../core/jobs/stop.ts";
import type { PartInput, SubmitRequest } from "../../../core/jobs/create.ts";
import type { Submitted } from "../../../core/jobs/submit.ts";
import type { RequestKey } from "../../../core/entry.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { isReferenceLine, splitLines, type ReferenceLine } from "../../../protocol/lines.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Bearer } from "../../access/bearer.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import { withScheduled } from "../../workers/orders.ts";
import { retryAsking } from "./retry-asking.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { requestSubmit, resolveAfter } from "./dependencies.ts";
import { requestKey } from "./idempotency-key.ts";
import { withFiles } from "./input-lines.ts";
import { checkArchived, jobIsGone, seeJob } from "./lookup.ts";
import { securePart, securePayloads } from "./named-payloads.ts";
import { findOwnJob } from "./owner.ts";
import { piecesOf } from "./submit-body.ts";
import { traceSubmit, type TraceHeader } from "./submit-trace.ts";
import { checkCapacity, newJobId } from "./submit.ts";
import { jobView, specOfRow, viewOfRow } from "./view.ts";
import { holdingLineOf, retryNamed, type NamedRetry } from "./retry-named.ts";
import type { Enqueued } from "../../../core/ids/entries.ts";
import { stepsForRetry } from "../records/retry-copy.ts";

/** The number of parts sent with the submit. They fit easily into one batch. */
const partsAtOnce = 4;

interface Source {
  readonly id: string;
  readonly spec: JobSpec;
  readonly ended: boolean;
  readonly tasks: number;
  readonly hasChildren?: boolean;
}

export async function handleRetryJob(
  context: ApiContext,
  call: Call<"retryJob">,
): Promise<JobView> {
  const number = await findOwnJob(context, call);
  const { request, bearer: actor, body } = call;
  const keyOf: KeyOf = (scope, content) => requestKey({ request, own: undefined, scope, content });
  return retry(context, number, { ...body, actor, keyOf, trace: request.headers["traceparent"] });
}

/** Returns the request's idempotency key for a scope and content. */
export type KeyOf = (scope: string, content: Uint8Array) => RequestKey | null;

export interface RetryRequest extends NamedRetry {
  /** The new job belongs to whoever asks for the retry. */
  readonly actor: Bearer;
  readonly keyOf: KeyOf;
  /** The new job belongs to this request's trace, not to the failed job's. */
  readonly trace: TraceHeader;
}

export async function retry(
  context: ApiContext,
  number: number,
  request: RetryRequest,
): Promise<JobView> {
  const { master } = context;
  checkCapacity(master);
  await checkArchived(context, number);
  const source = await seeJob<Source>(
    context,
    number,
    (job) => ({
      id: job.id,
      spec: wholeSpec(job),
      ended: job.ended !== "",
      tasks: job.tasks.count,
      hasChildren: Boolean(job.flow?.children),
    }),
    (row) => ({ id: row.id, spec: specOfRow(row), ended: true, tasks: viewOfRow(row).tasks }),
  );
  if (source.spec.serves) throw toError(refuseVersion(source));
  const key = request.keyOf(`${source.spec.namespace} retry`, Buffer.from(`retry ${source.id}`));
  if (await retryAsking(master, { job: number, key, actor: request.actor })) {
    return seeJob(context, number, jobView, viewOfRow);
  }
  if (!source.ended) {
    throw new SkeinError("conflict", `Job ${source.id} has not ended.`, {
      // A cancel of the flow would lose the steps that have succeeded.
      hint: source.hasChildren
        ? "To repeat a held step, retry that step's own job. `skein job list --children --filter asks:true` finds it."
        : "Wait for it to end, or cancel it first.",
    });
  }
  const submit = (enqueued?: Enqueued) =>
    submitRetry(context, request, source, { number, key, enqueued });
  if (source.spec.code.kind === "app" && source.tasks === 1) {
    return retryNamed(context, number, request, submit);
  }
  if (!request.again) return holdingLineOf(context, number, submit);
  const message = `Job ${source.id} is not a named job, so only its failed tasks can run again.`;
  throw new SkeinError("invalid", message, { hint: "Submit a new job." });
}

interface Retrying {
  readonly number: number;
  readonly key: RequestKey | null;
  /** Set for a named job, whose only task runs again however it ended. */
  readonly enqueued: Enqueued | undefined;
}

async function submitRetry(
  context: ApiContext,
  request: RetryRequest,
  source: Source,
  { number, key, enqueued }: Retrying,
): Promise<JobView> {
  const { master } = context;
  const { code } = source.spec;
  const pieces = piecesOf(source.spec);
  await securePayloads(master, code.kind === "function" ? [code.bundle, ...pieces] : pieces, {
    code,
    environment: source.spec.environment,
    retryOf: source.id,
  });
  const tasks = enqueued ? Uint32Array.of(0) : await failedTasks(master.archive, number);
  const parts = partsOf(master.archive, number, tasks, pieces);
  const first = await some(parts, partsAtOnce);
  if (first.items.length === 0) {
    if ((await master.archive.job(number)).length === 0) throw jobIsGone();
    throw new SkeinError("conflict", `All tasks of job ${source.id} succeeded.`, {
      hint: "There is nothing to retry; submit a new job to run it again.",
    });
  }
  const fromStart = request.fromStart === true || request.again === true;
  const hasKeys = master.loop.peek(({ featureLevel }) => featureLevel >= stepsLevel);
  const keepsKeys = hasKeys && !fromStart && code.kind !== "command";
  const { origin: _origin, ...plain } = source.spec;
  const spec = keepsKeys ? { ...plain, origin: originOfRetry(source, tasks) } : plain;
  const decision = await decisionFor(context, request, { ...source, spec }, { first, key });
  const steps = await stepsForRetry(master, { number, ...source }, fromStart);
  await securePayloads(master, steps?.payloads ?? [], { retryOf: source.id });
  // The core does not know a job that has gone meanwhile. Its retry would lack the steps, and keep deleted data.
  const isDeleted = await seeJob(
    context,
    number,
    (_job, { deleting }) => deleting.has(number),
    () => false,
  );
  if (isDeleted) throw jobIsGone();
  const own = steps ? JSON.stringify(steps).length + 512 : 512;
  const bytes = first.items.reduce((sum, part) => sum + part.bytes.length, own);
  const whole = { ...decision, enqueued, steps, actor: request.actor };
  const answer = await new Promise<Submitted>((resolve) => {
    requestSubmit(context, whole, bytes, resolve);
  });
  if (!answer.ok) throw toError(answer);
  const { job, skipped } = answer;
  if (skipped) throw nameIsTaken(await seeJob(context, job, jobView, viewOfRow));
  // The key may belong to an earlier retry that is already closed.
  if (!first.done && (await isOpen(context, job))) await addRest(context, job, parts);
  return seeJob(context, job, jobView, viewOfRow);
}

function nameIsTaken({ id, unique }: JobView): SkeinError {
  const message = `Job ${id} has the same unique name, ${JSON.stringify(unique)}, and has not ended.`;
  return new SkeinError("conflict", message, { hint: "Wait for it to end, or cancel it first." });
}

function isOpen({ master }: ApiContext, job: number): Promise<boolean> {
  return readState(master, ({ jobs }) => jobs.get(job)?.open ?? false);
}

async function decisionFor(
  context: ApiContext,
  { actor, trace }: RetryRequest,
  { id, spec }: Source,
  { first, key }: { readonly first: Some; readonly key: RequestKey | null },
): Promise<SubmitRequest> {
  // Drop task-by-task dependencies: the tasks are renumbered, and their upstream tasks have ended.
  const whole = spec.after.filter(({ mode }) => mode === "all");
  // A dependency that was pruned from the archive has ended too.
  const { after, archived } = await resolveAfter(context, whole, "leave out");
  for (const { payloads, bytes } of first.items) {
    await securePayloads(context.master, payloads, {
      lines: bytes,
      retryOf: id,
      scratch: spec.scratch,
    });
  }
  const own = newJobId();
  const { spec: traced, span } = traceSubmit(trace, specOfRetry(spec), own);
  span?.end();
  return {
    kind: "submit",
    id: own,
    spec: { ...traced, after, by: actor.name, retryOf: id },
    open: !first.done,
    key,
    parts: first.items,
    archived,
    strictQueues: context.master.settings.strictQueues,
  };
}

/** A retry is no child and no scheduled run. It repeats old work, so it must not replace a newer job. */
function specOfRetry({ childOf: _childOf, scheduled, ...spec }: JobSpec): JobSpec {
  // The work is still that of the time that was meant, and a command may depend on it.
  const code = scheduled ? withScheduled(spec.code, scheduled.wall) : spec.code;
  return { ...spec, code, ...(spec.unique !== undefined && { overlap: "skip" }) };
}

async function addRest(
  context: ApiContext,
  job: number,
  rest: AsyncGenerator<PartInput>,
): Promise<void> {
  const { master } = context;
  let part = partsAtOnce;
  context.watch.opened(job);
  for await (const input of rest) {
    await securePart(master, job, input);
    await propose(master, { kind: "part", job, part: part++, input }, input.bytes.length + 256);
    context.watch.touch(job);
  }
  await propose(master, { kind: "close", job, parts: part });
}

interface Some {
  readonly items: PartInput[];
  readonly done: boolean;
}

async function some(parts: AsyncGenerator<PartInput>, most: number): Promise<Some> {
  const items: PartInput[] = [];
  while (items.length < most) {
    const { done, value } = await parts.next();
    if (done) return { items, done: true };
    items.push(value);
  }
  return { items, done: false };
}

// ── inputs of what did not succeed ───────────────────────────────────────────────────────

/** Yields the inputs to retry. Each part also lists `pieces`, the payloads that commands read on stdin. */
async function* partsOf(
  archive: Archive,
  job: number,
  tasks: Uint32Array,
  pieces: readonly string[],
): AsyncGenerator<PartInput> {
  let lines: Uint8Array[] = [];
  let bytes = 0;
  for (let i = 0; i < tasks.length;) {
    const first = tasks[i] ?? 0;
    let count = 1;
    while (tasks[i + count] === first + count) count++;
    const found = await archive.inputs(job, first, count);
    if (found.count === 0) {
      if ((await archive.job(job)).length === 0) throw jobIsGone();
      throw new Error(`the archive lacks the input of task ${job}/${first}`);
    }
    const offsets = splitLines(found.bytes, found.count);
    for (let n = 0; n < found.count; n++) {
      const line = found.bytes.subarray(offsets[n], offsets[n + 1]);
      if (bytes > 0 && bytes + line.length > limits.partBytesMax) {
        yield partOf(lines, pieces);
        lines = [];
        bytes = 0;
      }
      lines.push(line);
      bytes += line.length;
    }
    i += found.count;
  }
  if (lines.length > 0) yield partOf(lines, pieces);
}

/** Numbers of the tasks that failed or were cancelled, ascending. */
async function failedTasks(archive: Archive, job: number): Promise<Uint32Array> {
  const found: number[] = [];
  let after: Position | undefined;
  do {
    const page = await archive.endedTasks(job, {
      states: ["failed", "cancelled"],
      limit: 4_096,
      ...(after && { after }),
    });
    for (const { task } of page.tasks) found.push(task);
    after = page.next;
  } while (after);
  return Uint32Array.from(found).sort();
}

function partOf(lines: readonly Uint8Array[], pieces: readonly string[]): PartInput {
  const bytes = new Uint8Array(Buffer.concat(lines));
  const payloads = withFiles(
    [...lines.filter(isReferenceLine).flatMap(storedIn), ...pieces],
    bytes,
  );
  return { bytes, count: lines.length, sum: crc32(bytes), payloads };
}

function storedIn(line: Uint8Array): string[] {
  const reference = JSON.parse(Buffer.from(line.subarray(1)).toString()) as ReferenceLine;
  return "stored" in reference ? [reference.stored.hash] : [];
}
