// Carries out the leader's orders about sleeping attempts. An attempt that waits for a child sleeps, and
// other attempts may use its cpu and memory (F5).
//
// - Only an attempt that is in a slot can sleep, and it wakes automatically when it ends. A late or duplicate order
//   therefore changes nothing.
// - Nothing waits in the slot of a sleeper, which may sleep for days.
// - The queue starts strictly in order, and the children are at its end. So attempts that were sent ahead go back to
//   the leader if they would block the children, or if too many attempts of their task are already asleep.

import { asleepSlotsMax } from "../../protocol/compute/process-limit.ts";
import type { AttemptRange } from "../../protocol/messages.ts";
import type { RangeList } from "../reports/ranges.ts";
import type { WorkerResources } from "./amounts.ts";
import type { WorkerJob } from "./jobs.ts";
import type { LanePool } from "./lane-pool.ts";
import { type AssignedAttempt, isIn, type Lane } from "./lane.ts";
import type { OrderQueue } from "./orders.ts";
import type { SharedLanes } from "./shared-lanes.ts";
import type { WaitingResults } from "./waiting-results.ts";

export interface LendingOptions {
  readonly pool: Pick<LanePool, "all" | "asleep" | "sleep" | "wake">;
  readonly room: WorkerResources;
  readonly processesMax?: number | undefined;
  readonly waiting: WaitingResults;
  readonly orders: OrderQueue;
  readonly shared: Pick<SharedLanes, "lend" | "wakeOthers" | "slotsAsleep">;
}

/** Attempts of the same task definition share a profile, also across jobs. */
type Definition = WorkerJob["profile"];

export class ResourceLender {
  readonly #o: LendingOptions;
  /** The definitions of the attempts that have fallen asleep since the last `clearQueue`, each with a job. */
  readonly #lately = new Map<Definition, WorkerJob>();

  constructor(options: LendingOptions) {
    this.#o = options;
  }

  lend(ranges: readonly AttemptRange[], on: boolean): void {
    const { pool, shared, waiting } = this.#o;
    waiting.lend(ranges, on);
    for (const job of shared.lend(ranges, on)) if (on) this.#lately.set(job.profile, job);
    for (const lane of on ? pool.all : pool.asleep) {
      const named = lastNamed(lane, ranges);
      if (named && on) this.#sleep(lane, named);
      else if (named && named === lane.sleeper) pool.wake(lane);
    }
  }

  /** Lets exactly these attempts sleep. */
  lendOnly(ranges: readonly AttemptRange[]): void {
    const { pool, shared, waiting } = this.#o;
    waiting.wakeAll();
    shared.wakeOthers(ranges);
    for (const lane of pool.asleep) if (lastNamed(lane, ranges) !== lane.sleeper) pool.wake(lane);
    if (ranges.length > 0) this.lend(ranges, true);
  }

  #sleep(lane: Lane, attempt: AssignedAttempt): void {
    const { given, sleeper } = lane;
    const job = attempt.owner;
    const at = given.indexOf(attempt);
    // The attempts before a sleeper have run. Only their outcomes are still on the way.
    if (sleeper && given.indexOf(sleeper) >= at) return;
    this.#o.pool.sleep(lane, attempt);
    job.profile.slept();
    this.#lately.set(job.profile, job);
    if (at < given.length - 1) lane.drop();
  }

  /**
   * Moves the queued attempts that must not wait here to `returned`, and returns whether there were any. Call it after
   * starting every attempt that fits, so that a child with the same task definition as its parent is not returned.
   */
  clearQueue(returned: RangeList): boolean {
    const { orders, pool, room } = this.#o;
    if (pool.asleep.size === 0 && this.#lately.size === 0) return false;
    const before = orders.size;
    for (const [definition, sleeper] of this.#lately) {
      if (before === 0 || !this.#isCrowded(sleeper)) continue;
      for (const job of orders.jobs()) {
        if (job.profile === definition) orders.takeBack(job, job.queued, returned);
      }
    }
    this.#lately.clear();
    const next = orders.nextJob;
    if (next && !room.fitsBesideSleepers(next.needs)) orders.takeBack(next, next.queued, returned);
    return orders.size < before;
  }

  /**
   * The leader applies the same limit on sleepers (F8), but it sent these attempts before it knew that the limit was
   * reached.
   */
  #isCrowded(job: WorkerJob): boolean {
    const { pool, shared } = this.#o;
    const lanes = [...pool.asleep].filter((one) => one.sleeper?.owner.profile === job.profile);
    const slots = lanes.length + shared.slotsAsleep(job);
    const memory = slots * (job.descriptor.needs.amounts["memory"] ?? 0);
    if (slots >= asleepSlotsMax(this.#o.processesMax)) return true;
    return memory > 0 && memory * 4 >= this.#o.room.capacityOf("memory");
  }
}

function lastNamed(lane: Lane, ranges: readonly AttemptRange[]): AssignedAttempt | undefined {
  return lane.given.findLast((attempt) => ranges.some((range) => isIn(range, attempt)));
}
