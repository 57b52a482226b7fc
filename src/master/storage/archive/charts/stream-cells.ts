// Cells replace the task stream's bars when there are too many. A cell covers one worker and a span of time.
// It holds the average number of running attempts and the worst end among them.

import type { ChartState } from "../../../../protocol/chart-states.ts";
import { pictureStates } from "../../../../protocol/chart-states.ts";
import { byName } from "./stream-lanes.ts";

/** The number of cells across the time window. */
const cellsWide = 400;
/** The limit on cells for all workers together. */
const cellsMax = 40_000;

/** States from best to worst. A running attempt outranks a successful one. */
const byRank: readonly ChartState[] = [
  "succeeded",
  "given_back",
  "running",
  "cancelled",
  "lost",
  "failed",
];
const numberOfRank = Uint8Array.from(byRank, (state) => pictureStates.indexOf(state));
const rankOf = Uint8Array.from(pictureStates, (state) => Math.max(0, byRank.indexOf(state)));
const running = byRank.indexOf("running");

interface Row {
  /** The total run time in each cell, in ms. It exceeds the cell's width if attempts overlap. */
  readonly busy: Float64Array;
  readonly rank: Uint8Array;
}

export class Cells {
  readonly #from: number;
  readonly #to: number;
  readonly #ms: number;
  readonly #rows = new Map<string, Row>();

  constructor({ from, to }: { readonly from: number; readonly to: number }) {
    this.#from = from;
    this.#to = to;
    this.#ms = Math.max(1, (to - from) / cellsWide);
  }

  /** `state` is an index into `pictureStates`. */
  add(worker: string, start: number, end: number, state: number): void {
    const { busy, rank } = this.#rowOf(worker);
    const ms = this.#ms;
    const begin = Math.max(start, this.#from) - this.#from;
    const over = Math.min(end, this.#to) - this.#from;
    const last = Math.min(cellsWide - 1, Math.floor(over / ms));
    const own = rankOf[state] ?? 0;
    for (let cell = Math.floor(begin / ms); cell <= last; cell++) {
      const part = Math.min(over, (cell + 1) * ms) - Math.max(begin, cell * ms);
      busy[cell] = (busy[cell] ?? 0) + Math.max(0, part);
      // An ended attempt marks only its last cell. A running attempt marks all of its cells.
      if ((cell === last || own === running) && own > (rank[cell] ?? 0)) rank[cell] = own;
    }
  }

  #rowOf(worker: string): Row {
    const known = this.#rows.get(worker);
    if (known) return known;
    const row = { busy: new Float64Array(cellsWide), rank: new Uint8Array(cellsWide) };
    this.#rows.set(worker, row);
    return row;
  }

  /** Returns one lane for each worker, sorted by name, and leaves out empty cells. */
  done() {
    // With many workers, merge neighboring cells to bound the chart's size.
    const per = Math.ceil((this.#rows.size * cellsWide) / cellsMax);
    const most = this.#rows.size * Math.ceil(cellsWide / per);
    const [lane, cell] = [new Uint32Array(most), new Uint32Array(most)];
    const [load, state] = [new Float64Array(most), new Uint8Array(most)];
    const ms = this.#ms * per;
    const workers = [...this.#rows.keys()].toSorted(byName);
    let count = 0;
    for (const [at, worker] of workers.entries()) {
      const { busy, rank } = this.#rowOf(worker);
      for (let from = 0; from < cellsWide; from += per) {
        let sum = 0;
        let worst = 0;
        for (let i = from; i < Math.min(cellsWide, from + per); i++) {
          sum += busy[i] ?? 0;
          worst = Math.max(worst, rank[i] ?? 0);
        }
        if (sum === 0 && worst === 0) continue;
        lane[count] = at;
        cell[count] = from / per;
        load[count] = sum / ms;
        state[count++] = numberOfRank[worst] ?? 0;
      }
    }
    const cells = {
      ms,
      lane: lane.subarray(0, count),
      cell: cell.subarray(0, count),
      running: load.subarray(0, count),
      state: state.subarray(0, count),
    };
    return { lanes: workers.map((worker) => ({ worker, slot: 0 })), cells };
  }
}
