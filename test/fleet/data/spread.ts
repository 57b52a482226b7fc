/** Sends one file from worker 0 to other workers. Each worker has its number in the label `n`. */
import type { Skein, StoredFile } from "skein";
import { make, receive } from "./spread-tasks.ts";

export const on = (n: number) => ({ needs: { labels: { required: { n: String(n) } } } });

export const numbersTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

/** Starts the readers' slots and loads the bundle, so that neither is measured later. */
export async function warmUp(skein: Skein, readers: readonly number[]): Promise<void> {
  await secondsToRead(skein, await skein.run(make, 1, on(0)), readers);
}

/** Returns the time from the first submit until the last reader's outcome is back. */
export async function secondsToRead(
  skein: Skein,
  file: StoredFile,
  readers: readonly number[],
  from = 0,
): Promise<number> {
  const began = performance.now();
  const tasks = await Promise.all(readers.map((n) => skein.submit(receive, { file, from }, on(n))));
  for (const task of tasks) await task.result();
  return (performance.now() - began) / 1_000;
}
