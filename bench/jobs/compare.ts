/** Runs one shape on all systems in turns, so that the machine's other load falls on all alike. */
import { Closer } from "../../src/lib/closer.ts";
import { plural } from "../../src/protocol/text.ts";
import { figure, medianOf, type Measured, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { startBullmq } from "./bullmq.ts";
import { startDbos } from "./dbos.ts";
import { startGraphile } from "./graphile.ts";
import { startBoss } from "./pg-boss.ts";
import type { Shape } from "./shapes.ts";
import { Side, type Run } from "./side.ts";
import { startSkein } from "./skein.ts";
import { checkDisk, withDisk } from "./slow-disk.ts";
import { systemNames, type Absent, type SystemName } from "./system.ts";
import { quiet, usageOf } from "../usage.ts";

export interface Plan {
  readonly rounds: number;
  /** The least duration of a round, and of the warm-up of new servers. */
  readonly seconds: number;
  readonly warmSeconds: number;
  /** Multiplies the sizes that are not times. */
  readonly scale: number;
  readonly withPeers: boolean;
  /** False leaves out graphile-worker, which no ratio needs. */
  readonly withGraphile: boolean;
  readonly named?: Shape["named"];
}

export type Turn = Run & ReturnType<typeof usageOf>;

/** Starts a side, or says why there is none. */
export type Entrant = (open: Closer) => Promise<Side | Absent>;

const starters = {
  Skein: startSkein,
  BullMQ: startBullmq,
  "graphile-worker": startGraphile,
  "pg-boss": startBoss,
  DBOS: startDbos,
  "Skein in SQL": startSkein,
};

export async function compare(wanted: Shape, plan: Plan): Promise<Row[]> {
  const shape = withDisk({ ...wanted, named: plan.named });
  if ("absent" in shape) {
    console.error(`skipped: ${shape.absent}`);
    return [];
  }
  const systems = systemNames.slice(0, plan.withPeers ? (plan.withGraphile ? 3 : 2) : 1);
  const entrants = systems.map((system) => entrantOf(system, shape));
  return [rowOf(shape, await inTurns(entrants, shape, plan))];
}

export function entrantOf(system: SystemName, shape: Shape): Entrant {
  return async (open) => {
    const servers = await starters[system](open, shape);
    if ("absent" in servers) return servers;
    checkDisk(shape, servers);
    return Side.open(open, { system, servers, load: shape });
  };
}

/** Returns the turns of each entrant. Each round begins with another one. */
export async function inTurns(entrants: readonly Entrant[], shape: Shape, plan: Plan) {
  const results = entrants.map((): Turn[] | Absent => []);
  const jobs = shape.jobs && Math.ceil(shape.jobs * plan.scale);
  for (let round = 0; round < plan.rounds;) {
    await using open = new Closer();
    const sides: [Side, Turn[]][] = [];
    for (const [at, entrant] of entrants.entries()) {
      const [side, turns] = [await entrant(open), results[at]];
      if ("absent" in side) results[at] = side;
      else if (Array.isArray(turns)) sides.push([side, turns]);
    }
    for (const [side] of sides) await turnOf(side, undefined, plan.warmSeconds);
    const hasRoom = () =>
      sides.every(([side]) => side.room > (jobs ?? 1.5 * side.rate * plan.seconds));
    do {
      const first = round++ % sides.length;
      for (const [side, turns] of [...sides.slice(first), ...sides.slice(0, first)]) {
        turns.push(await turnOf(side, jobs, plan.seconds));
      }
    } while (round < plan.rounds && hasRoom());
  }
  return results;
}

async function turnOf(side: Side, jobs: number | undefined, seconds: number): Promise<Turn> {
  const run = await (jobs === undefined ? side.runFor(seconds) : side.run(jobs));
  const usage = usageOf(side.servers.pids());
  await side.check();
  await quiet(side.servers.pids());
  return { ...run, ...usage };
}

/** Without BullMQ, the row has Skein's rate. */
function rowOf(shape: Shape, results: readonly (Turn[] | Absent)[]): Row {
  const { what, goal } = shape;
  const [own = [], peer = []] = results.map(ratesOf);
  const named = results.map((one, at) => `${systemNames[at]} ${summaryOf(one)}`);
  const note = [...named, durationOf(results)].join("; ");
  if (peer.length === 0) return { what, unit: "/s", ...medianOf(own), note };
  return { what: `${what} ÷ BullMQ`, ...ratioOf(own, peer), ...(goal && { goal }), note };
}

export function ratesOf(result: Turn[] | Absent): number[] {
  return "absent" in result ? [] : result.map(({ jobs, seconds }) => jobs / seconds);
}

/** The median of the rounds' ratios. */
export function ratioOf(own: readonly number[], other: readonly number[]) {
  const samples = own.map((one, round) => one / (other[round] ?? Number.NaN));
  return { value: median(samples), unit: "×", samples };
}

/** Returns Skein's ratio to each other system. */
export function ratioRows(
  { what, unit, samples }: Measured,
  goals: Record<string, Row["goal"]>,
): Row[] {
  const { Skein: own = [], ...others } = samples;
  const textOf = (rounds: readonly number[]) => `${figure(median(rounds))} ${unit}`;
  return Object.entries(others).map(([name, other]) => {
    const ratio = medianOf(ratioOf(own, other).samples);
    const goal = goals[name];
    return {
      what: `${what} ÷ ${name}`,
      unit: "×",
      ...ratio,
      note: `${ratio.note}; ${textOf(own)} and ${textOf(other)}`,
      ...(goal && { goal }),
    };
  });
}

export function durationOf(results: readonly (Turn[] | Absent)[]): string {
  const ran = results.filter((one) => Array.isArray(one));
  const seconds = Math.min(...ran.flat().map((turn) => turn.seconds));
  return `${plural(ran[0]?.length ?? 0, "round")} of at least ${figure(seconds)} s`;
}

function summaryOf(result: Turn[] | Absent): string {
  if ("absent" in result) return result.absent;
  const rate = `${figure(median(ratesOf(result)))} /s`;
  const middle = (field: keyof Turn) =>
    figure(Math.round(median(result.map((turn) => turn[field]))));
  return `${rate}, ${middle("processes")} processes, ${middle("mib")} MiB`;
}
