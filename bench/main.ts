/**
 * `npm run bench`: Skein's goals, beside its peers (goals.ts).
 * `npm run bench -- published …`: every figure in the README and the manual (published/main.ts).
 * `npm run bench -- production …`: twelve quiet instances on PostgreSQL, beside the peers and the last release (production/main.ts).
 * `npm run bench -- day …`: single jobs at low rates, beside the peers and the last release (day/main.ts).
 * `npm run bench -- lone …`: the goals for a lone job or workflow, beside BullMQ, DBOS and the last release (day/lone.ts).
 * `npm run bench -- waiting …`: a million delayed or suspended jobs, beside the last release (waiting/main.ts).
 * `npm run bench -- jobs …`: many small jobs and flows, beside BullMQ and graphile-worker (jobs/main.ts).
 * `npm run bench -- apps …`: reloads, steps, suspended workflows, tenants and hooks (apps/main.ts).
 * `npm run bench -- hosted …`: a worker in the application's process, beside BullMQ (jobs/hosted.ts).
 * `npm run bench -- cloud …`: PostgreSQL and a bucket, beside graphile-worker, pg-boss and DBOS (cloud/main.ts).
 * `npm run bench -- restore …`: a new master on an empty disk, with a million finished jobs (restore/main.ts).
 * `npm run bench -- compute …`: files, environments and the cache, beside GNU parallel (compute/main.ts).
 * `npm run bench -- batch …`: short commands and a map of functions, beside GNU parallel and Dask (batch/main.ts).
 * `npm run bench -- first-version …`: this version and 0.1.0 in pairs (first-version.ts).
 * `npm run bench -- fleet …`: joining, TLS and silent hosts, on several hosts (fleet/main.ts).
 * `npm run bench -- data …`: large files between workers, against the limit of their links (data/main.ts).
 * `npm run bench -- calls …`: calls to services, beside nginx and during faults (calls/main.ts).
 * `npm run bench -- work …`: children, schedules and gangs (work/main.ts).
 * `npm run bench -- replay …`: what-if against real second runs (replay/main.ts).
 * `npm run bench -- past …`: answers about the past, and what they cost a working cluster (past/main.ts).
 * `npm run bench -- failover …`: recovery times after masters and workers die (failover/main.ts).
 * `npm run bench -- dashboard …`: responses, viewers and pages of a large cluster (dashboard/main.ts).
 * `npm run bench -- commands …`: command times, compared with an empty Node process (commands/main.ts).
 */
import { spawnSync } from "node:child_process";
import { findNode } from "../test/tools/find-node.ts";
import { runApps } from "./apps/main.ts";
import { runBatch } from "./batch/main.ts";
import { runCalls } from "./calls/main.ts";
import { runCloud } from "./cloud/main.ts";
import { runCommands } from "./commands/main.ts";
import { runCompute } from "./compute/main.ts";
import { runDashboard } from "./dashboard/main.ts";
import { runData } from "./data/main.ts";
import { runLone } from "./day/lone.ts";
import { runDay } from "./day/main.ts";
import { runFailover } from "./failover/main.ts";
import { runFirstVersion } from "./first-version.ts";
import { runFleet } from "./fleet/main.ts";
import { runGoals } from "./goals.ts";
import { runHosted } from "./jobs/hosted.ts";
import { runJobs } from "./jobs/main.ts";
import { runReplay } from "./replay/main.ts";
import { runRestore } from "./restore/main.ts";
import { runPast } from "./past/main.ts";
import { runProduction } from "./production/main.ts";
import { runPublished } from "./published/main.ts";
import { runWaiting } from "./waiting/main.ts";
import { runWork } from "./work/main.ts";

// pg-boss needs the newest Node of all peers. The suites that include it run every system on that version.
const bossNode = 22;
const hasBoss =
  ["published", "production", "day", "cloud"].includes(process.argv[2] ?? "") &&
  !process.argv.includes("commands");
if (hasBoss && Number.parseInt(process.versions.node) < bossNode) {
  const args = [...process.execArgv, ...process.argv.slice(1)];
  process.exit(spawnSync(findNode(bossNode), args, { stdio: "inherit" }).status ?? 1);
}

const suite = new Map([
  ["published", runPublished],
  ["production", runProduction],
  ["day", runDay],
  ["lone", runLone],
  ["waiting", runWaiting],
  ["jobs", runJobs],
  ["apps", runApps],
  ["hosted", runHosted],
  ["cloud", runCloud],
  ["restore", runRestore],
  ["compute", runCompute],
  ["batch", runBatch],
  ["first-version", runFirstVersion],
  ["fleet", runFleet],
  ["data", runData],
  ["calls", runCalls],
  ["work", runWork],
  ["replay", runReplay],
  ["past", runPast],
  ["failover", runFailover],
  ["dashboard", runDashboard],
  ["commands", runCommands],
]).get(process.argv[2] ?? "");
await (suite ? suite(process.argv.slice(3)) : runGoals(process.argv.slice(2)));
process.exit();
