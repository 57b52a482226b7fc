/** Faults of workers and tasks, and pairs of faults, for development. */
import { copyFileSync, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { descendantsOf, endProcess, isAlive, tryKill } from "../../processes/tools.ts";
import { signs } from "../expected.ts";
import { fromNemesis, pair, tenMinutes, type Fault } from "../fault.ts";
import { loadQueue, numbers } from "../load.ts";
import { slowly } from "../probes.ts";
import { brokenEncode } from "../tasks/encode-broken.ts";
import { encode } from "../tasks/encode.ts";
import { pauseLeader } from "./masters.ts";

const killWorker = fromNemesis("kill-worker", "worker", ({ probes }, victim) => ({
  cause: signs("WorkerLost", victim),
  effects: signs("WorkerSilent", victim),
  shows: () => probes.workersMissed(),
}));

const workerFails: Fault = {
  name: "worker-fails",
  family: "worker",
  text: "every task fails on one worker",
  strike: ({ world, random, probes, spoil }) => {
    const on = random.pick(world.workers);
    return spoil(
      { on, error: "ENOSPC: no space left on device, write" },
      { cause: signs("WorkerFailing", on), shows: () => probes.failedOn(on) },
    );
  },
};

const badDeploy: Fault = {
  name: "bad-deploy",
  family: "task",
  text: "a job brings new code for a task, which fails everywhere",
  strike: async ({ skein, random, hold }) => {
    await (await skein.map(encode, numbers(12))).results();
    const job = await skein.map(brokenEncode, numbers(random.between(60, 200)));
    await hold({
      cause: signs("TaskFailing", "encode"),
      shows: async () => {
        const { backoff, failed } = (await job.view()).counts;
        return backoff + failed >= 10;
      },
    });
    await job.cancel();
  },
};

export const workFaults: readonly Fault[] = [
  killWorker,
  workerFails,
  {
    name: "node-removed",
    family: "worker",
    text: "an upgrade removes the Node that a worker runs on",
    strike: async ({ world: { cluster }, probes, folder, hold }) => {
      const node = join(folder, "node");
      copyFileSync(realpathSync(process.execPath), node);
      const where = ["--data", folder, ...cluster.urls.flatMap((url) => ["--master", url])];
      const worker = cluster.spawn(["worker", ...where, "--id", "w4", "--cpus", "1"], node);
      await slowly(() => probes.status(({ workers }) => workers.active === 4), "w4 did not join");
      rmSync(node);
      // A slot that is already running would hide the fault.
      for (const pid of descendantsOf(worker.pid ?? 0).slice(1)) tryKill(pid);
      await hold({
        cause: signs("WorkerAiling", "w4"),
        shows: () => probes.says("node no longer exists"),
      });
      await endProcess(worker, "SIGTERM");
    },
  },
  {
    name: "slot-killed",
    family: "worker",
    text: "the process that runs a worker's tasks is killed once",
    strike: async ({ world, random, hold }) => {
      const { pid = 0 } = world.cluster.worker(random.pick(world.workers));
      const slots = descendantsOf(pid).slice(1);
      for (const slot of slots) tryKill(slot);
      await hold({ cause: [], shows: () => slots.length > 0 && !slots.some(isAlive) });
    },
  },

  badDeploy,
  {
    name: "queue-paused",
    family: "task",
    text: "somebody pauses a queue, and forgets it",
    setup: { masters: 1 },
    dueMs: tenMinutes,
    strike: async ({ probes, hold }) => {
      await probes.client.setQueue(loadQueue, { paused: true, pausedReason: "license server" });
      await hold({
        cause: signs("QueuePaused", loadQueue),
        shows: () => probes.status(({ tasks }) => tasks.ready >= 12),
      });
      await probes.client.setQueue(loadQueue, { paused: false });
    },
  },
  {
    name: "needs-gpus",
    family: "task",
    text: "three tasks need two GPUs, and no worker has one",
    setup: { masters: 1 },
    dueMs: tenMinutes,
    strike: async ({ skein, hold }) => {
      const job = await skein.map(encode, numbers(3), { needs: { gpu: 2 } });
      await hold({
        cause: signs("NothingFits", "encode"),
        shows: async () => (await job.why(0)).stuck === true,
      });
      await job.cancel();
    },
  },
  {
    name: "tasks-slow",
    family: "task",
    text: "every task takes ten times as long",
    strike: async ({ probes, spoil }) => {
      const shows = () => probes.status(({ tasks }) => tasks.ready >= 9);
      await spoil({ delayMs: 4_000 }, { cause: [], shows });
      await sleep(4_000);
    },
  },

  pair(pauseLeader, workerFails),
  pair(killWorker, badDeploy),
];
