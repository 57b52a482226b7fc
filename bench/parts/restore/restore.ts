/** Measures a new `skein master --database` on an empty disk, after its predecessor was killed. */
import { join } from "node:path";
import { until } from "../../../test/processes/tools.ts";
import { Postgres } from "../../../test/tools/postgres.ts";
import { makeTemporaryDirectory } from "../../lib/cleanup.ts";
import { figure, samplesOf, type Row } from "../../lib/rows.ts";
import { fillAtFullSpeed, fillUntilDue, journalTail } from "./fill.ts";
import { boundMs, jobOf, startService, type Service } from "./service.ts";

const figures = [
  ["until ready", "s", "readySeconds"],
  ["until a new job has run", "s", "jobSeconds"],
  ["until the next checkpoint is stored", "s", "checkpointSeconds"],
  ["peak memory until then", "MiB", "peakMib"],
] as const;

export async function newMaster(quick: boolean): Promise<Row[]> {
  const burst = await measureStarts(1, (to) => fillAtFullSpeed(to, quick ? 4_000 : 1e6));
  // Reaching a checkpoint takes minutes at any scale, so a quick run leaves it out.
  const steady = quick ? undefined : await measureStarts(3, (to) => fillUntilDue(to, 1e6));
  const starts = { ...(steady && { "steady load": steady }), "after a burst": burst };
  return figures.map(([what, unit, field]) => {
    return { what, unit, samples: samplesOf(starts, (start) => start[field]) };
  });
}

/** `fill` returns the number of jobs. Each round starts from a copy of the filled database. */
async function measureStarts(rounds: number, fill: (to: Postgres) => Promise<number>) {
  const { saved, jobs } = await saveFilled(fill);
  const starts = [];
  while (starts.length < rounds) starts.push(await measureStart(saved, jobs));
  return starts;
}

async function saveFilled(fill: (to: Postgres) => Promise<number>) {
  await using postgres = await Postgres.start();
  const jobs = await fill(postgres);
  const { checkpoint, bytes } = await journalTail(postgres);
  const [archive, journal] = [checkpoint?.archive.bytes ?? 0, bytes].map((n) => figure(n / 1e6));
  console.error(`${figure(jobs)} jobs: ${archive} MB of archive, and ${journal} MB of journal`);
  const saved = join(makeTemporaryDirectory("filled"), "data");
  await postgres.saveTo(saved);
  return { saved, jobs };
}

async function measureStart(saved: string, jobs: number) {
  await using open = new AsyncDisposableStack();
  const postgres = open.use(await Postgres.load(saved));
  const service = await startService(open, postgres);
  await service.send(jobs, 1);
  await service.jobs.job("mail", jobOf(jobs).id).result();
  const jobSeconds = service.seconds();
  await checkJobs(service, jobs);
  await until(async () => !(await journalTail(postgres)).isDue, boundMs);
  return {
    readySeconds: service.readySeconds,
    jobSeconds,
    checkpointSeconds: service.seconds(),
    peakMib: service.peakMib(),
  };
}

async function checkJobs(service: Service, jobs: number): Promise<void> {
  for (const order of [0, Math.floor(jobs / 2), jobs - 1]) {
    const { task, input, id } = jobOf(order);
    const { created, state } = await service.jobs.enqueue(task, input, { id });
    if (created || state !== "succeeded") throw new Error(`the new master lacks job ${order}`);
  }
  const found = await service.succeeded();
  if (found !== jobs + 1) throw new Error(`the new master has ${found} jobs, not ${jobs + 1}`);
}
