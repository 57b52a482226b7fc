// A master's metrics, and their rendering in the Prometheus text format. The registry is not global, because one
// process may run several masters.

import { Histogram, type HistogramRow } from "./histogram.ts";

export interface MetricInfo {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly labels: readonly string[];
}

type Named = Omit<MetricInfo, "type" | "labels"> & { readonly labels?: readonly string[] };

/** Values of labels, in the order in which the metric names them. */
export type LabelValues = readonly string[];
export type GaugeSample = readonly [value: number, ...labels: string[]];

export interface MetricCounter {
  /** Labels must have low cardinality. Never label by job, and bound the names that users choose. */
  add(count: number, ...labels: LabelValues): void;
}

interface Metric {
  readonly info: MetricInfo;
  readonly lines: () => string[];
}

export class Registry {
  static readonly contentType = "text/plain; version=0.0.4; charset=utf-8";
  readonly #metrics = new Map<string, Metric>();
  readonly #preparations: (() => void)[] = [];

  /** All metrics, including those without samples. */
  get all(): readonly MetricInfo[] {
    return [...this.#metrics.values()].map(({ info }) => info);
  }

  counter(named: Named): MetricCounter {
    const rows = new Map<string, { readonly values: LabelValues; count: number }>();
    this.totals(named, () => [...rows.values()].map(({ count, values }) => [count, ...values]));
    return {
      add(count, ...values) {
        const key = keyOf(values);
        const row = rows.get(key);
        if (row) row.count += count;
        else rows.set(key, { values, count });
      },
    };
  }

  /** A gauge that is read at scrape time. */
  gauge(named: Named, read: () => Iterable<GaugeSample>): void {
    this.#add("gauge", named, (info) => sampleLines(info, read()));
  }

  /** A counter that is kept elsewhere and read at scrape time. */
  total(named: Named, read: () => number): void {
    this.totals(named, () => [[read()]]);
  }

  /** Like `total`, but with labels. */
  totals(named: Named, read: () => Iterable<GaugeSample>): void {
    this.#add("counter", named, (info) => sampleLines(info, read()));
  }

  /** `bounds` must ascend. Values above the last bound are counted too. */
  histogram(named: Named, bounds: readonly number[]): Histogram {
    const histogram = new Histogram(bounds);
    // A metric without labels has its series from the start.
    if (!named.labels?.length) histogram.at();
    this.histograms(named, bounds, () => histogram.rows());
    return histogram;
  }

  /** A histogram that is kept elsewhere and read at scrape time. */
  histograms(named: Named, bounds: readonly number[], read: () => Iterable<HistogramRow>): void {
    this.#add("histogram", named, (info) =>
      [...read()].flatMap((row) => histogramLines(info, bounds, row)),
    );
  }

  beforeScrape(prepare: () => void): void {
    this.#preparations.push(prepare);
  }

  /** Renders all metrics in the Prometheus text format. */
  text(): string {
    for (const prepare of this.#preparations) prepare();
    const blocks = [...this.#metrics.values()].map(({ info: { name, type, help }, lines }) =>
      [`# HELP ${name} ${escapeText(help)}`, `# TYPE ${name} ${type}`, ...lines()].join("\n"),
    );
    return `${blocks.join("\n\n")}\n`;
  }

  #add(type: MetricInfo["type"], named: Named, linesOf: (info: MetricInfo) => string[]): void {
    const { name, help, labels = [] } = named;
    if (this.#metrics.has(name)) throw new Error(`the metric ${name} is already registered`);
    const info = { name, type, help, labels };
    this.#metrics.set(name, { info, lines: () => linesOf(info) });
  }
}

function keyOf(values: LabelValues): string {
  const [first = "", second] = values;
  if (second === undefined) return first;
  return values.length === 2 ? `${first}\n${second}` : values.join("\n");
}

/** A series may appear only once. So a counter adds up samples with the same labels, and a gauge keeps the last. */
function sampleLines({ name, type, labels }: MetricInfo, samples: Iterable<GaugeSample>): string[] {
  const series = new Map<string, number>();
  if (labels.length === 0) series.set(name, 0);
  for (const [value, ...values] of samples) {
    const key = name + labelsText(labels, values);
    series.set(key, type === "counter" ? (series.get(key) ?? 0) + value : value);
  }
  return [...series].map(([key, value]) => `${key} ${numberText(value)}`);
}

/** Prometheus expects cumulative buckets. */
function histogramLines(
  { name, labels }: MetricInfo,
  bounds: readonly number[],
  row: HistogramRow,
): string[] {
  let count = 0;
  const buckets = [...bounds, Infinity].map((bound, i) => {
    count += row.counts[i] ?? 0;
    return `${name}_bucket${labelsText(labels, row.labels, bound)} ${count}`;
  });
  const own = labelsText(labels, row.labels);
  return [...buckets, `${name}_sum${own} ${numberText(row.sum)}`, `${name}_count${own} ${count}`];
}

function labelsText(names: readonly string[], values: LabelValues, bound?: number): string {
  const pairs = names.map(
    (name, i) => `${name}="${escapeText(values[i] ?? "").replaceAll('"', '\\"')}"`,
  );
  if (bound !== undefined) pairs.push(`le="${numberText(bound)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function escapeText(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

function numberText(value: number): string {
  if (Number.isFinite(value)) return String(value);
  if (Number.isNaN(value)) return "Nan";
  return value > 0 ? "+Inf" : "-Inf";
}
