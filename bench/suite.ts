/** Runs named measurements and prints their rows. A whole run also writes bench/results and the manual. */
import { writeFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { writeSection } from "./document.ts";
import { describeMachine } from "./machine.ts";
import { formatRows, rowsAsMarkdown, type Row } from "./rows.ts";

type Measures = Readonly<Record<string, () => Promise<Row | readonly Row[]>>>;

const document = new URL("../docs/performance.md", import.meta.url);
const flag = { type: "boolean", default: false } as const;
const options = { quick: flag, "no-peers": flag, only: { type: "string" } } as const;

export async function runSuite(
  suite: string,
  args: readonly string[],
  measuresOf: (quick: boolean, withPeers: boolean) => Measures,
): Promise<void> {
  const { values } = parseArgs({ args: [...args], options });
  const all = measuresOf(values.quick, !values["no-peers"]);
  const wanted = values.only?.split(",") ?? Object.keys(all);
  const unknown = wanted.find((name) => !Object.hasOwn(all, name));
  if (unknown !== undefined) {
    throw new Error(`--only takes ${Object.keys(all).join(", ")}, not "${unknown}".`);
  }
  const rows: Row[] = [];
  for (const [name, measure] of Object.entries(all)) {
    if (!wanted.includes(name)) continue;
    console.error(`${suite}: ${name} …`);
    const measured = [await measure()].flat();
    console.error(formatRows(measured));
    rows.push(...measured);
  }
  const [date, machine] = [new Date().toISOString(), describeMachine()];
  console.log(`\n${formatRows(rows)}\n\nMachine: ${machine}. Compare timings only within one run.`);
  if (args.length > 0) return;
  const text = JSON.stringify({ date, machine, rows }, null, 2);
  await writeFile(new URL(`./results/${suite}.json`, import.meta.url), `${text}\n`);
  const when = `Measured on ${date.slice(0, 10)}. Machine: ${machine}.`;
  writeSection(document, suite, `${when}\n\n${rowsAsMarkdown(rows)}`);
}
