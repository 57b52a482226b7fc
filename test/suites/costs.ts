// The table of what each test file that starts processes costs. It bounds the gate without a stopwatch, and balances
// the sweep's shards.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./projects.ts";

/**
 * The most core seconds that the gate's tests may cost, on the reference machine. On its two cores, this leaves a tenth
 * to a quarter of the 25 minutes in reserve. To make room, move a file to the sweep.
 */
export const gateCap = 1_450;

/** The part of the cap that is set aside for the tests without a process. `npm run costs` reports what they use. */
export const inProcessSeconds = 615;

export const costsPath: string = join(root, "test/suites/costs.txt");

export interface Cost {
  /** The CPU time of the test and of the descendants that it waited for. */
  readonly cpuSeconds: number;
  /** The rest of the elapsed time, in which the test waited for timers, servers or orphaned processes. */
  readonly waitSeconds: number;
}

export type Costs = ReadonlyMap<string, Cost>;

/** Reads the table, or a log in the same format. A later row overrides an earlier one. */
export function readCosts(path: string = costsPath): Costs {
  const rows = readFileSync(path, "utf8").matchAll(/^ *([\d.]+) +([\d.]+) +(\S+)$/gm);
  return new Map(
    [...rows].map(([, cpu, wait, file = ""]) => [
      file,
      { cpuSeconds: Number(cpu), waitSeconds: Number(wait) },
    ]),
  );
}

export function formatCost(file: string, { cpuSeconds, waitSeconds }: Cost): string {
  return `${cpuSeconds.toFixed(1).padStart(6)} ${waitSeconds.toFixed(1).padStart(6)}  ${file}\n`;
}

export function coreSeconds(costs: Costs, files: readonly string[]): number {
  return files.reduce((sum, file) => sum + secondsOf(costs, file), 0);
}

/** These files of seeds take several times as long as the others, so they start first and never share a shard. */
const longSeeds =
  /^test\/(simulator\/(gate-seeds|mutants-\d+)|combinations\/more-seeds)\.test\.ts$/;

/** A file without a row gets a rough weight, which only orders it and assigns it to a shard. */
function secondsOf(costs: Costs, file: string): number {
  const cost = costs.get(file);
  // Waiting counts too, because a file has a core to itself while it runs.
  if (cost) return cost.cpuSeconds + cost.waitSeconds;
  return longSeeds.test(file) ? 270 : 25;
}
