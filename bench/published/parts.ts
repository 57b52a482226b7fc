/** Selects the published measurements from the suites, and sets their sizes. docs/performance.md states the rounds. */
import { Closer } from "../../src/lib/closer.ts";
import { limits } from "../../src/protocol/limits.ts";
import { shortCommands } from "../batch/commands.ts";
import { tenTimesTheFiles, tinyFiles } from "../batch/files.ts";
import { mapOfFunctions } from "../batch/functions.ts";
import { idleLoad } from "../cloud/masters.ts";
import { atRate, atRest } from "../day/parts.ts";
import { makeTemporaryDirectory } from "../peers/cleanup.ts";
import { afterBurst, beforeCheckpoint } from "../restore/main.ts";
import { formatRows, type Measured, type Row } from "../rows.ts";
import { restMs } from "../usage.ts";
import { costsOf } from "../waiting/main.ts";
import { Pile, type Contents } from "../waiting/pile.ts";
import { failovers, largeMap } from "./last-release.ts";
import { postgresRates, sqliteRates, workflowRates } from "./rates.ts";
import { tables, type PartName } from "./results.ts";

/** `longRounds` applies where one round takes about a minute. */
const sizes = {
  whole: { rounds: 5, longRounds: 3, seconds: 4, scale: 1, dayScale: 1 },
  quick: { rounds: 1, longRounds: 1, seconds: 0.1, scale: 0.005, dayScale: 0.05 },
};

export function partsOf(quick: boolean): Record<PartName, () => Promise<Measured[]>> {
  const { rounds, longRounds, seconds, scale, dayScale } = sizes[quick ? "quick" : "whole"];
  const peers = { withPeers: true, withGraphile: true };
  const plan = { rounds, seconds, warmSeconds: seconds, scale, ...peers };
  const day = { rounds: longRounds, scale: dayScale, ...peers };
  const busy = { rate: 100, batches: (limits.snapshotBatches / 10) * dayScale };
  const sqlite = { engine: "sqlite", only: tables.day.columns } as const;
  const postgres = { engine: "postgres", only: tables["postgres-day"].columns } as const;
  return {
    rest: () => atRest(sqlite, day).then(linesOf),
    async "day-10"() {
      const lines = linesOf(await atRate({ ...sqlite, rate: 10 }, day));
      return lines.filter(({ what }) => /server CPU|enqueue, p50/.test(what));
    },
    "day-100": () => atRate({ ...sqlite, ...busy }, day).then(linesOf),
    "postgres-day": () => atRate({ ...postgres, ...busy }, day).then(linesOf),
    rates: () => sqliteRates(plan, quick ? 2 : 16),
    "postgres-rates": () => postgresRates(plan, quick ? 1 : 4),
    async idle() {
      const rows = await idleLoad(15 * scale, 60 * scale);
      return rows.map(({ what, unit, samples }) => ({ what, unit, samples: { Skein: samples } }));
    },
    workflows: () => workflowRates(plan),
    async commands() {
      const batch = { ...plan, count: 1_000 * scale };
      const rows = [
        ...(await shortCommands(batch, { withRelease: false })),
        ...(await tinyFiles(batch)),
        ...(await tenTimesTheFiles(batch)),
      ];
      console.error(formatRows(rows));
      return linesOf(rows);
    },
    functions: () => mapOfFunctions({ ...plan, count: 3_000 * scale }).then(linesOf),
    map: () => largeMap(rounds, 200_000 * scale),
    failover: () => failovers(rounds),
    waiting: () => waitingJobs(longRounds, scale),
    restore: () => newMaster(longRounds, scale),
  };
}

const linesOf = (rows: readonly Row[]) => rows.flatMap(({ measured }) => measured ?? []);

/** A restarted master needs less memory than the one that accepted the jobs, so each peak follows its own baseline. */
async function waitingJobs(rounds: number, scale: number): Promise<Measured[]> {
  const measure = async (kind: Contents["kind"], jobs: number) => {
    await using open = new Closer();
    const pile = await Pile.fill(open, { kind, jobs: jobs * scale });
    return await costsOf(pile, { restMs: restMs * scale }, { snapshots: rounds, starts: rounds });
  };
  const [delayed, suspended] = [await measure("delayed", 1e6), await measure("suspended", 1e5)];
  const line = (what: string, unit: string, read: (costs: typeof delayed) => number[]) => {
    const samples = { "1,000,000 delayed": read(delayed), "100,000 suspended": read(suspended) };
    return { what, unit, samples };
  };
  return [
    line("memory at rest after the enqueues", "MiB", (costs) => [costs.restMib]),
    line("peak until then", "MiB", (costs) => [costs.fillMib]),
    line("memory at rest after a restart", "MiB", (costs) => [costs.idleMib]),
    line("peak during its snapshots", "MiB", (costs) => [Math.max(...costs.peaks)]),
    line("first restart, replaying the journal", "s", (costs) => [costs.replaySeconds]),
    line("restart after a snapshot", "s", (costs) => costs.starts),
  ];
}

async function newMaster(rounds: number, scale: number): Promise<Measured[]> {
  const plan = { folder: makeTemporaryDirectory("filled"), rounds, env: {} };
  const burst = await afterBurst(plan, 1e6 * scale);
  // Reaching a checkpoint takes minutes at any scale, so a quick run leaves it out.
  const steady = scale < 1 ? burst : await beforeCheckpoint(plan, 1e6);
  console.error(`${steady.title}: ${steady.starts[0]?.source}`);
  const lines = [
    ["until ready", "s", "readySeconds"],
    ["until a new job has run", "s", "jobSeconds"],
    ["until the next checkpoint is stored", "s", "checkpointSeconds"],
    ["peak memory until then", "MiB", "peakMib"],
  ] as const;
  return lines.map(([what, unit, field]) => {
    const read = ({ starts }: typeof burst) => starts.map((start) => start[field]);
    return { what, unit, samples: { "steady load": read(steady), "after a burst": read(burst) } };
  });
}
