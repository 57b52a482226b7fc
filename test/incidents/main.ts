// npm run incidents -- [--held-out] [--only name,name] [--seed S] [--parallel N] [--dry] [--keep DIR]
//
// Injects faults into real clusters, and scores the incident reports (docs/internals/fault-tests.md).

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { describeMachine } from "../../bench/lib/machine.ts";
import { Random } from "../simulator/random.ts";
import { development, heldOut } from "./halves.ts";
import { runAll, type Round } from "./side-by-side.ts";
import { causeText, flaws, summary } from "./summary.ts";

const { values } = parseArgs({
  options: {
    "held-out": { type: "boolean", default: false },
    only: { type: "string" },
    seed: { type: "string", default: "1" },
    parallel: { type: "string", default: "8" },
    dry: { type: "boolean", default: false },
    keep: { type: "string" },
  },
});
const { dry, keep } = values;
const half = values["held-out"] ? "held-out" : "development";
const all = values["held-out"] ? heldOut : development;
const only = values.only?.split(",");
const parallel = Number(values.parallel);
// The healthy rounds are in both halves, and must not be the same there.
const seed = `${half} ${values.seed}`;

const unknown = only?.find((name) => !all.some((one) => one.name === name));
if (unknown !== undefined) {
  refuse(`This half has no round "${unknown}". It has ${all.map(({ name }) => name).join(", ")}.`);
}
if (!Number.isInteger(parallel) || parallel < 1) refuse("--parallel takes a number from 1 up.");
if (dry && keep !== undefined) refuse("--dry reads no reports, so there is nothing to --keep.");

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupted.abort());
const began = performance.now();
const rounds = await runAll(
  all.filter(({ name }) => only?.includes(name) ?? true),
  {
    parallel,
    options: { seed, dry, keep: keep !== undefined },
    signal: interrupted.signal,
    ended: (round) => console.log(progress(round)),
  },
);
if (!dry) report();
if (keep !== undefined) keepBlind(keep);
const isFlawed = (round: Round) =>
  round.kind === "void" || (round.kind === "played" && !dry && flaws(round).length > 0);
process.exitCode = interrupted.signal.aborted || rounds.some(isFlawed) ? 1 : 0;

function refuse(text: string): never {
  console.error(text);
  process.exit(2);
}

function progress(round: Round): string {
  const name = round.name.padEnd(32);
  if (round.kind !== "played") return `${name} ${flaws(round).join(" ")}`;
  const verdict = dry ? "took effect, and was repaired" : flaws(round).join(" ") || "right";
  return `${name} ${round.seconds} s, load ${round.load}: ${verdict}`;
}

function report(): void {
  const date = new Date().toISOString().slice(0, 10);
  const minutes = ((performance.now() - began) / 60_000).toFixed(1);
  const flags = `${values["held-out"] ? "--held-out " : ""}--seed ${values.seed} --parallel ${parallel}`;
  const machine = describeMachine();
  const load = Math.max(0, ...rounds.map((round) => (round.kind === "played" ? round.load : 0)));
  const head = `Measured by \`npm run incidents -- ${flags}\` on ${date} in ${minutes} minutes.`;
  const text = `${head} Machine: ${machine}, with a load of at most ${load}.\n\n${summary(rounds)}`;
  const folder = new URL("../../out/", import.meta.url);
  const file = new URL(`incidents-${half}.json`, folder);
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, `${JSON.stringify({ date, machine, seed, parallel, rounds }, null, 1)}\n`);
  console.log(`\n${text}\n\nThe reports are in ${fileURLToPath(file)}.`);
}

/** Writes what the command line showed under names that tell nothing, and the answers into another folder. */
function keepBlind(folder: string): void {
  mkdirSync(join(folder, "cases"), { recursive: true });
  const answers = rounds
    .filter((round) => round.kind === "played")
    .map(({ name, text, expected, transcript = "" }) => {
      const file = `${new Random(`case ${seed} ${name}`).hex(6)}.txt`;
      writeFileSync(join(folder, "cases", file), transcript);
      return `${file}  ${name}: ${text} (${expected.map(causeText).join("; ") || "no fault"})\n`;
    });
  writeFileSync(join(folder, "answers.txt"), answers.toSorted().join(""));
}
