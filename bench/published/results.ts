/** Lists the published tables, and holds the rule for their results: complete, of one version, from one machine. */
import { existsSync, readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { Measured } from "../rows.ts";

/** Each table has the lines of its parts, and a figure in every column but the `sparse` ones. `last` is the last release. */
export const tables = {
  day: { parts: ["rest", "day-10", "day-100"], columns: ["hosted", "--app", "BullMQ"] },
  "postgres-day": { parts: ["postgres-day"], columns: ["hosted", "BullMQ", "pg-boss", "DBOS"] },
  rates: { parts: ["rates"], columns: ["hosted", "BullMQ"] },
  "postgres-rates": {
    parts: ["postgres-rates"],
    columns: ["hosted", "Skein in SQL", "graphile-worker", "pg-boss"],
  },
  idle: { parts: ["idle"], columns: ["Skein"] },
  workflows: { parts: ["workflows"], columns: ["hosted", "--app", "DBOS"] },
  commands: {
    parts: ["commands"],
    columns: ["Skein"],
    sparse: ["GNU parallel", "xargs", "a spawn loop"],
  },
  functions: { parts: ["functions"], columns: ["Skein", "Dask"] },
  map: { parts: ["map"], columns: ["Skein", "last"] },
  failover: { parts: ["failover"], columns: ["hosted", "last"] },
  waiting: { parts: ["waiting"], columns: ["1,000,000 delayed", "100,000 suspended"] },
  restore: { parts: ["restore"], columns: ["steady load", "after a burst"] },
} as const;

export type PartName = (typeof tables)[keyof typeof tables]["parts"][number];
export const partNames: readonly PartName[] = Object.values(tables).flatMap(({ parts }) => parts);

/** This part needs no server or package, so it can be measured alone. Its table states its own conditions. */
export const separatePart = "commands" satisfies PartName;

export interface Conditions {
  readonly version: string;
  readonly machine: string;
  readonly lastRelease: string;
  /** The other systems, with their versions. */
  readonly peers: string;
}

export interface Part {
  readonly conditions: Conditions;
  readonly date: string;
  readonly lines: readonly Measured[];
}

export type Results = Partial<Record<PartName, Part>>;

export const resultsFile = new URL("../results.json", import.meta.url);

export function readResults(file = resultsFile): Results {
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
}

/** Returns the parts that lack a figure, or were measured under other conditions. */
export function pendingParts(
  results: Results,
  conditionsOf: (name: PartName) => Conditions | undefined,
): PartName[] {
  return Object.values(tables).flatMap(({ parts, columns }) =>
    parts.filter((name) => {
      const part = results[name];
      if (!part?.lines.length || !isDeepStrictEqual(part.conditions, conditionsOf(name)))
        return true;
      const cells = part.lines.flatMap(({ samples }) => columns.map((one) => samples[one] ?? []));
      return cells.some((rounds) => rounds.length === 0 || !rounds.every(Number.isFinite));
    }),
  );
}

/** Returns the conditions of all parts but the separate one. Throws unless the results may be published. */
export function commonConditions(results: Results): Conditions {
  const [newest] = commonParts(results).toSorted((a, b) => b.date.localeCompare(a.date));
  const conditionsOf = (name: PartName) =>
    (name === separatePart ? results[name] : newest)?.conditions;
  const pending = pendingParts(results, conditionsOf);
  if (newest && pending.length === 0) return newest.conditions;
  throw new Error(
    `These results are incomplete, or are of another version or machine than the newest: ${pending.join(", ")}. ` +
      "To measure them, run: npm run bench -- published",
  );
}

export function commonParts(results: Results): Part[] {
  return partNames.flatMap((name) => (name === separatePart ? [] : (results[name] ?? [])));
}
