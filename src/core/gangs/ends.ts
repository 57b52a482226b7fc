// Records how the members of a round have ended (R5). The first member that does not succeed breaks the round, and the
// others are ordered to stop (R6). A new leader repeats that order in its verdicts.

import { endReasons, taskState } from "../../protocol/model.ts";
import { storedBit, type OutcomeItem } from "../../protocol/outcome-block.ts";
import { copyAs } from "../arrays.ts";
import { assignedWall, bytesPerUse, stateOf, workerOf } from "../columns.ts";
import type { Effect } from "../effect.ts";
import { present } from "../invariants.ts";
import type { Job, State } from "../state.ts";
import { awaitRound } from "../tasks.ts";
import type { Gang, MemberEnd } from "./gang.ts";

export function gangOf(job: Job): Gang {
  return present(job.gang, `gang of job ${job.id}`);
}

/** The end of a member that the master itself records. */
export function bareEnd(task: number, code: number) {
  return { task, code, micros: 0, logBytes: 0, value: new Uint8Array(0), payloads: [] };
}

/** Ends the attempt of an assigned member. The caller frees its amounts. */
export function keepEnd(
  state: State,
  job: Job,
  {
    task,
    code,
    micros,
    logBytes,
    value,
    payloads,
  }: Omit<MemberEnd, "attempt" | "worker" | "started">,
): void {
  const gang = gangOf(job);
  const end: MemberEnd = {
    task,
    attempt: gang.round,
    code,
    micros,
    logBytes,
    // The bytes may be a view into a whole batch, which the state must not keep alive.
    value: copyAs(Uint8Array, value),
    payloads,
    worker: workerOf(job.tasks, task),
    started: assignedWall(job, task),
  };
  gang.ends.push(end);
  state.bytes += bytesOfEnd(end);
  awaitRound(state, job, task);
  if (isRoundOver(job)) state.wakeChecks.set(job.number, 0);
}

const bytesPerEnd = 400;

export function bytesOfEnd({ value, payloads }: MemberEnd): number {
  return bytesPerEnd + value.length + payloads.length * bytesPerUse;
}

export function isRoundOver({ gang, tasks }: Job): boolean {
  return gang !== undefined && gang.ends.length > 0 && gang.ends.length === tasks.count;
}

export function isSuccess({ code }: Pick<OutcomeItem, "code">): boolean {
  return (code & ~storedBit) === endReasons.succeeded.code;
}

/** Orders the members that still run to stop, unless they have been told before. */
export function breakRound(job: Job, effects: Effect[], lostWorker = 0): void {
  const gang = gangOf(job);
  if (gang.isBroken) return;
  gang.isBroken = true;
  const order = { job: job.number, attempt: gang.round, reason: endReasons.roundOver.code };
  for (let task = 0; task < job.tasks.count; task++) {
    const worker = workerOf(job.tasks, task);
    if (stateOf(job.tasks, task) !== taskState.assigned || worker === lostWorker) continue;
    effects.push({ kind: "cancel", worker, first: task, count: 1, ...order });
  }
}

/** Ends the attempt of an assigned member whose worker is lost. */
export function loseMember(state: State, job: Job, task: number, effects: Effect[]): void {
  const worker = workerOf(job.tasks, task);
  keepEnd(state, job, bareEnd(task, endReasons.workerLost.code));
  job.attemptsLost++;
  state.totals.attemptsLost++;
  breakRound(job, effects, worker);
}

/** Whether the job is a gang whose members still run, but whose round can no longer succeed. */
export function isBroken(job: Job): boolean {
  return job.gang?.isBroken === true;
}

/** How the member has ended, if the rest of its round still runs. */
export function endOfMember(job: Job, task: number): MemberEnd | undefined {
  return job.gang?.ends.find((end) => end.task === task);
}

/** Forgets the round, and returns how its members have ended. */
export function takeEnds(state: State, job: Job): readonly MemberEnd[] {
  const gang = gangOf(job);
  const { ends } = gang;
  for (const end of ends) state.bytes -= bytesOfEnd(end);
  gang.ends = [];
  gang.hosts = [];
  gang.isBroken = false;
  state.touched.jobs.add(job.number);
  return ends;
}

/** The record of a member's attempt that does not become its outcome. A success is discarded then. */
export function endedAttempt(job: Job, end: MemberEnd, charged: boolean): Effect {
  const { task, attempt, worker, started, micros, logBytes, value } = end;
  const reason = isSuccess(end) ? endReasons.roundOver.code : end.code;
  const error = isSuccess(end) || value.length === 0 ? null : value;
  const ran = { started: reason === endReasons.givenBack.code ? 0 : started, micros, logBytes };
  return {
    kind: "attempt",
    job: job.number,
    task,
    attempt,
    worker,
    reason,
    charged,
    error,
    ...ran,
  };
}
