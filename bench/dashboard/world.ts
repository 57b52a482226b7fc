/**
 * Builds the largest cluster that the dashboard must handle: one master on SQLite, simulated workers in
 * another process, and jobs in every state.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createClient, type Client } from "skein/client";
import { ProcessCluster, endProcess, until } from "../../test/processes/process-cluster.ts";
import { look, type Seen } from "../cluster.ts";
import { profiled, profileHook } from "../profiled.ts";

export interface Size {
  readonly jobs: number;
  readonly tasks: number;
  readonly workers: number;
  readonly seed: number;
}

export interface Jobs {
  /** A job that fills the task stream with bars: about 50,000 attempts at full size. */
  readonly wide: string;
  /** Large jobs that run during the measurement. */
  readonly live: readonly string[];
  /** The number of tasks in each live job. */
  readonly liveTasks: number;
  /** A waiting job whose task list is scrolled from end to end. Its tasks do not count toward the size. */
  readonly long: string;
  /** Ended jobs. All but the last thousand are retired. */
  readonly ended: readonly string[];
  /** Jobs that are ready in a paused queue. */
  readonly queued: readonly string[];
}

export interface World extends AsyncDisposable {
  readonly cluster: ProcessCluster;
  readonly client: Client;
  readonly jobs: Jobs;
  /** The master's memory use, and its stalls since the last call. */
  look(): Promise<Seen>;
  /** Profiles the master's threads during `run`. */
  profiled<T>(run: () => Promise<T>): Promise<T>;
}

export const pausedQueue = "later";
const liveJobs = 5;
/** The average run time of the wide job's tasks. */
const widePaceMs = 1_200;
/** The live jobs take this long, so that they outlast the measurement. */
const liveSeconds = 400;
export const slotsPerWorker = 2;
const inFlight = 32;
const tasksPerPart = 5_000;
const crowdProgram = fileURLToPath(new URL("crowd.ts", import.meta.url));
const hooks = [new URL("../probe.mjs", import.meta.url).href, profileHook];

export interface WorldOptions {
  readonly size: Size;
  /** Where profiles go: a path to which `.THREAD.cpuprofile` is added. */
  readonly profile: string | undefined;
  /** A data directory that is filled once and copied for each run, so that runs can be compared. */
  readonly filled: string | undefined;
  readonly log: (line: string) => void;
}

export async function startWorld(options: WorldOptions): Promise<World> {
  const { size, profile, log } = options;
  const dir = copied(options);
  const cluster = await ProcessCluster.start({
    workers: 0,
    ...(dir === undefined ? {} : { dir }),
    env: (dir) => ({
      NODE_OPTIONS: hooks.map((hook) => `--import ${hook}`).join(" "),
      SKEIN_PROBE: join(dir, "probe"),
      BENCH_PROFILE: profile ?? "",
    }),
  });
  let crowd: ChildProcess | undefined;
  const dispose = async (): Promise<void> => {
    if (crowd) await endProcess(crowd, "SIGKILL");
    await cluster[Symbol.asyncDispose]();
  };
  try {
    const client = createClient({ masters: [cluster.url], token: cluster.token });
    crowd = startCrowd(cluster, size);
    await until(async () => {
      await sleep(200);
      return (await client.status()).workers.active === size.workers;
    }, 180_000);
    log(`  ${size.workers} workers are active`);
    const past = await pastOf(cluster, client, options);
    const live = await submitLive(client, size);
    const jobs = { ...past, ...live };
    return {
      cluster,
      client,
      jobs,
      look: () => look(cluster),
      profiled: (run) => profiled(profile, run),
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    log(cluster.stderr.slice(-2_000));
    await dispose();
    throw error;
  }
}

/** A copy of the directory that was filled before, if there is one. */
function copied({ filled }: WorldOptions): string | undefined {
  if (filled === undefined || !existsSync(filled)) return undefined;
  const dir = mkdtempSync(join(tmpdir(), "skein-"));
  cpSync(filled, dir, { recursive: true });
  return dir;
}

const pastFile = "past-jobs.json";

async function pastOf(
  cluster: ProcessCluster,
  client: Client,
  { size, filled, log }: WorldOptions,
): Promise<Past> {
  const known = join(cluster.dir, pastFile);
  if (existsSync(known)) return JSON.parse(readFileSync(known, "utf8")) as Past;
  const past = await fill(client, size, log);
  if (filled === undefined) return past;
  writeFileSync(known, JSON.stringify(past));
  await cluster.stopMaster();
  cpSync(cluster.dir, filled, { recursive: true });
  await cluster.startMaster();
  return past;
}

/** Starts the process of the simulated workers. */
export function startCrowd(
  { url, token, dir }: ProcessCluster,
  { workers, seed }: Pick<Size, "workers" | "seed">,
): ChildProcess {
  const args = ["--import", "tsx", crowdProgram, url, String(workers), String(seed)];
  const env = { ...process.env, SKEIN_TOKEN: token, TEST_CLUSTER: dir };
  const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit"], env });
  child.once("exit", (code) => {
    if (code) throw new Error(`the simulated workers exited with code ${code}`);
  });
  return child;
}

// ── jobs ─────────────────────────────────────────────────────────────────────────────────

interface Plan {
  readonly task: string;
  readonly tasks: number;
  readonly queue: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly priority?: number;
}

type Past = Omit<Jobs, "live" | "liveTasks" | "long">;

/** The wide job has a twentieth of all tasks, and the live jobs a tenth. Half of the rest have ended. */
async function fill(client: Client, size: Size, log: (line: string) => void): Promise<Past> {
  await client.submit({ spec: specOf(plain("warm-up", 1, pausedQueue)), inputs: [0] });
  await client.setQueue(pausedQueue, { paused: true, pausedReason: "not before the night" });
  const rest = size.jobs - liveJobs - 2;
  const wideTasks = Math.round(size.tasks * 0.048);
  const each = Math.floor((size.tasks - wideTasks - liveTasksOf(size) * liveJobs) / rest);
  log(`  the wide job: ${wideTasks} tasks …`);
  const labels = { team: "film", pace: String(widePaceMs) };
  const wide = await submit(client, { ...plain("render", wideTasks, "film"), labels });
  await ended(client, wide);
  const quick = Math.floor(rest * 0.55);
  log(`  running ${quick} jobs of ${each} tasks …`);
  const done = await submitAll(client, quick, (i) => ({
    ...plain(i % 3 === 0 ? "render" : "encode", each, ["film", "audio", "default"][i % 3] ?? ""),
    labels: { team: ["film", "sound", "web"][i % 3] ?? "", shot: `s${i % 100}` },
  }));
  for (const id of done.slice(-200)) await ended(client, id);
  log(`  queuing ${rest - quick} jobs of ${each} tasks …`);
  const queued = await submitAll(client, rest - quick, () => plain("index", each, pausedQueue));
  return { wide, ended: done, queued };
}

function liveTasksOf({ tasks }: Size): number {
  return Math.round((tasks * 0.1) / liveJobs);
}

async function submitLive(client: Client, size: Size): Promise<Omit<Jobs, keyof Past>> {
  const liveTasks = liveTasksOf(size);
  const slots = size.workers * slotsPerWorker;
  const pace = Math.round((liveSeconds * 1_000 * slots) / (liveTasks * liveJobs));
  // Each job has its own queue, so that fair sharing keeps all of them running.
  const live = await submitAll(client, liveJobs, (i) => ({
    ...plain("simulate", liveTasks, `physics-${i + 1}`),
    labels: { team: "physics", pace: String(pace) },
  }));
  const long = await submit(client, plain("index", longTasksOf(size), pausedQueue));
  return { live, liveTasks, long };
}

export function longTasksOf({ tasks }: Size): number {
  return Math.round(tasks * 0.1);
}

function plain(task: string, tasks: number, queue: string): Plan {
  return { task, tasks, queue, labels: { team: "web" } };
}

function specOf({ task, queue, labels }: Plan) {
  const retry = { attempts: 3, backoffMs: 500, backoffMaxMs: 2_000 };
  return { task, queue, labels, retry, code: { kind: "command" as const, argv: ["true"] } };
}

async function submitAll(
  client: Client,
  count: number,
  plan: (i: number) => Plan,
): Promise<string[]> {
  const ids: string[] = Array.from({ length: count }, () => "");
  let next = 0;
  const one = async (): Promise<void> => {
    for (let i = next++; i < count; i = next++) ids[i] = await submit(client, plan(i));
  };
  await Promise.all(Array.from({ length: inFlight }, one));
  return ids;
}

/** Submits a job, in parts if it is large, and returns its id. */
async function submit(client: Client, plan: Plan): Promise<string> {
  const spec = specOf(plan);
  if (plan.tasks <= tasksPerPart) {
    return (await client.submit({ head: { spec }, lines: linesOf(0, plan.tasks) })).id;
  }
  const { id } = await client.submit({ spec, open: true });
  let parts = 0;
  for (let from = 0; from < plan.tasks; from += tasksPerPart) {
    await client.part(id, parts++, linesOf(from, Math.min(plan.tasks, from + tasksPerPart)));
  }
  await client.close(id, { parts });
  return id;
}

function linesOf(from: number, to: number): string {
  let lines = "";
  for (let i = from; i < to; i++) lines += `{"frame":${i}}\n`;
  return lines;
}

async function ended(client: Client, id: string): Promise<void> {
  while ((await client.job(id, { waitMs: 10_000 })).ended === null);
}
