/**
 * `npm run bench -- cloud [--only jobs,programs,flows,tasks,outbox,failover,idle,blobs,checkpoints,start] [--quick]`
 *
 * Measures Skein on PostgreSQL against its targets, and beside graphile-worker, pg-boss and DBOS. Each part has
 * a server of its own. `--quick` only shows that it all runs.
 */
import { parseArgs } from "node:util";
import { hasPostgres } from "../../test/tools/postgres.ts";
import { describeStorage } from "../peers/servers.ts";
import { runMeasures, suiteOptions } from "../suite.ts";
import { blobsToBucket } from "./blobs.ts";
import { checkpointBytes, emptyStarts } from "./checkpoints.ts";
import { failovers, idleLoad } from "./masters.ts";
import { outboxTimes } from "./outbox.ts";
import { besideDbos, besidePeers, besideSqlite } from "./rates.ts";

const sizes = {
  whole: { rounds: 5, seconds: 4, scale: 1 },
  quick: { rounds: 1, seconds: 1.5, scale: 0.02 },
};

export async function runCloud(args: readonly string[]): Promise<void> {
  const { quick, only } = suiteOptions;
  const { values } = parseArgs({ args: [...args], options: { quick, only } });
  if (!hasPostgres()) throw new Error("PostgreSQL is not installed (Debian: postgresql).");
  if (describeStorage() !== "") console.error(`All sides sync every commit${describeStorage()}.`);
  const { rounds, seconds, scale } = sizes[values.quick ? "quick" : "whole"];
  const plan = {
    rounds,
    seconds,
    warmSeconds: seconds,
    scale,
    withPeers: true,
    withGraphile: true,
  };
  const all = {
    jobs: () => besidePeers({ what: "64 callers in one program", callers: 64 }, plan),
    programs: () => besidePeers({ what: "4 producers", callers: 1, programs: 4 }, plan),
    flows: async () => [...(await besideDbos(1, 0.8, plan)), ...(await besideDbos(64, 3, plan))],
    tasks: () => besideSqlite(rounds, 100_000 * scale),
    outbox: () => outboxTimes(500 * scale, 20_000 * scale),
    failover: () => failovers(rounds),
    idle: () => idleLoad(15 * scale, 60 * scale),
    blobs: () => blobsToBucket(rounds, 400 * scale),
    checkpoints: () => checkpointBytes(scale),
    start: () => emptyStarts(scale),
  };
  await runMeasures("cloud", all, values.only?.split(",") ?? Object.keys(all));
}
