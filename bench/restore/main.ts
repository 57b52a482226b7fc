/**
 * `npm run bench -- restore [--only tenth,million,burst] [--rounds 3] [--filled FOLDER] [--memory 512MiB]`
 *
 * Measures a new `skein master --database` on an empty disk, after its predecessor was killed during a checkpoint.
 * `--filled` keeps the filled databases in a folder, and reuses those that are already there. `--memory` tells the new
 * master its limit, as a container would. Without it, the master assumes that it has the entire machine.
 */
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Closer } from "../../src/lib/closer.ts";
import { until } from "../../test/processes/tools.ts";
import { hasPostgres, Postgres } from "../../test/tools/postgres.ts";
import { figure, worstOf, type Row } from "../rows.ts";
import { positive, runMeasures, suiteOptions } from "../suite.ts";
import { fillAtFullSpeed, fillUntilDue, journalTail } from "./fill.ts";
import { boundMs, jobOf, startService, type Service } from "./service.ts";

interface Plan {
  readonly folder: string;
  readonly rounds: number;
  readonly env: Readonly<Record<string, string>>;
}

type Start = Awaited<ReturnType<typeof measureStart>>;

interface Starts {
  readonly title: string;
  readonly starts: readonly Start[];
}

const mb = (bytes = 0) => `${figure(bytes / 1e6)} MB`;

export async function runRestore(args: readonly string[]): Promise<void> {
  const { only } = suiteOptions;
  const text = { type: "string" } as const;
  const options = { only, rounds: text, filled: text, memory: text };
  const { values } = parseArgs({ args: [...args], options });
  if (!hasPostgres()) throw new Error("PostgreSQL is not installed (Debian: postgresql).");
  await using open = new Closer();
  const folder = values.filled ?? (await mkdtemp(join(tmpdir(), "skein-filled-")));
  if (values.filled === undefined) open.defer(() => rm(folder, { recursive: true }));
  const env: Plan["env"] =
    values.memory === undefined ? {} : { SKEIN_MASTER_MEMORY: values.memory };
  const plan = { folder, env, rounds: positive("rounds", values.rounds ?? 3) };
  const all = {
    tenth: () => beforeCheckpoint(plan, 100_000).then(rowsOf),
    million: () => beforeCheckpoint(plan, 1_000_000).then(rowsOf),
    burst: () => afterBurst(plan, 1_000_000).then(rowsOf),
  };
  const wanted = values.only?.split(",") ?? Object.keys(all);
  await runMeasures("restore", all, wanted);
}

export async function beforeCheckpoint(plan: Plan, jobsMin: number): Promise<Starts> {
  const { saved, jobs } = await filled(plan, String(jobsMin), (to) => fillUntilDue(to, jobsMin));
  const starts: Start[] = [];
  while (starts.length < plan.rounds) {
    await using postgres = await Postgres.load(saved);
    if (!(await journalTail(postgres)).isDue)
      throw new Error(`No checkpoint is due in ${saved}. Delete it, and run this again.`);
    starts.push(await measureStart(plan, postgres, jobs));
  }
  return { title: `${jobs.toLocaleString("en-US")} finished jobs`, starts };
}

export async function afterBurst(plan: Plan, jobsMin: number): Promise<Starts> {
  const { saved, jobs } = await filled(plan, "burst", (to) => fillAtFullSpeed(to, jobsMin));
  await using postgres = await Postgres.load(saved);
  const start = await measureStart(plan, postgres, jobs);
  return {
    title: `right after ${jobs.toLocaleString("en-US")} jobs at full speed`,
    starts: [start],
  };
}

async function filled({ folder }: Plan, name: string, fill: (to: Postgres) => Promise<number>) {
  const saved = join(folder, name);
  const countFile = join(saved, "jobs");
  if (!existsSync(saved)) {
    await using postgres = await Postgres.start();
    const jobs = await fill(postgres);
    await postgres.saveTo(saved);
    await writeFile(countFile, String(jobs));
  }
  return { saved, jobs: Number(await readFile(countFile, "utf8")) };
}

async function measureStart({ env }: Plan, postgres: Postgres, jobs: number) {
  const { checkpoint, bytes } = await journalTail(postgres);
  await using open = new Closer();
  const service = await startService(open, postgres, env);
  await service.send(jobs, 1);
  await service.jobs.job("mail", jobOf(jobs).id).result();
  const jobSeconds = service.seconds();
  await checkJobs(service, jobs);
  console.error(`ready in ${figure(service.readySeconds)} s, ${figure(service.peakMib())} MiB`);
  await until(async () => !(await journalTail(postgres)).isDue, boundMs);
  return {
    readySeconds: service.readySeconds,
    jobSeconds,
    checkpointSeconds: service.seconds(),
    peakMib: service.peakMib(),
    source: `an archive of ${mb(checkpoint?.archive.size)}, stored as ${mb(checkpoint?.archive.bytes)}, and ${mb(bytes)} of journal`,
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

function rowsOf({ title, starts }: Starts): Row[] {
  const row = (what: string, field: Exclude<keyof Start, "source">, unit: string): Row => {
    const worst = worstOf(starts.map((start) => start[field]));
    return { what: `${title}: ${what}`, ...worst, unit };
  };
  const ready = row("until ready", "readySeconds", "s");
  return [
    { ...ready, goal: { atMost: 15 }, note: `${ready.note}; from ${starts[0]?.source}` },
    row("until a new job has run", "jobSeconds", "s"),
    row("until the next checkpoint is stored", "checkpointSeconds", "s"),
    { ...row("peak resident memory until then", "peakMib", "MiB"), goal: { atMost: 512 } },
  ];
}
