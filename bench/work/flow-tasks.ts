/** The parents and children of the flow rows. */
import { defineTask, type Skein } from "skein";
import { percentile } from "../statistics.ts";

export const noop = defineTask({ name: "noop", run: (n: number) => n });

export const sum = defineTask({ name: "sum", run: total });

export const childrenEach = 10;

/** The inputs of one parent's children. */
export function childInputs(parent: number): number[] {
  return Array.from({ length: childrenEach }, (_, i) => parent * childrenEach + i);
}

export function total(numbers: number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}

export const mapsChildren = defineTask({
  name: "maps-children",
  run: async (n: number, { skein }) =>
    total(await (await skein.map(noop, childInputs(n))).results()),
});

export const runsChildren = defineTask({
  name: "runs-children",
  run: async (n: number, { skein }) =>
    total(await Promise.all(childInputs(n).map((input) => skein.run(noop, input)))),
});

/** Returns the p50 of `run` in milliseconds. A program and a parent both call this. */
export async function timeRuns(skein: Skein, count: number): Promise<number> {
  const ms: number[] = [];
  for (let n = 0; n < count; n++) {
    const began = performance.now();
    if ((await skein.run(noop, n)) !== n) throw new Error(`the result of ${n} is wrong`);
    ms.push(performance.now() - began);
  }
  return percentile(ms, 0.5);
}

export const timesRuns = defineTask({
  name: "times-runs",
  run: (count: number, { skein }) => timeRuns(skein, count),
});
