/** Kills a worker with SIGKILL, and measures how soon its tasks restart on another. */
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../test/processes/process-cluster.ts";
import type { World } from "./world.ts";

export interface WorkerRound {
  readonly worker: string;
  readonly at: number;
  /** The time to restart, for each task that was running on the worker. */
  readonly againMs: readonly number[];
  /** The tasks that may run twice: the running ones, and those whose outcome may have died with the worker. */
  readonly excused: readonly string[];
}

const boundMs = 60_000;
/** An outcome reaches the leader within this time. */
const reportMs = 2_000;

/** The load leaves slots free, so restarted tasks do not have to wait for one. */
export async function killWorker(world: World): Promise<WorkerRound> {
  const { notes, cluster } = world;
  await world.settled();
  let victim: string | undefined;
  await until(async () => {
    notes.read();
    victim = busiest(world);
    if (victim === undefined) await sleep(20);
    return victim !== undefined;
  });
  if (victim === undefined) throw new Error("no worker is running a long task");
  const worker = victim;
  const { at } = world.now();
  world.deathsFrom = Math.min(world.deathsFrom, at);
  await cluster.killWorker(worker);
  notes.read();
  const tasks = notes.running().flatMap((run) => (run.worker === worker ? [run.task] : []));
  for (const task of tasks) world.deaths.set(task, (world.deaths.get(task) ?? 0) + 1);
  const again = new Map<string, number>();
  await until(async () => {
    notes.read();
    for (const start of notes.starts.slice(-1_000)) {
      if (start.at < at || start.worker === worker || !tasks.includes(start.task)) continue;
      if (!again.has(start.task)) again.set(start.task, start.at - at);
    }
    if (again.size === tasks.length) return true;
    await sleep(5);
    return false;
  }, boundMs);
  notes.forget(worker);
  cluster.startWorker(worker);
  const ended = notes.starts.filter(
    (run) => run.worker === worker && (run.endedAt ?? 0) > at - reportMs,
  );
  const excused = [...tasks, ...ended.map(({ task }) => task)];
  return { worker, at, againMs: [...again.values()], excused };
}

/**
 * The worker with the most long tasks, if any. A task that just started may be short, and does not count.
 * Skips a worker whose task has seen two worker deaths, because a third would fail it as poison.
 */
function busiest(world: World): string | undefined {
  const { at } = world.now();
  const counts = new Map<string, number>();
  for (const run of world.notes.running()) {
    if (at - run.at > 200) counts.set(run.worker, (counts.get(run.worker) ?? 0) + 1);
  }
  for (const { task, worker } of world.notes.running()) {
    if ((world.deaths.get(task) ?? 0) >= 2) counts.delete(worker);
  }
  return [...counts].toSorted(([, a], [, b]) => b - a)[0]?.[0];
}
