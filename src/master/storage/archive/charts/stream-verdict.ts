// Summarizes the task stream in words: how idle the slots were, and which workers had stragglers.

import type { NumberColumn } from "../../../../lib/json-bytes.ts";
import { listed, plural, duration } from "../../../../text/format.ts";
import { pictureStates, type ChartState } from "../../../../protocol/chart-states.ts";

/** A straggler takes more than this multiple of the median run time. */
const stragglerFactor = 4;
/** A straggler also takes longer than this. */
const stragglerMs = 1_000;
const namesMax = 3;

interface Bars {
  readonly lane: NumberColumn;
  /** In ms from the beginning of the window. */
  readonly start: NumberColumn;
  readonly end: NumberColumn;
  readonly state: NumberColumn;
  /** 0 if the attempt took its result from the cache, or only waited for a build that failed. */
  readonly ran: NumberColumn;
}

const numberOf = (state: ChartState): number => pictureStates.indexOf(state);
const [failed, lost, givenBack] = [numberOf("failed"), numberOf("lost"), numberOf("given_back")];

/** `ms` is the length of the time window. */
export function verdictOfBars(
  bars: Bars,
  lanes: readonly { readonly worker: string }[],
  ms: number,
): string {
  const { start, end, state } = bars;
  if (state.length === 0) return "Nothing ran in this period.";
  let spent = 0;
  let wasted = 0;
  for (let i = 0; i < state.length; i++) {
    const one = state[i];
    if (one === givenBack) continue;
    const within = Math.max(0, Math.min(end[i] ?? 0, ms) - Math.max(start[i] ?? 0, 0));
    spent += within;
    if (one === failed || one === lost) wasted += within;
  }
  const idle = 1 - spent / (lanes.length * ms);
  const parts = [`${percent(idle)} idle${stragglersIn(bars, lanes)}.`];
  if (wasted > 0) {
    parts.push(
      `${percent(wasted / spent)} of the run time was spent on attempts that failed or were lost.`,
    );
  }
  return parts.join(" ");
}

function stragglersIn(
  { lane, start, end, state, ran }: Bars,
  lanes: readonly { readonly worker: string }[],
): string {
  const times = new Float64Array(state.length);
  let count = 0;
  for (let i = 0; i < state.length; i++) {
    if (ran[i] && state[i] !== givenBack) times[count++] = (end[i] ?? 0) - (start[i] ?? 0);
  }
  const median = times.subarray(0, count).sort()[Math.floor(count / 2)] ?? 0;
  const least = Math.max(stragglerMs, median * stragglerFactor);
  const workers = new Set<string>();
  let slow = 0;
  for (let i = 0; i < state.length; i++) {
    if ((end[i] ?? 0) - (start[i] ?? 0) <= least || !ran[i] || state[i] === givenBack) continue;
    slow++;
    workers.add(lanes[lane[i] ?? 0]?.worker ?? "");
  }
  if (slow === 0 || slow * 10 > count) return "";
  const what = plural(slow, "straggler");
  const long = `over ${stragglerFactor} × the median of ${spoken(median)}`;
  return `: ${what} on ${listed([...workers], namesMax)}, ${long}`;
}

function spoken(ms: number): string {
  if (ms < 1) return "under 1 ms";
  if (ms > 120_000) return duration(ms);
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`;
}

/** Cells record only load, so idle time is measured against each worker's own peak. */
export function verdictOfCells(
  { ms, lane, running }: { ms: number; lane: NumberColumn; running: NumberColumn },
  span: number,
): string {
  const most: number[] = [];
  let did = 0;
  for (let i = 0; i < lane.length; i++) {
    const one = lane[i] ?? 0;
    const busy = running[i] ?? 0;
    most[one] = Math.max(most[one] ?? 0, busy);
    did += busy;
  }
  const could = most.reduce((sum, one) => sum + Math.max(1, Math.ceil(one - 0.05)), 0);
  return could === 0
    ? "Nothing ran in this period."
    : `${percent(1 - (did * ms) / (could * span))} idle, relative to each worker's peak.`;
}

function percent(share: number): string {
  return `${Math.max(0, Math.min(100, Math.round(share * 100)))} %`;
}
