/** Fills a cluster with the jobs of an application. They really run, as fast as the cluster can. */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createClient, type Client } from "skein/client";
import { createProducer, type JobToEnqueue, type Producer } from "skein/producer";
import type { Closer } from "../../src/lib/closer.ts";
import { limits } from "../../src/protocol/limits.ts";
import { until, type ProcessCluster } from "../../test/processes/process-cluster.ts";
import { startProgram } from "../program.ts";
import { figure } from "../rows.ts";
import type { ShopProgram } from "./shop-program.ts";
import { callerIdOf, shop, taskOf } from "./shop.ts";

export interface ShopSize {
  readonly ended: number;
  /** The number of delayed jobs, of suspended ones, and of ready ones. */
  readonly waiting: number;
}

export interface Filled {
  readonly jobsPerSecond: number;
  /** One of the oldest jobs, which only the archive has. */
  readonly old: { readonly id: string; readonly callerId: string };
  readonly flow: string;
}

const program = fileURLToPath(new URL("shop-program.ts", import.meta.url));
const requestsInFlight = 3;
/** The callers pause above this backlog, which would only cost the master memory. */
const backlogMax = 10_000;
const lookMs = 100;
const boundMs = 120_000;
const oldNumber = 595;

export async function fill(open: Closer, cluster: ProcessCluster, size: ShopSize): Promise<Filled> {
  const { url, token } = cluster;
  const client = createClient({ masters: [url], token });
  const jobs = createProducer({ url, token, callTimeout: "1m" });
  const app = open.use(startProgram<ShopProgram>(program));
  let fillMs = 0;
  for (const [half, version] of ["v1", "v2"].entries()) {
    await app.call("deploy", { url, token }, version);
    const began = performance.now();
    await runRange(client, jobs, (half * size.ended) / 2, ((half + 1) * size.ended) / 2);
    fillMs += performance.now() - began;
    console.error(`  ${figure(size.ended / 2)} jobs of ${version} have run`);
  }
  const flow = await jobs.enqueue(shop.flowTask, null, { id: "catalog" });
  await jobs.enqueueMany(Array.from({ length: size.waiting }, (_, n) => waitingJobs(n)).flat());
  await jobs.job(shop.flowTask, flow.id).result({ timeout: boundMs });
  for (const state of ["suspended", "delayed", "ready"]) {
    const query = { filter: `state:${state}`, limit: 1 };
    await eventually(async () => (await client.jobs(query)).total === size.waiting);
  }
  const callerId = callerIdOf(oldNumber);
  const { id } = await jobs.job(taskOf(oldNumber), callerId).view();
  const jobsPerSecond = (1_000 * size.ended) / fillMs;
  return { jobsPerSecond, old: { id, callerId }, flow: flow.jobId };
}

/** Resolves when the jobs with these numbers have ended. */
async function runRange(client: Client, jobs: Producer, from: number, to: number): Promise<void> {
  const backlog = async () => {
    const { tasks } = await client.status();
    return tasks.ready + tasks.assigned;
  };
  let next = from;
  const caller = async () => {
    while (next < to) {
      const first = next;
      next = Math.min(to, next + limits.enqueueJobsMax);
      await jobs.enqueueMany(Array.from({ length: next - first }, (_, i) => jobOf(first + i)));
      await eventually(async () => (await backlog()) <= backlogMax);
    }
  };
  await Promise.all(Array.from({ length: requestsInFlight }, caller));
  await eventually(async () => (await backlog()) === 0);
}

const jobOf = (n: number): JobToEnqueue => ({ task: taskOf(n), input: n, id: callerIdOf(n) });

function waitingJobs(n: number): JobToEnqueue[] {
  return [
    { task: taskOf(n), input: n, id: `reminder-${n}`, delay: "7d" },
    { task: shop.waitingTask, input: n, id: `order-${n}` },
    { task: taskOf(n), input: n, id: `export-${n}`, queue: shop.stuckQueue },
  ];
}

/** Asks seldom, because each question takes time from the jobs. */
function eventually(isTrue: () => Promise<boolean>): Promise<void> {
  return until(async () => (await isTrue()) || sleep(lookMs, false), boundMs);
}
