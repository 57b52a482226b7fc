// Decides how many machines a pool should have, and which one to drain. It has no clock and does no I/O. The leader
// passes it the pool's state on each heartbeat of `skein autoscale`, and machine-reconciler.ts turns the decision into
// scripts to run.
//
// The policy never asks for fewer machines than there are. A machine leaves only by a drain, which the journal records.
// So a new leader, whose policy has no history, cannot cause the removal of a busy machine.

import type { MemberState } from "../protocol/services/pool-routes.ts";
import { Peaks } from "./peaks.ts";
import type { ScalingTimes } from "./times.ts";

export interface Member {
  readonly machine: number;
  readonly state: MemberState;
  /** The share of the machine that is in use, from 0 to 1. */
  readonly load: number;
  /** The policy started its drain, and so may cancel that drain. */
  readonly isLeaving: boolean;
  /** The pool does not manage this machine, and must not drain it. */
  readonly isForeign: boolean;
}

/** Work in machines: a task that needs a quarter of a machine for half of the horizon counts as 1/8. */
export interface Demand {
  /** The work that runs in the pool, plus the waiting work that would fit on its machines. */
  readonly work: number;
  /** The part of the waiting work for which no worker is going to have room. */
  readonly blocked: number;
  /** Something has run in the pool since the last poll, however briefly. */
  readonly isUsed: boolean;
}

export interface PoolFacts extends Demand {
  readonly min: number;
  readonly max: number;
  readonly members: readonly Member[];
  /** The machines that were asked for and have not joined. */
  readonly coming: number;
  /** Many workers are silent, so the leader itself may be cut off (L8). */
  readonly isGuardOn: boolean;
  /** Whether the replicas of this machine have room elsewhere. */
  canLeave(machine: number): boolean;
}

export interface PoolDecision {
  /** How many machines should be up or on their way. */
  readonly wanted: number;
  readonly drain?: number | undefined;
  readonly undrain?: number | undefined;
}

export class MachinePolicy {
  readonly #times: ScalingTimes;
  readonly #peaks: Peaks;
  /** The negated needs, so that `Peaks` yields the minimum. */
  readonly #lows: Peaks;
  readonly #since: number;
  #wanted = 0;
  #grewAt = -Infinity;
  #shrankAt = -Infinity;

  constructor(now: number, times: ScalingTimes) {
    this.#times = times;
    this.#peaks = new Peaks(times.poolIdleMs);
    this.#lows = new Peaks(times.poolWaitMs);
    this.#since = now;
  }

  evaluate(now: number, facts: PoolFacts): PoolDecision {
    const { min, max, members, coming } = facts;
    const { poolWaitMs, poolGrowMs } = this.#times;
    const up = members.filter(({ state }) => state === "up");
    const need = Math.min(Math.max(needOf(facts, up), min), max);
    this.#peaks.add(now, facts.isGuardOn ? max : need);
    this.#lows.add(now, -need);
    const hasSeen = now - this.#since >= poolWaitMs;
    const lasting = hasSeen ? -this.#lows.since(now - poolWaitMs) : min;
    const have = Math.min(up.length + coming, max);
    const leaving = members.find(({ isLeaving }) => isLeaving);
    if (leaving && lasting > have) return { wanted: have, undrain: leaving.machine };
    // A machine that has not been requested yet is dropped from the target as soon as it is no longer needed.
    this.#wanted = Math.max(Math.min(this.#wanted, need), have, min);
    if (lasting > this.#wanted && now - this.#grewAt >= poolGrowMs) {
      this.#wanted = Math.min(lasting, Math.max(2 * this.#wanted, 1));
      this.#grewAt = now;
    }
    return { wanted: this.#wanted, drain: this.#chooseToDrain(now, facts, up) };
  }

  #chooseToDrain(now: number, facts: PoolFacts, up: readonly Member[]): number | undefined {
    const { poolIdleMs, poolShrinkMs } = this.#times;
    if (facts.isGuardOn || now - this.#shrankAt < poolShrinkMs) return undefined;
    const isOver = up.length > facts.max;
    const hasSeen = now - this.#since >= poolIdleMs;
    if (!isOver && !(hasSeen && this.#peaks.since(now - poolIdleMs) < up.length)) return undefined;
    const own = up
      .filter(({ isForeign }) => !isForeign)
      .toSorted((a, b) => a.load - b.load || b.machine - a.machine);
    const chosen =
      own.find(({ machine }) => facts.canLeave(machine)) ?? (isOver ? own[0] : undefined);
    if (chosen) this.#shrankAt = now;
    return chosen?.machine;
  }
}

/**
 * Placement spreads tasks, so ten tasks can keep ten large machines busy. What is in use is therefore the sum of
 * the loads, and not the number of machines that have any.
 */
export function needOf(
  { work, blocked, isUsed }: Demand,
  up: readonly Pick<Member, "load">[],
): number {
  const inUse = up.reduce((sum, { load }) => sum + load, 0);
  const forBlocked = blocked > 0 ? up.length + whole(blocked) : 0;
  return Math.max(whole(work), whole(inUse), forBlocked, isUsed ? 1 : 0);
}

/** Rounds up, but ignores floating-point error, so that six sixths count as one machine. */
function whole(machines: number): number {
  return machines > 0 ? Math.max(1, Math.ceil(machines - 1e-6)) : 0;
}
