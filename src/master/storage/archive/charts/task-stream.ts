// A job's task stream, modeled on Dask's: one row for each slot and one bar for each attempt. The archive's
// thread also serializes the response, because 50,000 bars take more than a megabyte. The main thread only
// forwards the bytes.

import { jsonBytes, type InColumns } from "../../../../lib/json-bytes.ts";
import { isFailedBuild } from "../../../../protocol/model.ts";
import { pictureStates } from "../../../../protocol/chart-states.ts";
import type { StreamView } from "../../../../protocol/chart-views.ts";
import type { StreamQuery } from "../archive.ts";
import { attemptStateOf } from "../ended-attempts.ts";
import type { ChartBuilder, TakeEnd } from "./ends.ts";
import { EndColumns } from "./ends.ts";
import { Cells } from "./stream-cells.ts";
import { inLanes } from "./stream-lanes.ts";
import { verdictOfBars, verdictOfCells } from "./stream-verdict.ts";

/** Replaces the end reason code for a running attempt. */
const stillRuns = 0xff;
/** Maps an end reason code to an index into `pictureStates`. */
const stateOf = Uint8Array.from({ length: 256 }, (_, code) =>
  pictureStates.indexOf(code === stillRuns ? "running" : attemptStateOf(code)),
);

/** A `StreamView` as JSON. */
export function taskStreamChart(query: StreamQuery): ChartBuilder<Uint8Array> {
  const { from, to, barsMax, live, now } = query;
  const runs = new EndColumns();
  let cells: Cells | undefined;
  let total = 0;
  const take: TakeEnd = (worker, task, attempt, start, end, code, isOutcome) => {
    if (start === 0 || end < from || start > to || worker === "") return;
    total++;
    if (total === barsMax + 1) cells = cellsOf(runs, query);
    if (cells) cells.add(worker, start, end, stateOf[code] ?? 0);
    else runs.add(worker, task, attempt, start, end, code, isOutcome);
  };
  const done = (): InColumns<StreamView> => {
    for (const { worker, task, attempt, start } of live) {
      take(worker, task, attempt, start, now, stillRuns, false);
    }
    if (!cells) return { from, to, total, ...barsOf(runs, query) };
    const parts = cells.done();
    const verdict = verdictOfCells(parts.cells, to - from);
    return { from, to, total, bars: null, ...parts, verdict };
  };
  return { take, done: () => jsonBytes(done()) };
}

function cellsOf(runs: EndColumns, query: StreamQuery): Cells {
  const cells = new Cells(query);
  runs.each((worker, _task, _attempt, start, end, code) =>
    cells.add(worker, start, end, stateOf[code] ?? 0),
  );
  return cells;
}

/** A plain loop takes a fifth of the time of the typed arrays' `map` and `from`. */
function barsOf(runs: EndColumns, { from, to, slots }: StreamQuery) {
  const { lanes, order, lane } = inLanes(runs, slots);
  const { count } = runs;
  const [task, attempt] = [new Uint32Array(count), new Uint32Array(count)];
  const [start, end] = [new Float64Array(count), new Float64Array(count)];
  const [state, ran] = [new Uint8Array(count), new Uint8Array(count)];
  for (let i = 0; i < count; i++) {
    const row = order[i] ?? 0;
    task[i] = runs.task[row] ?? 0;
    attempt[i] = runs.attempt[row] ?? 0;
    start[i] = toTenth((runs.start[row] ?? 0) - from);
    end[i] = toTenth((runs.end[row] ?? 0) - from);
    const code = runs.code[row] ?? 0;
    state[i] = stateOf[code] ?? 0;
    ran[i] = runs.start[row] === runs.end[row] || isFailedBuild(code) ? 0 : 1;
  }
  const bars = { lane, task, attempt, start, end, state };
  return { lanes, bars, cells: null, verdict: verdictOfBars({ ...bars, ran }, lanes, to - from) };
}

function toTenth(ms: number): number {
  return Math.round(ms * 10) / 10;
}
