// Runs seeds of the combinations: `npm run sim:combinations -- --seeds 1..2000`, or `--seeds 17,40 --trace`.
// `npm run sim:liveness` and `npm run sim:parity` take the same options.

import { parseArgs } from "node:util";
import { countPairs } from "./pairs.ts";
import type { SeedResult } from "./report.ts";
import { failuresIn, runSeeds, seedsFrom } from "./run.ts";

const options = {
  seeds: { type: "string", default: "1..2000" },
  trace: { type: "boolean" },
  liveness: { type: "boolean" },
  batching: { type: "boolean" },
  channel: { type: "boolean" },
  parity: { type: "boolean" },
  build: { type: "string" },
  without: { type: "string", multiple: true },
} as const;
const { seeds, trace, ...runOptions } = parseArgs({ options }).values;
const onResult = trace ? printTrace : printFailure;
const results = await runSeeds(seeds.split(",").flatMap(parseRange), { ...runOptions, onResult });
const failures = failuresIn(results);
printTotals();
process.exitCode = failures.length > 0 ? 1 : 0;

function printTrace({ seed, trace: lines, faults }: SeedResult): void {
  console.log([`seed ${seed}`, ...lines].join("\n"));
  for (const { kind, text } of faults) console.log(`FAULT ${kind}: ${text}`);
}

function printFailure(result: SeedResult): void {
  for (const failure of failuresIn([result])) console.log(failure);
}

function parseRange(text: string): number[] {
  const [first = NaN, last = first] = text.split("..").map(Number);
  if (Number.isInteger(first) && last >= first) return seedsFrom(first, last - first + 1);
  throw new Error(`"${text}" is not a seed or a range such as 1..2000.`);
}

function printTotals(): void {
  for (const kind of new Set(results.flatMap(({ faults }) => faults.map((fault) => fault.kind)))) {
    const found = results.filter(({ faults }) => faults.some((fault) => fault.kind === kind));
    const examples = found.slice(0, 5).map(({ seed }) => seed);
    console.log(`${kind}: ${found.length} seeds, such as ${examples.join(", ")}`);
  }
  if (runOptions.liveness ?? runOptions.batching ?? runOptions.channel ?? runOptions.parity)
    printSituations();
  else printPairs();
  console.log(`${failures.length} of ${results.length} seeds failed.`);
}

function printSituations(): void {
  const all = results.flatMap(({ situations }) => situations);
  for (const situation of new Set<string>(all.toSorted()))
    console.log(
      `${String(all.filter((one) => one === situation).length).padStart(6)}  ${situation}`,
    );
}

function printPairs(): void {
  const pairs = [...countPairs(results)].toSorted(([, a], [, b]) => a - b);
  const covered = pairs.filter(([, count]) => count > 0).length;
  const rarest = pairs.slice(0, 5).map(([pair, count]) => `${pair} (${count})`);
  console.log(`${covered} of ${pairs.length} pairs occurred. The rarest: ${rarest.join(", ")}`);
}
