/**
 * Runs named measurements and prints their rows. A whole run also writes bench/results, after each
 * measurement. With `--only NAMES --save`, a run replaces only the rows of those measurements.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { writeSection } from "./document.ts";
import { describeMachine, skeinVersion } from "./machine.ts";
import { formatRows, rowsAsMarkdown, type Row } from "./rows.ts";

type Measures = Readonly<Record<string, () => Promise<Row | readonly Row[]>>>;

const flag = { type: "boolean", default: false } as const;
export const suiteOptions = {
  quick: flag,
  "no-peers": flag,
  save: flag,
  only: { type: "string" },
} as const;

export async function runSuite(
  suite: string,
  args: readonly string[],
  measuresOf: (quick: boolean, withPeers: boolean) => Measures,
): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: suiteOptions });
  const all = measuresOf(values.quick, !values["no-peers"]);
  const wanted = values.only?.split(",") ?? Object.keys(all);
  await runMeasures(suite, all, wanted, args.length === 0 || (values.save && !values.quick));
}

/** A measurement that cannot run here says why, and gives no rows. */
export async function runMeasures(
  suite: string,
  all: Measures,
  wanted: readonly string[],
  isSaved: boolean,
): Promise<void> {
  checkOnly(wanted, Object.keys(all));
  const rows: Row[] = [];
  for (const [name, measure] of Object.entries(all)) {
    if (!wanted.includes(name)) continue;
    console.error(`${suite}: ${name} …`);
    const began = performance.now();
    const measured = [await measure()].flat();
    const seconds = Math.round((performance.now() - began) / 1_000);
    console.error(`${formatRows(measured)}\n${suite}: ${name} took ${seconds} s`);
    rows.push(...measured);
    if (isSaved && measured.length > 0) save(suite, Object.keys(all), name, measured);
  }
  console.log(
    `\n${formatRows(rows)}\n\nMachine: ${describeMachine()}. Compare timings only within one run.`,
  );
}

/** Parses the value of a numeric option. */
export function positive(option: string, given: string | number): number {
  const value = Number(given);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(`--${option} expects a number above 0, not "${given}".`);
}

export function checkOnly(wanted: readonly string[], names: readonly string[]): void {
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new Error(`--only expects ${names.join(", ")}, not "${unknown}".`);
}

/** The file of a suite in bench/results, which has each measurement under its name. */
export type Saved = Record<
  string,
  { date: string; version: string; machine: string; rows: readonly Row[] }
>;

function save(suite: string, names: readonly string[], name: string, rows: readonly Row[]): void {
  const file = new URL(`./results/${suite}.json`, import.meta.url);
  const saved = existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Saved) : {};
  saved[name] = {
    date: new Date().toISOString(),
    version: skeinVersion(),
    machine: describeMachine(),
    rows,
  };
  writeFileSync(file, `${JSON.stringify(saved, null, 2)}\n`);
  const parts = names.flatMap((one) => saved[one] ?? []);
  const when = parts.map(
    ({ date, version, machine }) =>
      `Measured on ${date.slice(0, 10)} with version ${version}. Machine: ${machine}.`,
  );
  const table = rowsAsMarkdown(parts.flatMap((part) => part.rows));
  writeSection(suite, `${[...new Set(when)].join(" ")}\n\n${table}`);
}
