// Detects that a platform's router now sends requests to a standby instead of the leader (L14).
//
// Some platforms route only to the new instance as soon as it is ready, and stop the old one a minute later. Others
// route only to the old one for minutes. So neither age nor readiness says who should lead. Only the requests do: the
// leader yields to a standby that keeps refusing them while the leader gets none.
//
// The router may return to a master that has yielded, as when a deploy is canceled. But a router that prefers the
// instance with fewer connections always does so. Leadership therefore moves back only to end an outage, and after a
// longer delay each time.

import type { Clock } from "../../../lib/clock.ts";
import type { AnnouncedStandby, Refusals } from "../peers/presence.ts";
import { canTakeOver } from "./leadership.ts";

/** A router that picks one of two masters at random has a chance of 1 in 260,000 to miss the leader this often. */
const refusalsMin = 18;
/** Further refusals are not counted, so a burst is not enough: they must continue for two seconds. */
const perSecondMax = 8;
/** Workers reconnect more often than this. After such a pause, nobody is waiting any more. */
const pauseMs = 5_000;
/** How long an outage must last before leadership first moves back. An application's calls wait longer than this. */
const returnMs = 20_000;

export class RouterWatch {
  readonly #clock: Pick<Clock, "now">;
  /** The times of the latest refusals, oldest first. */
  #refusals: readonly number[] = [];
  #reachedAt = -Infinity;
  #missedAt = -Infinity;
  /** When the leader learned of the first refusal since its own last request. */
  #outageSince = Infinity;
  #yields = 0;
  #wasCutOff = false;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Standby: it has refused an authenticated request on the public port. */
  refused(): void {
    const now = this.#clock.now();
    if (this.#ageOf(perSecondMax) < 1_000) return;
    this.#refusals = [...this.#refusals, now].slice(-refusalsMin);
  }

  /** Standby: reports its refusals, while they continue. */
  refusals(): Refusals {
    const times = this.#ageOf(1) > pauseMs ? [] : this.#refusals;
    const refusedMs = times.map((at) => Math.ceil(this.#clock.now() - at));
    return { refusedMs, yields: this.#yields, wasCutOff: this.#wasCutOff };
  }

  /** Leader: an authenticated request has arrived on the public port, or the term has begun. */
  reached(): void {
    this.#reachedAt = this.#clock.now();
    this.#outageSince = Infinity;
    this.#wasCutOff = false;
  }

  /** Leader: takes the standbys' reports, and returns the id of the one to yield to, if any. */
  judge(standbys: readonly AnnouncedStandby[]): string | undefined {
    const now = this.#clock.now();
    const candidates = standbys.filter(canTakeOver);
    this.#missedAt = now - Math.min(...candidates.flatMap(({ refusedMs }) => refusedMs));
    if (this.isBypassed) this.#outageSince = Math.min(this.#outageSince, now);
    const isFavored = ({ refusedMs, yields }: Refusals) =>
      (yields === 0 || now - this.#outageSince >= returnMs * 2 ** (yields - 1)) &&
      refusedMs.filter((ms) => now - ms > this.#reachedAt).length >= refusalsMin;
    return candidates.find(isFavored)?.id;
  }

  /** Leader: whether the router's latest request went to a standby. A silent worker may then be alive. */
  get isBypassed(): boolean {
    return this.#missedAt > this.#reachedAt && this.#clock.now() - this.#missedAt < pauseMs;
  }

  yielded({ wasCutOff = false } = {}): void {
    this.#yields++;
    this.#wasCutOff = wasCutOff;
  }

  /** The age of the nth latest refusal. */
  #ageOf(nth: number): number {
    return this.#clock.now() - (this.#refusals.at(-nth) ?? -Infinity);
  }
}
