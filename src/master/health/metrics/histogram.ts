// A histogram for the hot path. It allocates nothing per value, and one observation can count many times, as
// for a range of tasks that waited equally long.

export interface HistogramValue {
  readonly metricName: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The buckets for one set of labels. Callers on the hot path keep a reference to them. */
class Buckets {
  readonly #bounds: readonly number[];
  /** One count per bound, plus one for larger values. The counts are not cumulative. */
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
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
  readonly #names: readonly string[];
  readonly #rows = new Map<string, { readonly labels: readonly string[]; readonly row: Buckets }>();

  constructor(bounds: readonly number[], names: readonly string[]) {
    this.#bounds = bounds;
    this.#names = names;
    if (names.length === 0) this.at();
  }

  at(...labels: readonly string[]): Buckets {
    const key = labels.length === 1 ? (labels[0] ?? "") : labels.join("\n");
    const known = this.#rows.get(key);
    if (known) return known.row;
    const row = new Buckets(this.#bounds);
    this.#rows.set(key, { labels, row });
    return row;
  }

  /** Returns cumulative buckets, as Prometheus expects. */
  values(name: string): HistogramValue[] {
    return [...this.#rows.values()].flatMap(({ labels, row }) => {
      const own = Object.fromEntries(this.#names.map((label, i) => [label, labels[i] ?? ""]));
      let count = 0;
      const buckets = [...this.#bounds.map(String), "+Inf"].map((le, i) => {
        count += row.counts[i] ?? 0;
        return { metricName: `${name}_bucket`, labels: { ...own, le }, value: count };
      });
      return [
        ...buckets,
        { metricName: `${name}_sum`, labels: own, value: row.sum },
        { metricName: `${name}_count`, labels: own, value: count },
      ];
    });
  }
}
