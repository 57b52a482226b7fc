// Decides an attempt's requests to take, change, release or pause a limit (S19). Each request is safe to repeat, because a
// step runs at most once per attempt.

import { limits } from "../../protocol/limits.ts";
import type { LimitAsk, PausedLimit } from "../../protocol/model/call-limits.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { versionOf } from "../apps/ranks.ts";
import { workerOf } from "../columns.ts";
import { present } from "../invariants.ts";
import type { Job, Worker } from "../state.ts";
import { backoffMs } from "../steps/backoffs.ts";
import { stepsOf } from "../steps/steps.ts";
import { emit, type Turn } from "../turn.ts";
import { chargesOf } from "./charges.ts";
import { faultOfStep } from "./checks.ts";
import { declare, sourceOfStep } from "./declarations.ts";
import { allowedAt, endInvitations, isBlocked } from "./lanes.ts";
import { bucketId, taskKey, type Charge } from "./ledger.ts";

/** Changes the ledger, and returns the records that tell the attempt about it. */
export function limitRecords(turn: Turn, job: Job, task: number, ask: LimitAsk): StepRecord[] {
  const { state } = turn;
  const { name } = ask;
  const hold = state.ledger.holds.get(taskKey(job.number, task))?.get(name);
  const entry = { kind: "holdChanged", v: 1, job: job.number, task, name } as const;
  if (ask.action === "take") return hold ? [] : takeForStep(turn, job, task, ask);
  if (ask.action === "pause") {
    const retries = (job.laterRetries?.get(task)?.count ?? 0) + 1;
    pauseLimit(turn, job, ask.paused, ask.ms ?? backoffMs(state, { job, task }, retries));
  } else if (ask.action === "cost") {
    const { limit, cost } = ask;
    if (hold?.charges.some((one) => one.limit === limit && one.cost !== cost))
      emit(turn, { ...entry, change: { limit, cost } });
  } else if (hold && (ask.action === "release" || hold.sentAt < 0))
    emit(turn, { ...entry, change: ask.action });
  return [];
}

function takeForStep(
  turn: Turn,
  job: Job,
  task: number,
  { name, uses, isBack }: LimitAsk & { readonly action: "take" },
): StepRecord[] {
  const { state, time } = turn;
  const worker = present(state.workers.get(workerOf(job.tasks, task)), "an attempt's worker");
  const source = sourceOfStep(state, job, worker);
  for (const { limit } of uses) declare(turn, limit, source);
  const charges = chargesOf(uses, job.spec.tenant);
  const open = stepsOf(job, task)?.waits.find((wait) => wait.limit && wait.name === name)?.limit;
  if (open && JSON.stringify(open.charges) === JSON.stringify(charges)) return [];
  const ended: StepRecord[] = open ? [{ type: "over", name, value: "limit" }] : [];
  const isInvited = endInvitations(state, job.number, task, name);
  releaseUndeclared(turn, { job, task, worker }, charges);
  const fault = faultOfStep(state, { job, task, name }, charges);
  if (fault) return [...ended, { type: "refused", name, value: JSON.stringify(fault) }];
  const mustWait = (one: Charge) =>
    isInvited ? allowedAt(state, one) > time : isBlocked(state, one, time);
  if (charges.some(mustWait))
    return [...ended, { type: "limit", name, value: JSON.stringify({ charges, isBack }) }];
  emit(turn, { kind: "limitsTaken", v: 1, job: job.number, task, name, charges });
  return [...ended, { type: "granted", name, value: "" }];
}

/**
 * An attempt starts with the limits that the newest version of its task declares. If that version has moved a limit from a
 * step to the task, an older worker still requests it for the step. The attempt releases it, so that the step is not refused.
 */
function releaseUndeclared(
  turn: Turn,
  { job, task, worker }: { readonly job: Job; readonly task: number; readonly worker: Worker },
  ofStep: readonly Charge[],
): void {
  const held = turn.state.ledger.holds.get(taskKey(job.number, task))?.get("")?.charges;
  const workersDefinition =
    held &&
    job.spec.code.kind === "app" &&
    versionOf(turn.state, worker)?.byName.get(job.spec.task);
  if (!workersDefinition) return;
  const kept = held.filter(
    ({ limit }) =>
      !ofStep.some((one) => one.limit === limit) ||
      workersDefinition.uses?.some((use) => use.limit.name === limit),
  );
  if (kept.length === held.length) return;
  const holder = { v: 1, job: job.number, task, name: "" } as const;
  for (const { limit } of held)
    emit(turn, { kind: "holdChanged", ...holder, change: { limit, cost: 0 } });
  emit(turn, { kind: "holdChanged", ...holder, change: "release" });
  if (kept.length > 0) emit(turn, { kind: "limitsTaken", ...holder, charges: kept });
}

/** A pause can only be extended, because the responses to concurrent calls arrive in any order. */
export function pauseLimit(turn: Turn, job: Job, paused: PausedLimit, ms: number): void {
  const { limit, per } = paused;
  const key = (per === "tenant" ? job.spec.tenant : paused.key) ?? "";
  const until = turn.time + Math.min(ms, limits.retryAfterMaxMs);
  const before = turn.state.ledger.buckets.get(bucketId({ limit, key }))?.pausedUntil ?? 0;
  if (until > Math.max(turn.time, before))
    emit(turn, { kind: "limitPaused", v: 1, limit, key, until, by: job.id });
}

/** Reads the `pause` of a reported error. A task can write its own report, so nothing in it is trusted. */
export function pausedLimitIn(reported: unknown): PausedLimit | undefined {
  const { limit, per, key = "" }: Record<string, unknown> = Object(reported);
  if (typeof limit !== "string" || typeof key !== "string") return undefined;
  if (limit.length + key.length > 4 * limits.callerIdCharsMax) return undefined;
  return { limit, key, ...(per === "tenant" && { per }) };
}
