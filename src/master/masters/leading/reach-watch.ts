// Detects that the workers can reach a standby, but not the leader (L8). Each standby reports in its `standing` message
// how many workers reach it, so the same rule applies over a connection and through the database. A standby
// whose reports cannot arrive applies the rule itself (isolation-watch.ts).
//
// Leadership moves only to a master that clearly more workers can reach, so in a stable network it cannot move back. A
// fault may also affect whichever master leads, as when only a leader's traffic overloads a link. A process that has
// handed over therefore backs off, up to an hour, until it has led for a minute without a better standby.

import type { SetAlertRequest } from "../../../core/alerts/set-alert.ts";
import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { WorkerReach } from "../../../protocol/peer-messages.ts";
import type { Standby } from "../peers/peer-ports.ts";
import { canTakeOver } from "./leadership.ts";

/** A successor must gain more than this many workers for each one that it would lose. */
const gainPerLoss = 2;
/** Each hand-over multiplies the next wait by this factor. */
const backoffFactor = 4;
const waitMsMax = 3_600_000;
export const settledMs = 60_000;
/** Standbys report twice per second. After a longer pause, nothing is known about the time in between. */
export const pauseMs = 3_000;

/** Consecutive reports in which one standby was better placed. */
interface Streak {
  readonly since: number;
  readonly lastAt: number;
}

export class ReachWatch {
  readonly #clock: Pick<Clock, "now">;
  readonly #streaks = new Map<string, Streak>();
  #term = 0;
  /** When this term began, or a standby was last better placed. */
  #contestedAt = 0;
  #yields = 0;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Leader: takes a standby's report, and returns true if it should hand over to that standby now. */
  judge(term: number, standby: Standby, own: () => WorkerReach): boolean {
    const now = this.#clock.now();
    if (term !== this.#term) this.#begin(term);
    if (now - this.#contestedAt > settledMs) this.#yields = 0;
    const { id, reach } = standby;
    if (!reach?.unserved || !canTakeOver(standby) || !isBetterPlaced(reach, own())) {
      this.#streaks.delete(id);
      return false;
    }
    this.#contestedAt = now;
    const streak = this.#streaks.get(id);
    const since = streak && now - streak.lastAt <= pauseMs ? streak.since : now;
    this.#streaks.set(id, { since, lastAt: now });
    if (now - since < cutOffWaitMs(this.#yields)) return false;
    this.#streaks.clear();
    return true;
  }

  /** The hand-over has succeeded. */
  yielded(): void {
    this.#yields++;
  }

  #begin(term: number): void {
    this.#term = term;
    this.#contestedAt = this.#clock.now();
    this.#streaks.clear();
  }
}

/** An unserved worker that also reaches the leader gains nothing from a hand-over. Assuming the largest overlap favors the leader. */
export function isBetterPlaced(theirs: WorkerReach, own: WorkerReach): boolean {
  const gain = theirs.unserved - own.unserved;
  const loss = Math.max(0, own.workers + gain - theirs.workers);
  return gain > loss * gainPerLoss && gain > (own.workers + gain) * limits.brakeShare;
}

/** How long a standby must stay better placed, if this process has recently moved the lead that many times. */
export function cutOffWaitMs(moves: number): number {
  return Math.min(limits.cutOffMs * backoffFactor ** moves, waitMsMax);
}

/** The new leader ends the workers' silence before it has lasted long enough to raise an alert, which would hide the cause. */
export function cutOffAlert(text: string, wall: number): SetAlertRequest {
  const since = Math.floor(wall) - limits.cutOffMs;
  const hint = "skein master list";
  const alert = { name: "WorkersSilent", about: "", level: "warn", text, hint, since } as const;
  return { kind: "setAlert", alert, until: null };
}
