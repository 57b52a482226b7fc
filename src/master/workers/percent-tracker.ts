// Decides which of a task's reported percentages count as progress, across its attempts. A new maximum always does.
// A pass is a rising sequence of percentages. One that repeats earlier values may be a second phase or a restart after
// a deploy, but also an endless loop, so only a few repeated passes count.
//
// This state is not journaled. A new leader can therefore resolve the alert of a job that repeats its percentages, and
// raise it again after the bound.

/** How many repeated passes count without any other progress. */
const repeatsMax = 3;
/** A retry replays the percentages of its finished steps at once, so the start of a repeated pass does not count. */
const replayMs = 10_000;
/** Concurrent branches report slightly out of order, so only a fall below this share of the peak begins a pass. */
const fallShare = 0.9;

export class PercentTracker {
  /** The maximum of the earlier passes. Undefined if this leader has seen none. */
  #highest: number | undefined;
  #repeats = 0;
  #pass: { attempt: number; peak: number; countsFrom: number; isCounted: boolean } | undefined;

  /** Returns whether the percentage counts as progress. */
  take(attempt: number, percent: number, at: number): boolean {
    let pass = this.#pass;
    if (pass?.attempt !== attempt || percent < pass.peak * fallShare) {
      if (pass) this.#highest = Math.max(this.#highest ?? 0, pass.peak);
      const countsFrom = pass || attempt > 1 ? at + replayMs : at;
      pass = this.#pass = { attempt, peak: 0, countsFrom, isCounted: !pass };
    }
    if (percent <= pass.peak) return false;
    pass.peak = percent;
    if (percent > (this.#highest ?? Infinity)) {
      this.renew();
      return true;
    }
    if (at < pass.countsFrom) return false;
    pass.isCounted ||= this.#repeats++ < repeatsMax;
    return pass.isCounted;
  }

  renew(): void {
    this.#repeats = 0;
  }
}
