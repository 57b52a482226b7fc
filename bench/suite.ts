/** Runs named measurements and prints their rows. */
import { parseArgs } from "node:util";
import { describeMachine } from "./machine.ts";
import { formatRows, type Row } from "./rows.ts";

type Measures = Readonly<Record<string, () => Promise<Row | readonly Row[]>>>;

const flag = { type: "boolean", default: false } as const;
export const suiteOptions = {
  quick: flag,
  "no-peers": flag,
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
  await runMeasures(suite, all, wanted);
}

/** A measurement that cannot run here says why, and gives no rows. */
export async function runMeasures(
  suite: string,
  all: Measures,
  wanted: readonly string[],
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
