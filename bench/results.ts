/** The stored results, and the rule for publishing them: all figures are of one version, from one machine. */
import { existsSync, readFileSync } from "node:fs";
import type { Row } from "./lib/rows.ts";

export interface Conditions {
  readonly version: string;
  readonly machine: string;
  /** The other systems of a part, with their versions. */
  readonly peers: readonly string[];
}

export interface Result {
  readonly conditions: Conditions;
  readonly date: string;
  readonly rows: readonly Row[];
}

/** By the name of the part. */
export type Results = Readonly<Record<string, Result>>;

export function readResults(file = new URL("./results.json", import.meta.url)): Results {
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
}

/** Leaves out the parts that are of another version or machine than the newest. */
export function publishable(results: Results): Results {
  const [newest] = Object.values(results).toSorted((a, b) => b.date.localeCompare(a.date));
  const matching = Object.entries(results).filter(
    ([, { conditions }]) =>
      conditions.version === newest?.conditions.version &&
      conditions.machine === newest.conditions.machine,
  );
  return Object.fromEntries(matching);
}
