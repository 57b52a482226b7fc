// npm run chaos -- [--minutes N] [--seed S] [--engine sqlite|etcd|postgres] [--nemesis name,name] [--masters N]
//   [--round-seconds N] [--nginx] [--trace]
//
// Rounds of seeds S, S + 1 … until the time is over. Without --nemesis each round draws its own.

import { parseArgs } from "node:util";
import { Random } from "../simulator/random.ts";
import { nemeses, type NemesisName } from "./nemeses.ts";
import type { Nemesis } from "./nemesis.ts";
import { runRound } from "./round.ts";
import { whimsLibrary } from "./whims.ts";
import { engines, type Engine } from "./world.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "0" },
    seed: { type: "string", default: "1" },
    engine: { type: "string" },
    nemesis: { type: "string" },
    masters: { type: "string", default: "3" },
    nginx: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
    "round-seconds": { type: "string", default: "20" },
  },
});

const masters = Number(values.masters);
const producer = values.nginx ? "nginx" : "relay";
const began = performance.now();
const endAt = began + Number(values.minutes) * 60_000;
const sum = { rounds: 0, strikes: 0, tasks: 0, terms: 0, failed: 0 };

for (let seed = Number(values.seed); sum.rounds === 0 || performance.now() < endAt; seed++) {
  const engine = engineOf(seed);
  const names = namesOf(seed, engine);
  const seconds = Number(values["round-seconds"]);
  const trace = values.trace ? (line: string) => console.log(`${clock()}  ${line}`) : undefined;
  const more = `--engine ${engine} --nemesis ${names.join(",")} --round-seconds ${seconds}`;
  const again = `  again: npm run chaos -- --seed ${seed} --masters ${masters} ${more}${values.nginx ? " --nginx" : ""}`;
  sum.rounds++;
  const asked = { seed, engine, nemeses: names, seconds, masters, producer, trace } as const;
  const round = await runRound(asked).catch((error: unknown) => {
    // Print only the stack, because an error object may reference sockets and processes.
    const text = error instanceof Error ? error.stack : String(error);
    console.log(`seed ${seed}  ${engine}  ${names.join(",")}  the round broke: ${text}\n${again}`);
    return undefined;
  });
  if (!round) {
    sum.failed++;
    continue;
  }
  sum.strikes += round.strikes;
  sum.tasks += round.tasks;
  sum.terms += round.terms;
  const { strikes, tasks, terms, violations, kept } = round;
  const verdict = violations.length === 0 ? "ok" : `${violations.length} violations`;
  const counts = `${strikes} blows, ${terms} terms, ${tasks} tasks`;
  console.log(`seed ${seed}  ${engine}  ${names.join(",")}  ${counts}  ${verdict}`);
  if (violations.length === 0) continue;
  sum.failed++;
  for (const violation of violations.slice(0, 20)) console.log(`  ${violation}`);
  console.log(`  kept in ${kept}`);
  console.log(again);
}

const minutes = ((performance.now() - began) / 60_000).toFixed(1);
const { rounds, strikes, tasks, terms, failed } = sum;
console.log(
  `${rounds} rounds in ${minutes} minutes: ${strikes} blows, ${terms} terms, ${tasks} tasks; ` +
    `${failed} rounds broke a promise`,
);
// A round that has failed may leave a connection open.
process.exit(failed === 0 ? 0 : 1);

/** The seconds since the start. */
function clock(): string {
  return ((performance.now() - began) / 1_000).toFixed(2).padStart(7);
}

/** Returns the requested engine, or alternates by seed. */
function engineOf(seed: number): Engine {
  const { engine } = values;
  const found =
    engine === undefined
      ? engines.at((seed - 1) % engines.length)
      : engines.find((one) => one === engine);
  if (found) return found;
  throw new Error(`no engine "${engine}" here: there are ${engines.join(", ")}`);
}

/** Returns the requested nemeses, or three chosen by the seed. */
function namesOf(seed: number, engine: Engine): readonly NemesisName[] {
  const fitting = Object.entries<Nemesis>(nemeses)
    .filter(([, one]) => (one.masters ?? 1) <= masters && (engine === "etcd" || !one.etcd))
    .filter(([, one]) => engine === "postgres" || !one.postgres)
    .filter(([, { whims }]) => !whims || whimsLibrary() !== undefined)
    .map(([name]) => name as NemesisName);
  const asked = values.nemesis?.split(",");
  if (!asked) {
    const random = new Random(`nemeses of ${seed}`);
    return Array.from({ length: 3 }, () => random.pick(fitting));
  }
  return asked.map((name) => {
    const known = fitting.find((one) => one === name);
    if (known) return known;
    throw new Error(`no nemesis "${name}" for this cluster: there are ${fitting.join(", ")}`);
  });
}
