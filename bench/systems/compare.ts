/** Compares the rates of systems at full speed. */
import { stepsEach, warmJobs } from "../lib/application.ts";
import { chosenRounds, isChosenColumn } from "../lib/choice.ts";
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
  /** The least duration of a round. */
  readonly seconds: number;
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
  const chosen = entrants.filter(({ name }) => isChosenColumn(name));
  const all = chosen.map((entrant) => ({ ...entrant, rates: new Array<number>() }));
  const rounds = chosenRounds(plan.rounds);
  const { seconds, roundsPerLaunch = rounds } = plan;
  const jobs = plan.jobs && Math.ceil(plan.jobs * plan.scale);
  for (let round = 0; round < rounds;) {
    await using open = new AsyncDisposableStack();
    const sides: { side: Side; rates: number[] }[] = [];
    for (const { system, load, rates } of all) {
      const side = await Side.open(open, system, load);
      await warmUp(side, load, plan);
      sides.push({ side, rates });
    }
    const hasRoom = () =>
      sides.every(({ side }) => side.room > (jobs ?? 1.5 * side.rate * seconds));
    do {
      for (const { side, rates } of orderOf(sides, round++))
        rates.push(await rateOf(side, jobs, seconds));
    } while (round < rounds && round % roundsPerLaunch !== 0 && hasRoom());
  }
  return Object.fromEntries(all.map(({ name, rates }) => [name, rates]));
}

/** This also gives the side a rate, by which it sizes the batches of its first round. */
async function warmUp(side: Side, { work, callers }: Load, { scale }: Plan) {
  const jobs = warmJobs * scale;
  if (work === "steps") {
    // One caller would need a minute for these.
    await side.run(Math.ceil(jobs / stepsEach), 64);
    await side.run(Math.ceil(Math.max(2 * callers, 100 * scale)));
  } else await side.run(Math.ceil(jobs));
  await side.check();
  await quiet(side.servers.pids());
}

async function rateOf(side: Side, jobs: number | undefined, seconds: number): Promise<number> {
  const run = await (jobs === undefined ? side.runFor(seconds) : side.run(jobs));
  await side.check();
  await quiet(side.servers.pids());
  return run.jobs / run.seconds;
}
