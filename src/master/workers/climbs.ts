// Decides which of a task's percentages are advances, across its attempts. A new maximum always is one. A climb over
// old ground may be a second phase or a restart after a deploy, but also an endless loop, so only a few of those count.
//
// The climbs are not journaled. A new leader can therefore end the alert of a job that repeats its percentages, and
// report it again after the bound.

/** The repeated climbs that count between two other advances. */
const repeatsMax = 3;
/** A retry replays the percentages of its finished steps at once, so the start of a repeated climb does not count. */
const replayMs = 10_000;
/** Concurrent branches report slightly out of order, so only a fall below this share of the peak begins a climb. */
const fallShare = 0.9;

export class Climbs {
  /** The maximum of the earlier climbs. Undefined if this leader has seen none. */
  #highest: number | undefined;
  #repeats = 0;
  #climb: { attempt: number; peak: number; countsFrom: number; isCounted: boolean } | undefined;

  /** Returns whether the percentage is an advance. */
  take(attempt: number, percent: number, at: number): boolean {
    let climb = this.#climb;
    if (climb?.attempt !== attempt || percent < climb.peak * fallShare) {
      if (climb) this.#highest = Math.max(this.#highest ?? 0, climb.peak);
      const countsFrom = climb || attempt > 1 ? at + replayMs : at;
      climb = this.#climb = { attempt, peak: 0, countsFrom, isCounted: !climb };
    }
    if (percent <= climb.peak) return false;
    climb.peak = percent;
    if (percent > (this.#highest ?? Infinity)) {
      this.renew();
      return true;
    }
    if (at < climb.countsFrom) return false;
    climb.isCounted ||= this.#repeats++ < repeatsMax;
    return climb.isCounted;
  }

  renew(): void {
    this.#repeats = 0;
  }
}
