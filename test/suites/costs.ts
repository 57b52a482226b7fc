// The table of what each test file costs. It bounds the gate without a stopwatch, and balances the sweep's shards.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./projects.ts";

/**
 * The most core seconds that the files may cost together, on the reference machine. On its two cores, the caps leave
 * a tenth to a quarter of the 5 minutes and the 25 minutes in reserve. To make room, move a file to the sweep.
 */
export const caps = { npmTest: 325, gate: 1_450 };

export const costsPath: string = join(root, "test/suites/costs.txt");

export interface Cost {
  /** The CPU time of the test and of the descendants that it waited for. */
  readonly cpuSeconds: number;
  /** The rest of the elapsed time, in which the test waited for timers, servers or orphaned processes. */
  readonly waitSeconds: number;
}

/** A new unit test counts as an average one until the table is refreshed. */
const unmeasured: Cost = { cpuSeconds: 0.5, waitSeconds: 0 };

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

/** Waiting counts too, because a file has a core to itself while it runs. */
export function coreSeconds(costs: Costs, files: readonly string[]): number {
  return files
    .map((file) => costs.get(file) ?? unmeasured)
    .reduce((sum, { cpuSeconds, waitSeconds }) => sum + cpuSeconds + waitSeconds, 0);
}
