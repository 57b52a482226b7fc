// Detects sustained high latency from individual samples, such as the durations of appends. A single outlier, as
// after a laptop's sleep, or a burst of a few seconds does not count. A busy machine is often slightly over the
// threshold, so mild slowness must persist for minutes.

import { pastLimits } from "../../../protocol/limits/past.ts";

/** A time in which most seconds were slow. */
export interface SlowPeriod {
  readonly firstAt: number;
  lastAt: number;
  slowPolls: number;
  fastPolls: number;
  /** The waits that were over the limit. */
  count: number;
  totalMs: number;
  longestMs: number;
  /** The number of the other waits. */
  fastCount: number;
  hasLasted: boolean;
}

const slowPollsMin = 5;
/** Slowness is severe if the slow waits take this many times the limit, or if at most this share of all waits is fast. */
const plainFactor = 3;
const plainFastShare = 0.1;

export class LatencyWatch {
  readonly #limitMs: number;
  /** The waits since the last poll. */
  #fast = { count: 0, totalMs: 0 };
  #slow = { count: 0, totalMs: 0, longestMs: 0 };
  #period: SlowPeriod | undefined;

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  waited(ms: number): void {
    const waits = ms <= this.#limitMs ? this.#fast : this.#slow;
    waits.count++;
    waits.totalMs += ms;
    if (ms > this.#limitMs) this.#slow.longestMs = Math.max(this.#slow.longestMs, ms);
  }

  /**
   * Call this once per second. The second was slow if most of its waiting time was spent in waits over the limit.
   * `waitingMs` is the age of a wait that has not ended, and perhaps never will.
   */
  poll(now: number, waitingMs = 0): void {
    const [slow, { count: fastCount, totalMs: fastMs }] = [this.#slow, this.#fast];
    this.#slow = { count: 0, totalMs: 0, longestMs: 0 };
    this.#fast = { count: 0, totalMs: 0 };
    // The second in which a slow period begins is not counted, because a part of it came before.
    if (this.#period) this.#period.fastCount += fastCount;
    if (now - (this.#period?.lastAt ?? now) > pastLimits.alertAfterMs) this.#period = undefined;
    const hangsMs = waitingMs > this.#limitMs ? waitingMs : 0;
    if (slow.totalMs + hangsMs > fastMs) {
      const nothing = { slowPolls: 0, fastPolls: 0, count: 0, totalMs: 0, longestMs: 0 };
      const period = (this.#period ??= {
        firstAt: now,
        lastAt: now,
        fastCount: 0,
        hasLasted: false,
        ...nothing,
      });
      period.lastAt = now;
      period.slowPolls++;
      period.count += slow.count;
      period.totalMs += slow.totalMs;
      period.longestMs = Math.max(period.longestMs, slow.longestMs, hangsMs);
      period.hasLasted ||=
        period.slowPolls >= slowPollsMin && now - period.firstAt >= this.#pendingMs(period);
    } else if (this.#period && fastMs > 0 && ++this.#period.fastPolls >= this.#period.slowPolls) {
      this.#period = undefined;
    }
  }

  /** The slow period that is in progress, once it has lasted long enough to matter. */
  get period(): Readonly<SlowPeriod> | undefined {
    return this.#period?.hasLasted ? this.#period : undefined;
  }

  #pendingMs({ count, totalMs, fastCount }: SlowPeriod): number {
    const isFarOver = totalMs >= count * this.#limitMs * plainFactor;
    const isAlways = fastCount <= (count + fastCount) * plainFastShare;
    return isFarOver || isAlways ? pastLimits.alertGraceMs : pastLimits.alertPlannedMs;
  }
}
