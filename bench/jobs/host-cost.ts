/** Measures what a worker costs the process that loads it. */
import type { Program } from "../program.ts";
import { mibOf } from "../usage.ts";

export interface HostCost {
  /** From before the import of the library until the worker can get jobs. */
  readonly startMs: number;
  /** The growth of the resident memory since before that import. */
  addedMib(): number;
}

export async function costOf(
  host: Program<{ ready(): void }>,
  start: () => Promise<unknown>,
): Promise<HostCost> {
  await host.call("ready");
  const [before, began] = [mibOf(host.pid, "Rss"), performance.now()];
  await start();
  return { startMs: performance.now() - began, addedMib: () => mibOf(host.pid, "Rss") - before };
}
