/** A parent that times its children. */
import { defineTask, type Skein } from "skein";
import { percentile } from "../statistics.ts";

export const noop = defineTask({ name: "noop", run: (n: number) => n });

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
