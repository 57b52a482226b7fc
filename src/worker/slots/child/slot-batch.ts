// Runs the function of a batch task once for all members of a batch, and ends the attempt of each (R9, R10).
//
// The function runs in the context of the head. So that attempt has the batch's output, its timeouts and its abort.

import { stepKey } from "../../../hashes/step-key.ts";
import { validateJson } from "../../../values/validate-json.ts";
import { asInput, codecMark } from "../../../values/codec.ts";
import type { SlotGive } from "../common/wire.ts";
import { endReason, endReasons, type TaskError } from "../../../protocol/model.ts";
import { outcomesOf, refusedInBatch } from "../common/batch-outcomes.ts";
import { issuesText } from "../common/input-issues.ts";
import { errorJson, toTaskError } from "../../outcomes/task-errors.ts";
import { setCostOf, untilNotified } from "./batch-limits.ts";
import { checkReturn } from "./interruption.ts";
import { isLastAttempt } from "./slot-attempt.ts";
import type { AttemptHost, RunnerAttempt, RunnerBatch, RunnerMember } from "./slot-attempt.ts";
import { type Prepared, SlotTaskContext } from "./slot-context.ts";
import { effectKeyOf } from "./slot-keys.ts";
import { sendProgress } from "./slot-progress.ts";
import { failureOf } from "./slot-result.ts";
import type { Validated } from "./slot-scope.ts";

export interface BatchPorts {
  /** Calls the function of `ready` inside its app's `wrap`. */
  call(ready: Prepared, inputs: unknown[], context: SlotTaskContext): unknown;
  succeed(attempt: RunnerAttempt, result: unknown): void;
}

interface Parsed extends RunnerMember {
  readonly value?: unknown;
  /** The reason why this input is not passed to the function. */
  readonly fault?: string;
}

/** Joins the attempts of each batch in a message to their head. Returns the attempts that must be started. */
export function joinBatches(
  { batches = [], first }: SlotGive,
  attempts: RunnerAttempt[],
): RunnerAttempt[] {
  const joined = new Set<RunnerAttempt>();
  for (const { seq, seed, members: ordered, mixesTenants } of batches) {
    const count = ordered.filter(({ input }) => input === undefined).length;
    const own = attempts.slice(seq - first, seq - first + count);
    const byName = new Map(own.map((one) => [`${one.job.job}/${one.task}`, one]));
    const members = ordered.map((member) => {
      const attempt = byName.get(`${member.jobId}/${member.task}`);
      return { ...member, attempt, input: member.input ?? attempt?.input ?? "" };
    });
    const [head, ...others] = own;
    if (!head) continue;
    head.batch = { seed, members, mixesTenants, others };
    // `ctx.tenant` comes from there.
    if (mixesTenants) Object.assign(head, { job: { ...head.job, tenant: "" } });
    for (const other of others) joined.add(other);
  }
  return attempts.filter((attempt) => !joined.has(attempt));
}

/** A batch for an attempt that the leader has assigned alone, such as one of a hook's job. */
export function batchOfOne(attempt: RunnerAttempt, input: string): RunnerBatch {
  const { job: jobId, callerId = "", tenant } = attempt.job;
  const member = {
    jobId,
    task: attempt.task,
    callerId,
    tenant: tenant || undefined,
    input,
    attempt,
  };
  // The input is alone in every retry of its job too, so the key can outlast that job.
  const key = effectKeyOf(attempt, "batch of one");
  return { seed: key, key, members: [member], others: [] };
}

/** Never rejects. */
export async function runBatch(
  host: AttemptHost,
  ready: Prepared,
  head: RunnerAttempt,
  { batch, ports }: { readonly batch: RunnerBatch; readonly ports: BatchPorts },
): Promise<void> {
  head.batch = batch;
  const all = await Promise.all(batch.members.map((member) => parse(host, ready, member)));
  if (host.endsUnstarted(head)) return;
  const valid = all.filter(({ fault }) => fault === undefined);
  const names = valid.map(({ jobId, task }) => `${jobId}/${task}`);
  // One key must never identify two different lists of inputs, whatever the reason that an input was removed.
  batch.key ??= stepKey({ seed: batch.seed, task: 0 }, names.join());
  for (const { attempt, value } of valid) {
    if (attempt) attempt.startedAt = head.startedAt;
    if (attempt) host.watcher?.started(attempt, value);
  }
  const isWanted = valid.some(({ attempt }) => attempt);
  const end = isWanted ? await call(host, ready, head, { valid, ports }) : { outcomes: [] };
  if (batch.notifying) await untilNotified(batch.notifying);
  batch.others = [];
  const mark = { usedBatchKey: batch.isKeyUsed === true };
  let next = 0;
  for (const member of all) {
    const { attempt, fault } = member;
    const outcome = fault === undefined && "outcomes" in end ? end.outcomes[next++] : undefined;
    if (!attempt) continue;
    attempt.abort ??= head.abort;
    if (attempt.discardCode !== undefined) discard(host, attempt, attempt.discardCode);
    else if (fault !== undefined)
      host.end(attempt, endReasons.badInput.code, errorJson({ name: "BadInput", message: fault }));
    else if ("error" in end) fail(host, attempt, end.error, mark);
    else if (outcome?.status === "rejected")
      fail(host, attempt, outcome.reason, { isOfInput: true, ...mark });
    else ports.succeed(attempt, outcome?.value);
  }
}

async function parse(host: AttemptHost, { task }: Prepared, member: RunnerMember): Promise<Parsed> {
  try {
    const codec = task[codecMark];
    const { input: json } = member;
    const value: unknown = codec
      ? codec.decode(json, host.files.makeFile, asInput)
      : JSON.parse(json);
    const schema = task.input?.["~standard"];
    if (!schema) return { ...member, value };
    // `validateJson` returns what its function does.
    const validated = (await validateJson((one) => schema.validate(one), value)) as Validated;
    if (validated.issues) return { ...member, fault: issuesText(validated.issues) };
    return { ...member, value: validated.value };
  } catch (error) {
    return { ...member, fault: toTaskError(error).message };
  }
}

async function call(
  host: AttemptHost,
  ready: Prepared,
  head: RunnerAttempt,
  { valid, ports }: { readonly valid: readonly Parsed[]; readonly ports: BatchPorts },
): Promise<{ outcomes: PromiseSettledResult<unknown>[] } | { error: unknown }> {
  const { task } = ready;
  // The count is checked inside `run`, so that a `wrap` sees a wrong number of outcomes as a failure.
  const run = async (inputs: unknown, ctx: unknown) =>
    outcomesOf(task.name, await task.run?.(inputs, ctx), valid.length);
  try {
    const context = contextOf(host, ready, head, valid);
    const inputs = valid.map(({ value }) => value);
    const act = () => ports.call({ ...ready, task: { ...task, run } }, inputs, context);
    // `run` has returned this.
    const outcomes = (await (head.trace ? head.trace.run(act) : act())) as Awaited<
      ReturnType<typeof run>
    >;
    // Inside a `wrap`, the function has returned earlier and was checked then.
    const error = !host.scope.app?.wrap && checkReturn(host, head);
    // The head may end first, and its enqueues with it.
    await head.skein?.settle();
    return error ? { error } : { outcomes };
  } catch (error) {
    return { error };
  }
}

function contextOf(
  host: AttemptHost,
  ready: Prepared,
  head: RunnerAttempt,
  valid: readonly Parsed[],
) {
  const context = new SlotTaskContext(head.job, head, host, ready);
  const members = valid.map(({ jobId, task, callerId, tenant, origin, attempt }) => ({
    id: callerId || jobId,
    jobId,
    tenant,
    get idempotencyKey() {
      return attempt
        ? effectKeyOf(attempt, "batch")
        : stepKey(origin ?? { seed: jobId, task }, "batch");
    },
    isLastAttempt: !attempt || isLastAttempt(attempt),
    get isDiscarded() {
      return !attempt || attempt.discardCode !== undefined;
    },
  }));
  const ofHead = context.progress.bind(context);
  const progress = (percent: number, message?: string) => {
    ofHead(percent, message);
    for (const attempt of head.batch?.others ?? []) {
      host.watcher?.progress(attempt, percent, message);
      sendProgress(host, attempt, percent, message === undefined ? message : String(message));
    }
  };
  Object.defineProperty(context, "idempotencyKey", {
    enumerable: true,
    get() {
      if (head.batch) head.batch.isKeyUsed = true;
      return head.batch?.key;
    },
  });
  const own = { members, ...refusedInBatch(ready.task.name) };
  return Object.assign(context, own, { progress, setCost: setCostOf(host, head, ready.task) });
}

function fail(
  host: AttemptHost,
  attempt: RunnerAttempt,
  thrown: unknown,
  mark: Pick<TaskError, "isOfInput" | "usedBatchKey">,
) {
  const { code, error } = failureOf(thrown, attempt.job, host.scope);
  host.watcher?.settled(attempt, { error: thrown });
  host.end(attempt, code, errorJson({ ...mark, ...error }));
}

/** Ends an attempt whose task has already ended. */
function discard(host: AttemptHost, attempt: RunnerAttempt, code: number): void {
  const { name, text } = endReason(code);
  host.end(attempt, code, errorJson({ name, message: text }));
}
