/** Compares the rates of systems at full speed. */
import { Closer } from "../../src/lib/closer.ts";
import type { Row } from "../lib/rows.ts";
import { orderOf } from "../lib/turns.ts";
import { quiet } from "../lib/usage.ts";
import { Side, type Load } from "./side.ts";
import type { SystemName } from "./system.ts";

export interface Entrant {
  /** The title of its column. */
  readonly name: string;
  readonly system: SystemName;
  readonly load: Load;
}

export interface Plan {
  readonly rounds: number;
  /** The least duration of a round, and of the warm-up of new servers. */
  readonly seconds: number;
  readonly warmSeconds: number;
  /** A round is this many jobs, instead of a time. */
  readonly jobs?: number;
  /** All systems get new servers after this many rounds, and before Skein's would run out of keys. */
  readonly roundsPerLaunch?: number;
  /** Multiplies all numbers of jobs. */
  readonly scale: number;
}

/** Returns the jobs per second of each round. */
export async function compareRates(
  entrants: readonly Entrant[],
  plan: Plan,
): Promise<Row["samples"]> {
  const all = entrants.map((entrant) => ({ ...entrant, rates: new Array<number>() }));
  const { rounds, seconds, roundsPerLaunch = rounds } = plan;
  const jobs = plan.jobs && Math.ceil(plan.jobs * plan.scale);
  for (let round = 0; round < rounds;) {
    await using open = new Closer();
    const sides: { side: Side; rates: number[] }[] = [];
    for (const { system, load, rates } of all) {
      const side = await Side.open(open, system, load);
      await prime(side, load, plan);
      sides.push({ side, rates });
    }
    for (const { side } of sides) await rateOf(side, undefined, plan.warmSeconds);
    const hasRoom = () =>
      sides.every(({ side }) => side.room > (jobs ?? 1.5 * side.rate * seconds));
    do {
      for (const { side, rates } of orderOf(sides, round++))
        rates.push(await rateOf(side, jobs, seconds));
    } while (round < rounds && round % roundsPerLaunch !== 0 && hasRoom());
  }
  return Object.fromEntries(all.map(({ name, rates }) => [name, rates]));
}

/** A side sizes each batch by its last rate. After a tiny batch, it would measure only the time of a batch's end. */
async function prime(side: Side, { work, callers, programs = 1 }: Load, { scale }: Plan) {
  // One caller would need a minute to warm up the code of workflows.
  if (work === "steps") await side.run(Math.ceil(1_500 * scale), 64);
  const jobs = work === "steps" ? 2 * callers : Math.min(50 * callers * programs, 2_000) * scale;
  await side.run(Math.ceil(jobs));
}

async function rateOf(side: Side, jobs: number | undefined, seconds: number): Promise<number> {
  const run = await (jobs === undefined ? side.runFor(seconds) : side.run(jobs));
  await side.check();
  await quiet(side.servers.pids());
  return run.jobs / run.seconds;
}
