/** `npm run bench`: measures parts of the list, saves their results, and rewrites the published tables. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual, parseArgs } from "node:util";
import { previousRelease } from "../test/released/releases.ts";
import { conditionsOf } from "./conditions.ts";
import { comparedCellOf, ratiosOf, spreadOf, type Row } from "./lib/rows.ts";
import { total } from "./lib/statistics.ts";
import { parts, type Part } from "./list.ts";
import { withFigures, withSpeed } from "./pages.ts";
import { publishable, readResults, type Result } from "./results.ts";
import { verdictOf } from "./target.ts";

const root = new URL("../", import.meta.url);
const scratch = new URL("out/bench/", root);
const pages = { "README.md": withSpeed, "docs/performance.md": withFigures };

try {
  const flag = { type: "boolean", default: false } as const;
  const text = { type: "string" } as const;
  const limits = { rounds: text, rows: text, columns: text };
  const options = { quick: flag, help: { ...flag, short: "h" }, ...limits };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { help, quick, rounds = "", rows = "", columns = "" } = values;
  if (!/^([1-9]\d*)?$/.test(rounds)) throw new Error("--rounds must be a positive integer.");
  // lib/choice.ts reads them in the process of each part.
  Object.assign(process.env, { BENCH_ROUNDS: rounds, BENCH_ROWS: rows, BENCH_COLUMNS: columns });
  if (help || positionals.length === 0) console.log(usage());
  else run(positionals, quick, rounds + rows + columns !== "");
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

function usage(): string {
  const line = (name: string, minutes: number, text: string) =>
    `  ${name.padEnd(15)} ${String(minutes).padStart(2)} min  ${text}`;
  return [
    "Usage: npm run bench -- PART... [--quick] [--rounds N] [--rows REGEXP] [--columns REGEXP]",
    "",
    "Each part publishes its table in docs/performance.md, and its main rows in README.md.",
    "",
    ...parts.map(({ name, minutes, purpose }) => line(name, minutes, purpose)),
    line(
      "all",
      total(parts.map(({ minutes }) => minutes)),
      "every part that has no current result",
    ),
    "",
    "--quick only checks that the parts work, and writes to out/bench.",
    "The other options shorten a run, which then only prints its figures. bench/README.md has the setup.",
  ].join("\n");
}

/** Continues after a part has failed, and throws at the end. */
function run(names: readonly string[], quick: boolean, isShort: boolean): void {
  const wanted = partsNamed(names);
  const chosen = wanted.map((part) => ({ part, conditions: conditionsOf(part.needs) }));
  if (spawnSync("npm", ["run", "build"], { cwd: root, stdio: "inherit" }).status !== 0)
    throw new Error("The build failed.");
  for (const folder of ["bench", "docs"]) mkdirSync(new URL(folder, scratch), { recursive: true });
  const problems: string[] = [];
  for (const { part, conditions } of chosen) {
    const isCurrent = isDeepStrictEqual(readResults()[part.name]?.conditions, conditions);
    if (isCurrent && !quick && !isShort && !names.includes(part.name)) {
      console.log(`${part.name} has a current result. To measure it again, name it.`);
      continue;
    }
    const rows = measure(part, quick);
    if (!rows) {
      problems.push(`${part.name} failed. Its error is above.`);
      continue;
    }
    const result = { conditions, date: new Date().toISOString(), rows };
    if (!isShort) publish(quick ? scratch : root, part, result);
    const missed = rows.filter((row) => part.hasTarget && !quick && !verdictOf(row)?.isMet);
    problems.push(...missed.map(({ what }) => `${part.name} missed its target: ${what}.`));
  }
  const published = publishable(readResults());
  const absent = parts.map(({ name }) => name).filter((name) => !published[name]);
  if (!quick && !isShort && absent.length > 0)
    console.log(`The pages still lack: ${absent.join(", ")}.`);
  if (problems.length > 0) throw new Error(problems.join("\n"));
}

function partsNamed(names: readonly string[]): readonly Part[] {
  const known = [...parts.map(({ name }) => name), "all"];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`There is no part named "${unknown}". Choose from: ${known.join(", ")}.`);
  return names.includes("all") ? parts : parts.filter(({ name }) => names.includes(name));
}

/** Each part has its own process, so that it leaves nothing behind for the next. Returns nothing if it fails. */
function measure(part: Part, quick: boolean): Row[] | undefined {
  const { name, minutes } = part;
  console.log(`\n${name}${quick ? "" : `, about ${minutes} min`} …`);
  const began = performance.now();
  const file = fileURLToPath(new URL("rows.json", scratch));
  const program = fileURLToPath(new URL("./measure.ts", import.meta.url));
  const args = [...process.execArgv, program, name, file, ...(quick ? ["--quick"] : [])];
  if (spawnSync(process.execPath, args, { stdio: "inherit" }).status !== 0) return undefined;
  const rows: Row[] = JSON.parse(readFileSync(file, "utf8"));
  for (const row of rows) print(part, row);
  if (rows.length === 0) console.log("No row matches --rows.");
  console.log(`${name} took ${Math.round((performance.now() - began) / 1_000)} s`);
  return rows;
}

function print({ hasTarget }: Part, row: Row): void {
  console.log(row.what);
  for (const column of Object.keys(row.samples)) {
    const isPeer = !hasTarget && !column.startsWith("Skein") && column !== previousRelease;
    // The pages have only this version's ratios.
    const last = isPeer && ratiosOf(row, previousRelease, column);
    const before = last ? `, where ${previousRelease} has ${spreadOf(last)}` : "";
    console.log(`  ${column}: ${comparedCellOf(row, column)}${before}`);
  }
  if (hasTarget) console.log(`  ${verdictOf(row)?.text}`);
}

function publish(folder: URL, { name }: Part, result: Result): void {
  const file = new URL("bench/results.json", folder);
  const results = { ...readResults(file), [name]: result };
  writeFileSync(file, `${JSON.stringify(results, null, 2)}\n`);
  for (const [path, fill] of Object.entries(pages))
    writeFileSync(new URL(path, folder), fill(readFileSync(new URL(path, root), "utf8"), results));
}
