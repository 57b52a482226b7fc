import { describe, expect, test } from "vitest";
import { EndColumns } from "./ends.ts";
import { inLanes } from "./stream-lanes.ts";

/** One worker's recorded end times and run times, in ms. */
type Recorded = readonly (readonly [end: number, took: number])[];

function laid(recorded: Recorded, slots?: number) {
  const runs = new EndColumns();
  for (const [task, [end, took]] of recorded.entries()) {
    runs.add("w1", task, 1, end - took, end, 0, true);
  }
  const known = new Map(slots === undefined ? [] : [["w1", slots]]);
  const { lanes, order, lane } = inLanes(runs, known);
  const bars = Array.from(order, (row, i) => {
    const start = runs.start[row] ?? 0;
    const end = runs.end[row] ?? 0;
    const [recordedEnd, took] = recorded[row] ?? [0, 0];
    return { lane: lane[i] ?? 0, start, end, took, late: recordedEnd - end };
  });
  return { lanes: lanes.length, bars };
}

/**
 * Recorded from a worker with four slots on a busy machine. Its tasks slept 10 to 30 ms each. Their ends were
 * reported together, so they appear to be simultaneous.
 */
const measured: Recorded = [
  [857, [22, 21, 17, 16, 14, 12]],
  [916, [15]],
  [1_004, [35, 24, 20, 16, 15, 12]],
  [1_040, [28, 27, 26, 23, 20, 14, 10]],
  [1_087, [25, 23, 20, 18, 16, 13]],
  [1_144, [30, 22, 17, 12]],
  [1_332, [29, 29, 26, 26, 24, 21, 20, 19, 17, 16]],
  [1_445, [29, 27, 24, 24, 19, 18, 15, 12, 11]],
].flatMap(([end, took]) => (took as number[]).map((ms) => [end as number, ms] as const));

describe("bars of a worker whose ends were recorded late", () => {
  test("stand in as many lanes as it has slots, and do not overlap", () => {
    const { lanes, bars } = laid(measured, 4);
    expect(lanes).toBe(4);
    for (const [i, bar] of bars.entries()) {
      const next = bars[i + 1];
      if (next?.lane === bar.lane) expect(bar.end).toBeLessThanOrEqual(next.start);
    }
  });

  test("keep their length, and are moved back by little and never forward", () => {
    const { bars } = laid(measured, 4);
    for (const { start, end, took, late } of bars) {
      expect(end - start).toBeCloseTo(took);
      expect(late).toBeGreaterThanOrEqual(0);
      expect(late).toBeLessThan(100);
    }
  });

  test("lie side by side as recorded where nobody knows how many slots it had", () => {
    const { lanes, bars } = laid(measured);
    expect(lanes).toBe(10);
    expect(Math.max(...bars.map(({ late }) => late))).toBeLessThanOrEqual(5);
  });
});

test("bars that did run at once have a lane each, as long as a worker has slots for them", () => {
  const staggered = [0, 1, 2, 3, 4, 5].map((i) => [10_000 + i * 5_000, 10_000] as const);
  const { lanes, bars } = laid(staggered, 4);
  expect(lanes).toBe(2);
  expect(bars.every(({ late }) => late === 0)).toBe(true);
});

test("what cannot have run on its slots is shown all the same, in lanes beyond them", () => {
  // These attempts were lost with their worker, so only their assignment times are known.
  const lost = [9_000, 9_000, 9_000].map((took) => [10_000, took] as const);
  const { lanes, bars } = laid(lost, 1);
  expect(lanes).toBe(3);
  expect(bars.every(({ late }) => late === 0)).toBe(true);
});
