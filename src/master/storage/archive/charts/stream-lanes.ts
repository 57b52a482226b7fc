// Arranges the task stream's bars in lanes, one for each slot of a worker. Slots are not recorded, and an end
// carries the time of its batch. Short tasks that ran in sequence therefore appear to overlap.
//
// - A worker gets no more lanes than it has slots for this job, if that number is known and `lateMs` allows
//   it.
// - Bars in a lane do not overlap. A bar is moved earlier until it ends where the next one begins. That is
//   closer to the truth, because ends are only ever recorded late. The bar keeps its measured length.

import type { EndColumns } from "./ends.ts";

export interface StreamLanes {
  /** Workers are in natural order of their names, and a worker's slots in order of first use. */
  readonly lanes: { readonly worker: string; readonly slot: number }[];
  /** Row numbers of the columns, sorted by lane and then by time. */
  readonly order: Uint32Array;
  /** The lane of each element of `order`. */
  readonly lane: Uint32Array;
}

/** An overlap this small does not open a new lane, even if the worker has a free slot. */
const toleranceMs = 5;
/** The longest expected delay in recording an end on a busy cluster. */
const lateMs = 1_000;
/** The limit on lanes for one worker. Further bars overlap. */
const lanesMax = 256;

/** Shifts the times in `runs` in place. `slots` is how many attempts of this job each worker runs at once. */
export function inLanes(runs: EndColumns, slots: ReadonlyMap<string, number>): StreamLanes {
  const lanes: { worker: string; slot: number }[] = [];
  const order = new Uint32Array(runs.count);
  const lane = new Uint32Array(runs.count);
  let at = 0;
  for (const { worker, rows } of byWorker(runs)) {
    const own = assignLanes(runs, rows, slots.get(worker) ?? lanesMax);
    for (const [slot, bars] of own.entries()) {
      for (const row of bars) {
        lane[at] = lanes.length;
        order[at++] = row;
      }
      lanes.push({ worker, slot });
    }
  }
  return { lanes, order, lane };
}

const collator = new Intl.Collator("en", { numeric: true });
export const byName = (a: string, b: string): number => collator.compare(a, b);

/** Each worker's rows, sorted by end time. Rows of one batch stay in the order reported. */
function byWorker({ count, workers, worker, end }: EndColumns) {
  const all = workers.map((name) => ({ worker: name, rows: [] as number[] }));
  for (let row = 0; row < count; row++) all[worker[row] ?? 0]?.rows.push(row);
  for (const { rows } of all) rows.sort((a, b) => (end[a] ?? 0) - (end[b] ?? 0));
  return all.sort((a, b) => byName(a.worker, b.worker));
}

/** Assigns one worker's bars to lanes, working backward from the last bar. */
function assignLanes(
  { start, end }: EndColumns,
  rows: readonly number[],
  slots: number,
): number[][] {
  /** The start of the earliest bar placed in each lane so far. */
  const begins: number[] = [];
  const lanes: number[][] = [];
  for (const row of rows.toReversed()) {
    const ended = end[row] ?? 0;
    let best = latest(begins, ended);
    let late = ended - (begins[best] ?? -Infinity);
    if (late > (begins.length < slots ? toleranceMs : lateMs) && begins.length < lanesMax) {
      best = begins.length;
      late = 0;
      lanes.push([]);
    }
    if (late > 0 && late <= lateMs) {
      end[row] = ended - late;
      start[row] = (start[row] ?? 0) - late;
    }
    begins[best] = Math.min(begins[best] ?? Infinity, start[row] ?? 0);
    lanes[best]?.push(row);
  }
  return lanes
    .map((bars) => bars.reverse())
    .sort((a, b) => (start[a[0] ?? 0] ?? 0) - (start[b[0] ?? 0] ?? 0));
}

/** Picks the lane with the smallest gap after `ended`, or otherwise the one with the smallest overlap. */
function latest(begins: readonly number[], ended: number): number {
  let best = 0;
  for (let lane = 1; lane < begins.length; lane++) {
    const [begin = 0, than = 0] = [begins[lane], begins[best]];
    const isFree = begin >= ended;
    if (than >= ended ? isFree && begin < than : isFree || begin > than) best = lane;
  }
  return best;
}
