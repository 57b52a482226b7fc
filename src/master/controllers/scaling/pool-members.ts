// Finds the workers of a pool in the state. A worker belongs to the pool by its name, such as gpu-ckqyr7-3.

import { fitCount } from "../../../core/accounting.ts";
import { isAway, isDraining } from "../../../core/workers/worker.ts";
import { isSuitable } from "../../../core/placement/filters.ts";
import type { State, Worker } from "../../../core/state.ts";
import type { MemberState } from "../../../protocol/services/pool-routes.ts";
import { isInherited, machineNumber, type Naming } from "../../../autoscaler/machine-names.ts";
import type { Member } from "../../../autoscaler/machines.ts";
import { shareOf } from "./pool-demand.ts";

export interface PoolMember extends Member {
  readonly worker: Worker;
  /** Its machine would be removed if it had no last copies. */
  readonly isKept: boolean;
}

export interface MemberRules {
  /** How long a worker must be lost before its machine is removed. */
  readonly lostMs: number;
  /** Undefined while the count is uncertain, in which case the machine must stay. */
  lastCopiesOn(worker: Worker): number | undefined;
}

/** The journal stores this reason, so a new leader can distinguish the pool's drains from manual ones. */
export const drainReason = "its pool no longer needs it";

export function membersOf(
  state: State,
  naming: Naming,
  time: number,
  rules: MemberRules,
): PoolMember[] {
  const members: PoolMember[] = [];
  let invited: ReadonlySet<string> | undefined;
  for (const worker of state.workers.values()) {
    const { id } = worker.info;
    if (worker.hosted) continue;
    const machine = machineNumber(naming, id);
    if (machine === undefined) continue;
    const isForeign = worker.info.pool !== naming.pool;
    if (isInherited(machine) && (isForeign || !(invited ??= invitedByName(state)).has(id)))
      continue;
    const isScaledIn = worker.drainExit && worker.drainReason === drainReason;
    const isOverdue = time - worker.lostTime >= rules.lostMs && state.brakeUntil <= time;
    const isDue =
      !isForeign && isAway(worker) && ((isScaledIn && worker.state === "gone") || isOverdue);
    // Only a person may give up the last copy of a blob (B14).
    const lastCopies = isDue ? rules.lastCopiesOn(worker) : 0;
    const hasEnded = isDue && lastCopies === 0;
    const isKept = (lastCopies ?? 0) > 0;
    const isLeaving = isScaledIn && worker.state === "draining";
    const load = loadOf(state, worker);
    members.push({
      machine,
      state: stateOf(worker, hasEnded),
      load,
      isLeaving,
      isForeign,
      isKept,
      worker,
    });
  }
  return members;
}

/**
 * The workers whose latest token comes from an invitation for their name, which is how a pool asks for a machine. An
 * evicted invitation counts too, because 0.11.0 evicted the oldest first, and its pools owned all of their names.
 */
function invitedByName({ tokens }: State): Set<string> {
  const ids = new Set<string>();
  for (const { name, role, invitation, from } of tokens.values()) {
    if (role !== "worker" || invitation) continue;
    if (from !== null && tokens.get(from)?.invitation?.named !== false) ids.add(name);
    else ids.delete(name);
  }
  return ids;
}

function stateOf(worker: Worker, hasEnded: boolean): MemberState {
  if (isAway(worker)) return hasEnded ? "ended" : "away";
  return isDraining(worker) ? "closed" : "up";
}

export function loadOf(state: State, worker: Worker): number {
  let load = 0;
  for (const [number, count] of worker.active) {
    const job = state.jobs.get(number);
    if (!job) continue;
    // A shared slot books its needs even for one attempt.
    const shared = worker.sharing.get(job.shareKey);
    const filled = [...(shared?.awake ?? [])].reduce((sum, [size, awake]) => sum + awake / size, 0);
    const permits = shared ? shared.slots / filled : 1;
    load += count * permits * shareOf(job, worker);
  }
  return Math.min(load, 1);
}

/** Whether other workers have room for all of this worker's replicas. A drain lets its tasks end where they are. */
export function canLeave(state: State, worker: Worker): boolean {
  const booked = new Map<Worker, Map<string, number>>();
  for (const [number, count] of worker.active) {
    const job = state.jobs.get(number);
    if (!job?.spec.serves) continue;
    // Such a service must not run twice, so a move would interrupt it.
    if (job.spec.serves.stopFirst) return false;
    let left = count;
    for (const other of state.workers.values()) {
      if (left === 0) break;
      if (other === worker || !isSuitable(state, job, other)) continue;
      const used = booked.get(other) ?? new Map(other.used);
      const taken = fitCount({ ...other, used }, job, left);
      for (const [name, amount] of job.amounts)
        used.set(name, (used.get(name) ?? 0) + taken * amount);
      booked.set(other, used);
      left -= taken;
    }
    if (left > 0) return false;
  }
  return true;
}
