/** Reads the name of a step from each line of its input, runs it on the cluster, and prints a figure. */
import { createInterface } from "node:readline";
import { connect, type JobHandle } from "skein";
import { noopRate } from "../noop-rate.ts";
import { nap, noop } from "../tasks.ts";

await using skein = await connect();
const naps = [3_000, 3_001];
let napping: JobHandle<number> | undefined;

const steps = {
  rate: () => noopRate(skein, 200_000),
  runOne: () => skein.run(noop, 1),
  async startNaps() {
    napping = await skein.map(nap, naps);
    return naps.length;
  },
  /** Returns the number of attempts beyond one for each task. */
  async endNaps() {
    const results = await napping?.results();
    if (!napping || String(results) !== String(naps)) throw new Error("a result is lost or wrong");
    return (await napping.view()).attempts - naps.length;
  },
};
export type Step = keyof typeof steps;

// The cast is safe: desk.ts sends only the names of steps.
for await (const line of createInterface(process.stdin)) console.log(await steps[line as Step]());
