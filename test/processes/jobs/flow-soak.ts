/**
 * `npm run soak:apps -- [--kills 200] [--rate 20] [--seed 1]` enqueues named jobs and flows while it kills leaders,
 * workers and shared slots in random order. It fails if a job, a wake-up or a hook's job is lost or doubled.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { JobView } from "skein";
import type { Client } from "skein/client";
import { total } from "../../../bench/application.ts";
import { builtApp } from "../../../bench/built-app.ts";
import { readNotes } from "../../../bench/task-notes.ts";
import { Random } from "../../simulator/random.ts";
import { ProcessCluster, until } from "../process-cluster.ts";
import { checkAllLive, faults, faultsInTurns, workers, type Target } from "./faults.ts";
import { auditFlows } from "./flow-audit.ts";
import { FlowLoad } from "./flow-load.ts";

/** Fewer kills may well hit no attempt. */
const judgedKills = 30;
const printedMax = 100;

async function soak(kills: number, rate: number, seed: string): Promise<string[]> {
  await using cluster = await ProcessCluster.start({
    masters: 3,
    workers: workers.length,
    cpus: 2,
    workerArgs: ["--app", builtApp(new URL("./flow-tasks.ts", import.meta.url))],
    env: (dir) => ({
      TEST_NOTES: join(dir, "notes"),
      SKEIN_SNAPSHOT_BATCHES: "2000",
      SKEIN_LOST_AFTER_MS: "4000",
    }),
  });
  await using skein = await cluster.connect();
  const { client } = skein;
  await client.setHook("refund", { on: ["job.failed"], task: "refund" });
  const load = new FlowLoad(cluster, rate, new Random(`load ${seed}`));
  await strike({ cluster, client, random: new Random(seed) }, load, kills).catch((error: unknown) =>
    load.wrong.push(String(error), cluster.stderr.slice(-2_000)),
  );
  await load.stop();
  if (load.wrong.length > 0) return [...load.wrong, ...cluster.errors];
  await until(async () => {
    const { waiting } = await client.hook("refund");
    return waiting === 0 && (await client.jobs({ filter: "state:unfinished" })).total === 0;
  });
  checkAllLive(cluster);
  const [jobs, notes] = [await allJobs(client), readNotes(join(cluster.dir, "notes"))];
  const counts = ["mail", "order", "invoice", "refund"].map(
    (name) => `${jobs.filter(({ task }) => task === name).length} × ${name}`,
  );
  const [lost, died] = [total(jobs.map((job) => job.attemptsLost)), await slotDeaths(client, jobs)];
  console.log(`audited: ${counts.join(", ")}. ${load.told.size} ids were sent three times.`);
  console.log(`${lost} attempts died with a worker, and ${died} with a shared slot.`);
  const isInVain = kills >= judgedKills && Math.min(lost, died) === 0;
  const missed = isInVain ? ["the kills of workers or of shared slots hit no attempt"] : [];
  return [...auditFlows(load.told, notes, jobs), ...cluster.errors, ...missed];
}

async function strike(target: Target, load: FlowLoad, kills: number): Promise<void> {
  const next = faultsInTurns(target.random);
  await until(() => load.told.size > 0 || load.wrong.length > 0);
  for (let kill = 1; kill <= kills && load.wrong.length === 0; kill++) {
    await sleep(target.random.between(200, 2_000));
    checkAllLive(target.cluster);
    const name = next();
    await faults[name]?.(target);
    // A task that loses three workers fails as poison (W9). Wait, so that no task meets many faults.
    await load.passed();
    console.log(`${kill} of ${kills}: ${name}, ${load.told.size} jobs have ended`);
  }
}

async function allJobs(client: Client): Promise<JobView[]> {
  const jobs: JobView[] = [];
  let cursor: string | null | undefined;
  do {
    const page = await client.jobs({ sort: "created", limit: 1_000, ...(cursor && { cursor }) });
    jobs.push(...page.items);
    cursor = page.nextCursor;
  } while (cursor);
  return jobs;
}

async function slotDeaths(client: Client, jobs: readonly JobView[]): Promise<number> {
  let died = 0;
  for (const { id } of jobs.filter(({ attempts }) => attempts > 1)) {
    const { items } = await client.jobAttempts(id);
    died += items.filter(({ reason }) => reason === "slot_died").length;
  }
  return died;
}

const options = {
  kills: { type: "string", default: "200" },
  rate: { type: "string", default: "20" },
  seed: { type: "string", default: "1" },
} as const;
const { values } = parseArgs({ options });
const [kills, rate] = [Number(values.kills), Number(values.rate)];
if (!(Number.isInteger(kills) && kills >= 1 && rate >= 1 && rate <= 500)) {
  throw new Error("--kills takes a whole number from 1 on, and --rate a number from 1 to 500.");
}
const wrong = await soak(kills, rate, values.seed);
for (const sentence of wrong.slice(0, printedMax)) console.log(`✖ ${sentence}`);
console.log(wrong.length === 0 ? "✔ nothing lost, nothing twice" : `✖ ${wrong.length} wrong`);
// After a failure, calls of the load may still be waiting.
process.exit(wrong.length === 0 ? 0 : 1);
