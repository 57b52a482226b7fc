// A histogram for the hot path. It allocates nothing per value, and one observation can count many times, as
// for a range of tasks that waited equally long.

export interface HistogramRow {
  readonly labels: readonly string[];
  /** One count per bound, plus one for larger values. The counts are not cumulative. */
  readonly counts: ArrayLike<number>;
  readonly sum: number;
}

/** The buckets for one set of labels. Callers on the hot path keep a reference to them. */
class Buckets implements HistogramRow {
  readonly #bounds: readonly number[];
  readonly labels: readonly string[];
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[], labels: readonly string[]) {
    this.#bounds = bounds;
    this.labels = labels;
    this.counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number, times = 1): void {
    const bounds = this.#bounds;
    let at = 0;
    while (at < bounds.length && value > (bounds[at] ?? 0)) at++;
    this.counts[at] = (this.counts[at] ?? 0) + times;
    this.sum += value * times;
  }
}

export class Histogram {
  readonly #bounds: readonly number[];
  readonly #rows = new Map<string, Buckets>();

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
  }

  at(...labels: readonly string[]): Buckets {
    const key = labels.length === 1 ? (labels[0] ?? "") : labels.join("\n");
    const known = this.#rows.get(key);
    if (known) return known;
    const row = new Buckets(this.#bounds, labels);
    this.#rows.set(key, row);
    return row;
  }

  rows(): Iterable<HistogramRow> {
    return this.#rows.values();
  }
}
