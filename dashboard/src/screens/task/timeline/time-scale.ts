// Maps times to positions on a timeline's axis. A long stretch in which nothing runs becomes a break of a fixed width,
// so that a wait of days leaves room for steps of milliseconds. The rest of the axis is linear.

export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Break extends Span {
  /** Both are shares of the axis. */
  readonly left: number;
  readonly width: number;
}

export interface TimeScale extends Span {
  readonly breaks: readonly Break[];
  /** The position of a time, from 0 to 1. */
  readonly at: (time: number) => number;
}

/** An idle stretch is compressed if it is at least this long, and this many times as long as all busy time. */
const breakMsMin = 1_000;
const breakFactor = 3;
const breakShare = 0.1;
const allBreaksShareMax = 0.4;

/** No break contains an end of a span in `all`, or any part of a span in `busy`. */
export function timeScale(all: readonly Span[], busy: readonly Span[]): TimeScale {
  const times = all.flatMap(({ from, to }) => [from, to]).toSorted((a, b) => a - b);
  const [from = 0] = times;
  const to = times.at(-1) ?? 0;
  const idle = gapsIn({ from, to }, [...busy, ...times.map((time) => ({ from: time, to: time }))]);
  const busyMs = to - from - lengthOf(idle);
  const long = idle.filter(
    (gap) => gap.to - gap.from >= Math.max(breakMsMin, breakFactor * busyMs),
  );
  const linearMs = to - from - lengthOf(long);
  const breaksShare = linearMs === 0 ? 1 : Math.min(allBreaksShareMax, long.length * breakShare);
  const width = breaksShare / long.length;
  const perMs = linearMs === 0 ? 0 : (1 - breaksShare) / linearMs;
  const breaks: Break[] = [];
  const after = (last: Break | undefined, time: number) =>
    last ? last.left + width + (time - last.to) * perMs : (time - from) * perMs;
  for (const gap of long) breaks.push({ ...gap, left: after(breaks.at(-1), gap.from), width });
  const at = (time: number) => {
    const last = breaks.findLast((one) => one.from <= time);
    if (!last || time >= last.to) return after(last, time);
    return last.left + (width * (time - last.from)) / (last.to - last.from);
  };
  return { from, to, breaks, at };
}

/** The parts of `whole` that no span covers, in order. A span without a length still splits a gap. */
export function gapsIn(whole: Span, spans: readonly Span[]): Span[] {
  const gaps: Span[] = [];
  let reached = whole.from;
  for (const { from, to } of spans.toSorted((a, b) => a.from - b.from)) {
    if (from >= whole.to) break;
    if (from > reached) gaps.push({ from: reached, to: from });
    reached = Math.max(reached, to);
  }
  return reached < whole.to ? [...gaps, { from: reached, to: whole.to }] : gaps;
}

/** Returns a function that finds the spans which touch a window. Neither end of a window may precede that of the last one. */
export function sweepOver<Item extends Span>(spans: readonly Item[]): (window: Span) => Item[] {
  const later = spans.toSorted((a, b) => b.from - a.from);
  let open: Item[] = [];
  return ({ from, to }) => {
    const begun = later.splice(later.findLastIndex((span) => span.from > to) + 1);
    return (open = [...open, ...begun.toReversed()].filter((span) => span.to >= from));
  };
}

export function lengthOf(spans: readonly Span[]): number {
  return spans.reduce((sum, { from, to }) => sum + to - from, 0);
}
