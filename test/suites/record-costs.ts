// `npm run costs -- FILE…` runs test files and records their costs. Without files, it records the latest
// measurements of `.ci/run` in this checkout. Use an otherwise idle Linux machine.

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { deflateSync } from "node:zlib";
import {
  coreSeconds,
  costsPath,
  formatCost,
  gateCap,
  inProcessSeconds,
  readCosts,
} from "./costs.ts";
import { filesOf, gate, root, startsProcesses, sweep } from "./projects.ts";

/** The result of `calibrate` on the reference machine, an AMD EPYC with Node 20. */
const referenceMs = 12.7;
const header = "#  CPU   wait  (seconds on the reference machine, written by `npm run costs`)\n";

const named = process.argv.slice(2);
const log = join(root, named.length > 0 ? "out/costs.log" : "out/ci/costs.log");
if (named.length > 0) measure(named);
if (!existsSync(log)) fail("Nothing has been measured. Name test files, or run .ci/run first.");

// The calibration varies by about 15% on a shared host, so the speed is rounded to a power of √2.
const speed = Math.SQRT2 ** Math.round(2 * Math.log2(referenceMs / calibrate()));
const costs = new Map(readCosts());
for (const [file, cost] of readCosts(log)) {
  costs.set(file, { ...cost, cpuSeconds: cost.cpuSeconds * speed });
}
const rows = filesOf([...gate, ...sweep].filter(startsProcesses))
  .toSorted()
  .flatMap((file) => {
    const cost = costs.get(file);
    return cost ? [formatCost(file, cost)] : [];
  });
writeFileSync(costsPath, header + rows.join(""));
// Recording the log again could overwrite newer measurements.
rmSync(log);

const total = (files: readonly string[]) => Math.round(coreSeconds(costs, files));
const processTotal = (projects: typeof gate) => total(filesOf(projects.filter(startsProcesses)));
const inProcess = filesOf(gate.filter((project) => !startsProcesses(project)));
console.log(`This machine has ${speed.toFixed(2)} times the speed of the reference machine.`);
console.log(
  `the gate, with processes: ${processTotal(gate)} of ${gateCap - inProcessSeconds} core seconds`,
);
if (inProcess.every((file) => costs.has(file)))
  console.log(`the gate, without: ${total(inProcess)} of ${inProcessSeconds}`);
console.log(`the sweep, with processes: ${processTotal(sweep)}`);
console.log("Review and commit test/suites/costs.txt.");

function measure(files: readonly string[]): void {
  const unknown = files.find((file) => !existsSync(file));
  if (unknown) fail(`There is no test file ${unknown}. Give its path from the project's root.`);
  mkdirSync(dirname(log), { recursive: true });
  writeFileSync(log, "");
  const env = { ...process.env, TEST_COST_LOG: log, SKEIN_TEST_NO_SKIPS: "1" };
  const { status } = spawnSync("npx", ["vitest", "run", ...files], { env, stdio: "inherit" });
  if (status !== 0) fail("The tests failed, so no cost was recorded.");
}

/** Times a fixed workload, in milliseconds. It uses none of Skein's code, so a slower Skein shows as a higher cost. */
function calibrate(): number {
  const text = Array.from({ length: 30_000 }, (_, n) => n * n).join();
  const rounds = Array.from({ length: 100 }, () => {
    const began = performance.now();
    deflateSync(text);
    return performance.now() - began;
  });
  return Math.min(...rounds);
}

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}
