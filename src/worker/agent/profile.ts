// The measured run time of one kind of task. It decides how many attempts a slot gets at once: about 10 ms of
// work, of whatever kinds.
//
// Long or unmeasured tasks go one at a time, so nothing waits behind them while another slot is free. Short
// tasks go in batches, because each handoff between processes costs 50 µs.

const busyMicros = 10_000;
/** The weight of a full lane, which is those 10 ms of work. Weights are integers, so their sums are exact. */
export const laneFull = 2 ** 24;
/** The slot's own cost per attempt, for parsing the input and writing the outcome. */
const overheadMicros = 4;
/**
 * Less work than this is not split between slots, because waking a second slot and reporting for it would cost a large
 * part of the time.
 */
const splitMicros = 1_000;
/** Bounds the cost of taking attempts back from a slot. */
const depthMax = 2_048;

export class Profile {
  #meanMicros: number | undefined;
  /** Doubles with every batch of outcomes: the first few runs may not be typical. */
  #ceiling = 1;

  /** The part of `laneFull` that one attempt takes. An attempt that takes all of it has a slot to itself. */
  get weight(): number {
    if (this.#meanMicros === undefined) return laneFull;
    const fitting = Math.floor(busyMicros / (this.#meanMicros + overheadMicros));
    return Math.floor(laneFull / Math.max(1, Math.min(this.#ceiling, fitting)));
  }

  /** The fewest attempts that are worth waking a slot for. */
  get shareMin(): number {
    return Math.floor(splitMicros / ((this.#meanMicros ?? Infinity) + overheadMicros));
  }

  /** Takes the mean run time of the attempts that have ended together. */
  measured(mean: number): void {
    this.#meanMicros =
      this.#meanMicros === undefined ? mean : this.#meanMicros + (mean - this.#meanMicros) * 0.3;
    this.#ceiling = Math.min(depthMax, this.#ceiling * 2);
  }

  /** Records that an attempt waits for a child. The next ones may do so too, so they go one at a time. */
  slept(): void {
    this.slow(busyMicros);
  }

  /** Records that an attempt has already taken this long and is still running. */
  slow(micros: number): void {
    this.#meanMicros = Math.max(this.#meanMicros ?? 0, micros);
    this.#ceiling = 1;
  }
}

/** Sums up the run times in a batch of outcomes. Consecutive outcomes of the same kind count as one measurement. */
export class RunTimes {
  #profile: Profile | undefined;
  #micros = 0;
  #count = 0;

  add(profile: Profile, micros: number): void {
    if (profile !== this.#profile) this.flush();
    this.#profile = profile;
    this.#micros += micros;
    this.#count++;
  }

  flush(): void {
    if (this.#count > 0) this.#profile?.measured(this.#micros / this.#count);
    this.#micros = 0;
    this.#count = 0;
  }
}
