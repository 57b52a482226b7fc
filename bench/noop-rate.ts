/** One round of no-op tasks, in which every result is checked. */
import type { Skein } from "skein";
import { noop } from "./tasks.ts";

/** Returns tasks a second, from the first submit to the last result at the client. */
export async function noopRate(skein: Skein, count: number): Promise<number> {
  const inputs = Array.from({ length: count }, (_, i) => i);
  const began = performance.now();
  const job = await skein.map(noop, inputs);
  const results = await job.results();
  const rate = (count * 1000) / (performance.now() - began);
  if (results.length !== count) throw new Error(`${results.length} results of ${count} tasks`);
  const wrong = results.findIndex((result, i) => result !== i);
  if (wrong >= 0) throw new Error(`task ${wrong} returned ${results[wrong]}`);
  return rate;
}
