/** What steps and waits cost: the time of one, and a cluster with a great many suspended flows. */
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import type { MasterProcess } from "../../test/processes/master-process.ts";
import { descendantsOf, describeProcess, until } from "../../test/processes/tools.ts";
import { stepsEach } from "../application.ts";
import { monotonicMs } from "../clock.ts";
import { LogLines } from "../failover/log-lines.ts";
import { figure, worstOf, type Row } from "../rows.ts";
import { median, percentile } from "../statistics.ts";
import { mibOf, quiet, restMs } from "../usage.ts";
import { enqueueRange, startWorld, type World } from "./world.ts";

/** A master with a large state needs minutes for a start or a snapshot. */
export const boundMs = 900_000;

/** One at a time on an idle cluster, after a fifth as many to warm up. */
export async function stepTimes(samples: number): Promise<Row[]> {
  await using open = new Closer();
  const { jobs } = await startWorld(open);
  const [steps, events]: [number[], number[]] = [[], []];
  while (steps.length < 1.2 * samples) {
    const { id } = await jobs.enqueue("stepper", samples / 5);
    steps.push(...((await jobs.job("stepper", id).result()) as number[])); // as the task returns it
  }
  for (let n = 0; n < 1.2 * samples; n++) {
    await enqueueRange(jobs, "flow", n, n + 1);
    const job = jobs.job("flow", String(n));
    await until(async () => (await job.view()).suspended !== undefined);
    events.push(await resumeMs({ jobs }, n));
  }
  const rowsOf = (what: string, all: readonly number[], atMost: number): Row[] => {
    const times = all.slice(-samples);
    const [p50, p99] = [median(times), percentile(times, 0.99)];
    const note = `${figure(samples)} samples`;
    return [
      { what: `${what}, p50`, value: p50, unit: "ms", samples: [p50] },
      { what: `${what}, p99`, value: p99, unit: "ms", goal: { atMost }, note, samples: [p99] },
    ];
  };
  return [...rowsOf("a step", steps, 5), ...rowsOf("event to resumed code", events, 50)];
}

/** The time from `began` until the code of the suspended flow `n` has its event. */
async function resumeMs({ jobs }: Pick<World, "jobs">, n: number, began = monotonicMs()) {
  const job = jobs.job("flow", String(n));
  await job.send("go");
  return Number(await job.result({ timeout: "2m" })) - began;
}

/** `idleMs` is how long the worker gets to stop its idle slots. */
export async function manySuspended(rounds: number, flows: number, idleMs: number): Promise<Row[]> {
  await using open = new Closer();
  const [logs, env]: [LogLines, Record<string, string>] = [new LogLines(), {}];
  const world = await startWorld(open, {
    masters: 2,
    env: () => env,
    spawned: (name, child) => name.startsWith("m") && logs.listen(name, child),
  });
  const { cluster } = world;
  const pids = () => cluster.masters.map(({ child }) => child.pid ?? 0);
  await suspendAll(world, flows);
  await quiet(pids(), boundMs);
  await sleep(restMs);
  const gib = pids().map((pid) => mibOf(pid, "Rss") / 1_024);
  const failovers: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const leader = await cluster.leader();
    const began = monotonicMs();
    const [ms] = await Promise.all([resumeMs(world, round, began), leader.kill()]);
    failovers.push(ms / 1_000);
    // The last start is also that of the master whose snapshots are timed.
    if (round === rounds - 1) env["SKEIN_SNAPSHOT_BATCHES"] = "1";
    await standBy(world, leader);
    if (round < rounds - 1) await quiet(pids(), boundMs);
  }
  const snapshot = await snapshotSeconds(world, logs);
  const held = await slotsLeft(world, idleMs);
  const left = await suspendedOf(world);
  if (left !== flows - rounds) throw new Error(`${left} flows are left, not ${flows - rounds}`);
  return [
    {
      what: `${figure(flows)} suspended flows with ${stepsEach} steps each: processes used`,
      value: held,
      unit: "slots",
      goal: { atMost: 0 },
      samples: [held],
    },
    { what: "idle master memory", unit: "GiB", goal: { atMost: 1.5 }, ...worstOf(gib) },
    { what: "snapshot of those flows", value: snapshot, unit: "s", samples: [snapshot] },
    {
      what: "leader killed, until an event has resumed one of them",
      unit: "s",
      goal: { atMost: 2 },
      ...worstOf(failovers),
    },
  ];
}

async function suspendAll(world: World, flows: number): Promise<void> {
  const began = performance.now();
  for (let sent = 0; sent < flows;) {
    const from = sent;
    sent = Math.min(flows, sent + 10_000);
    await enqueueRange(world.jobs, "flow", from, sent);
    await until(() => sleep(500).then(async () => (await suspendedOf(world)) === sent), boundMs);
    const rate = figure((1_000 * sent) / (performance.now() - began));
    console.error(`${figure(sent)} of ${figure(flows)} flows, ${rate} per second`);
  }
}

export async function suspendedOf({ cluster }: Pick<World, "cluster">): Promise<number> {
  const headers = { authorization: `Bearer ${cluster.token}` };
  const metrics = await fetch(`${(await cluster.leader()).url}/metrics`, { headers });
  return Number(/^skein_tasks_suspended\S* (\S+)/m.exec(await metrics.text())?.[1]);
}

async function standBy({ client }: World, master: MasterProcess): Promise<void> {
  const { index } = (await client.status()).journal;
  master.spawn();
  await until(async () => {
    if (!master.lives) throw new Error(`master ${master.id} exited during startup`);
    const isCurrent = ((await master.status())?.journal.index ?? 0) >= index;
    return isCurrent && (await client.status()).masters.standingBy.includes(master.id);
  }, boundMs);
}

/**
 * No command takes a snapshot. So the standby takes one after the other while batches trickle in, and the time
 * between two of them is that of one. The first two may also have to fold the rest of the journal.
 */
async function snapshotSeconds({ cluster, jobs }: World, logs: LogLines): Promise<number> {
  const [since, [standby]] = [Date.now(), await cluster.standbys()];
  const taken = () =>
    logs.since(since).filter(({ from, msg }) => from === standby?.id && msg === "snapshot taken");
  await until(async () => {
    await jobs.enqueue("stepper", 0);
    return taken().length >= 3;
  }, boundMs);
  const [, second = Number.NaN, third = Number.NaN] = taken().map(({ wall }) => wall);
  return (third - second) / 1_000;
}

async function slotsLeft({ cluster }: World, idleMs: number): Promise<number> {
  // The worker's esbuild lists the app's files, and runs no task.
  const slots = () =>
    descendantsOf(cluster.worker("w1").pid ?? 0)
      .slice(1)
      .filter((pid) => !describeProcess(pid).includes("esbuild")).length;
  for (let waitedMs = 0; waitedMs < idleMs && slots() > 0; waitedMs += 1_000) await sleep(1_000);
  return slots();
}
