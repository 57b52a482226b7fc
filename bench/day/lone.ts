/**
 * `npm run bench -- lone [--only jobs,flows,callers] [--quick]`
 *
 * The cost of a lone job or workflow on a hosted worker with default settings, beside a peer and the last release.
 * `callers` checks that 64 concurrent callers do not pay for it. A run is shorter than the default snapshot period,
 * so `day` measures the cost of snapshots.
 */
import { Closer } from "../../src/lib/closer.ts";
import { workflowEntrant, startDatabase } from "../cloud/rates.ts";
import { entrantOf, inTurns, ratesOf, ratioRows, type Plan } from "../jobs/compare.ts";
import type { Shape } from "../jobs/shapes.ts";
import { lastRelease } from "../machine.ts";
import { installForBench } from "../release.ts";
import type { Measured, Row } from "../rows.ts";
import { runSuite } from "../suite.ts";
import { openWanted } from "./entries.ts";
import { runRounds } from "./parts.ts";
import type { Round } from "./round.ts";

const hosted = { named: "plain", isHosted: true } as const;
const load = { engine: "sqlite", rate: 100 } as const;
const warmJobs = 5_000;

export function runLone(args: readonly string[]): Promise<void> {
  return runSuite("lone", args, (quick) => {
    const sizes = quick
      ? { rounds: 1, seconds: 0.2, warmSeconds: 0.1, scale: 0.05 }
      : { rounds: 5, seconds: 3, warmSeconds: 3, scale: 1 };
    const plan: Plan = { ...sizes, withPeers: true, withGraphile: false };
    return {
      jobs: () => loneJobs(plan),
      flows: () => loneFlows(plan),
      callers: () => manyCallers(plan),
    };
  });
}

async function loneJobs(plan: Plan): Promise<Row[]> {
  using release = installForBench();
  await using open = new Closer();
  const entries = await openWanted(open, load, [
    ["Skein", "Skein", hosted],
    [lastRelease, "Skein", { ...hosted, release }],
    ["BullMQ", "BullMQ"],
  ]);
  await Promise.all(entries.map(({ side }) => side.run(warmJobs * plan.scale)));
  // V8 shrinks the heap of a process that waits for its turn, so the costs are measured under a continuous load.
  const together = await Promise.all(entries.map((entry) => runRounds([entry], load, plan, 0.5)));
  const [steady, alone] = [together.flat(), await runRounds(entries, load, plan, 0.4)];
  const measured = (
    rounds: typeof alone,
    what: string,
    unit: string,
    field: keyof Round,
  ): Measured => ({
    what: `${load.rate} jobs/s, ${what}`,
    unit,
    samples: Object.fromEntries(rounds.map(([name, all]) => [name, all.map((one) => one[field])])),
  });
  return [
    ...ratioRows(measured(alone, "enqueue, p50", "ms", "enqueueP50"), {
      BullMQ: { atMost: 2.25, target: 1.8 },
    }),
    ...ratioRows(measured(steady, "server CPU per job", "ms", "serverCpu"), {
      [lastRelease]: { atMost: 1.05 },
    }),
    ...ratioRows(
      measured(steady, "private memory of the servers and the app", "MiB", "privateMib"),
      { [lastRelease]: { atMost: 1.05 } },
    ),
  ];
}

async function loneFlows(plan: Plan): Promise<Row[]> {
  using release = installForBench();
  await using open = new Closer();
  const database = await startDatabase(open);
  const what = "workflows of five steps, one at a time, on PostgreSQL";
  const shape: Shape = { ...hosted, what, work: "steps", callers: 1, database };
  const entrants = [
    workflowEntrant("Skein", shape, plan),
    workflowEntrant("Skein", { ...shape, release }, plan),
    workflowEntrant("DBOS", shape, plan),
  ];
  const [own = [], old = [], peer = []] = (await inTurns(entrants, shape, plan)).map(ratesOf);
  const samples = { Skein: own, [lastRelease]: old, DBOS: peer };
  return ratioRows({ what, unit: "/s", samples }, { DBOS: { atLeast: 0.8, target: 1 } });
}

async function manyCallers(plan: Plan): Promise<Row[]> {
  using release = installForBench();
  const what = "64 callers, fire-and-forget";
  const shape: Shape = { ...hosted, what, work: "plain", callers: 64 };
  const entrants = [entrantOf("Skein", shape), entrantOf("Skein", { ...shape, release })];
  const [own = [], old = []] = (await inTurns(entrants, shape, plan)).map(ratesOf);
  const samples = { Skein: own, [lastRelease]: old };
  return ratioRows({ what, unit: "/s", samples }, { [lastRelease]: { atLeast: 0.95 } });
}
