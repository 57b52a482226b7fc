/** Reads a step and a count from each line of its input, runs the step on the cluster, and prints a figure. */
import { createInterface } from "node:readline";
import { connect, type JobHandle } from "skein";
import { noopRate } from "./noop-rate.ts";
import { floats, lengthOf, nap, noop } from "./tasks.ts";

await using skein = await connect();
const naps = [3_000, 3_001];
let napping: JobHandle<number> | undefined;

/** Returns jobs a second. Each job has one task. */
async function smallJobs(count: number, callers: number): Promise<number> {
  let next = 0;
  const began = performance.now();
  const caller = async () => {
    for (let n = next++; n < count; n = next++) {
      if ((await skein.run(noop, n)) !== n) throw new Error(`the result of ${n} is wrong`);
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return (count * 1_000) / (performance.now() - began);
}

const steps = {
  map: (count: number) => noopRate(skein, count),
  oneByOne: (count: number) => smallJobs(count, 1),
  manyCallers: (count: number) => smallJobs(count, 64),
  async largeInputs(count: number) {
    const inputs = Array.from({ length: count }, (_, n) => "x".repeat(10_000 + (n % 7)));
    const began = performance.now();
    const results = await (await skein.map(lengthOf, inputs)).results();
    if (inputs.some(({ length }, n) => results[n] !== length)) throw new Error("a result is wrong");
    return (count * 1_000) / (performance.now() - began);
  },
  /** Returns milliseconds. */
  async floats(length: number) {
    const [began, first] = [performance.now(), Math.random()];
    const numbers = await skein.run(floats, { length, first });
    if (numbers[length / 2] !== Math.fround(first + 0.5)) throw new Error("a number is wrong");
    return performance.now() - began;
  },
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

for await (const line of createInterface(process.stdin)) {
  const [step, count] = line.split(" ");
  // The cast is safe: desk.ts sends only the names of steps.
  console.log(await steps[step as Step](Number(count)));
}
