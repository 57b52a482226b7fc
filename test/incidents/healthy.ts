/** Rounds without a fault, but with much normal activity. None may cause an incident. */
import { setTimeout as sleep } from "node:timers/promises";
import { nemeses, type NemesisName } from "../chaos/nemeses.ts";
import type { Nemesis } from "../chaos/nemesis.ts";
import type { Fault } from "./fault.ts";
import { loadQueue, numbers } from "./load.ts";
import { slowly } from "./probes.ts";
import type { Scene } from "./scene.ts";
import { brokenEncode } from "./tasks/encode-broken.ts";
import { encode } from "./tasks/encode.ts";

const family = "healthy";

export const healthyRounds: readonly Fault[] = [
  gentle("end-leader", ({ probes }) => probes.deposed()),
  gentle("end-standby"),
  gentle("end-worker"),
  gentle("step-down", ({ probes }) => probes.deposed()),
  gentle("step-down-to", ({ probes }) => probes.deposed()),
  gentle("move-etcd-leader"),
  ...(["end-leader", "end-standby", "end-worker"] as const).map((name) => ({
    ...gentle(name),
    name: `${name}-on-postgres`,
    setup: { postgres: true, masters: 2 },
  })),
  {
    name: "drains",
    family,
    text: "workers are cordoned, drained and started again",
    strike: (scene) => scene.repeat(() => drainOne(scene)),
  },
  {
    name: "rolling-restart",
    family,
    text: "all masters and workers are restarted, one after the other",
    strike: (scene) => scene.repeat(() => restartAll(scene)),
  },
  {
    name: "rolling-upgrade",
    family,
    text: "a cluster of the previous release is upgraded, one process after the other",
    setup: { previousRelease: true },
    strike: async (scene) => {
      scene.install();
      await Promise.all([restartAll(scene), sleep(scene.lengthMs)]);
    },
  },
  {
    ...gentle("end-leader", ({ probes }) => probes.deposed()),
    name: "only-master-restarted",
    text: "the only master is told to end, and started again",
    setup: { masters: 1 },
  },
  {
    name: "laptop-sleeps",
    family,
    text: "the wall clock of every process jumps by eight hours, as after a night's sleep",
    setup: { masters: 1, workers: 1, whims: true },
    strike: async ({ world, lengthMs }) => {
      const night = { wallMs: 8 * 3_600_000 };
      world.whims("client", "m1", world.cluster.master, night);
      world.whims("client", "w1", world.cluster.worker("w1"), night);
      await sleep(lengthMs);
    },
  },
  {
    name: "full-queue",
    family,
    text: "a queue is paused for a moment, and then stays full and refuses submits",
    strike: async ({ probes: { client }, skein, lengthMs }) => {
      await client.setQueue(loadQueue, { paused: true, queuedMax: 100 });
      await skein.map(encode, numbers(5_000), { queue: loadQueue });
      await sleep(5_000);
      await client.setQueue(loadQueue, { paused: false, runningMax: 2 });
      await sleep(lengthMs);
    },
  },
  {
    name: "failing-jobs",
    family,
    text: "some jobs have a few bad inputs, one is cancelled, and a command exits with an error",
    strike: (scene) => scene.repeat(() => failSome(scene)),
  },
  {
    name: "new-task-never-works",
    family,
    text: "somebody tries a new task again and again, and it never works",
    strike: ({ repeat, skein }) =>
      repeat(async () => {
        const job = await skein.map(brokenEncode, numbers(12), { retry: { attempts: 1 } });
        await slowly(async () => (await job.view()).state === "failed", "the job did not fail");
        await sleep(3_000);
      }),
  },
];

function gentle(name: NemesisName, shows?: (scene: Scene) => Promise<boolean>): Fault {
  const { text, etcd = false, masters: least = 1, strike }: Nemesis = nemeses[name];
  const masters = least + 1;
  return {
    name,
    family,
    text,
    setup: { etcd, masters },
    strike: async (scene) => {
      await scene.repeat(async () => {
        await strike(scene.world, scene.random, (ms) => sleep(ms));
        await sleep(scene.random.between(6_000, 12_000));
      });
      if (shows && !(await shows(scene))) throw new Error("the activity had no effect");
    },
  };
}

async function drainOne({ world, random, probes }: Scene): Promise<void> {
  const { client } = probes;
  const id = random.pick(world.workers);
  await client.cordonWorker(id);
  await sleep(random.between(2_000, 12_000));
  await client.drainWorker(id);
  const hasExited = () => Promise.resolve(world.cluster.worker(id).exitCode !== null);
  await slowly(hasExited, "the drained worker did not exit");
  world.startWorker(id);
  await slowly(async () => (await client.worker(id)).connected, "the worker did not come back");
  if ((await client.worker(id)).state !== "active") await client.cordonWorker(id, { undo: true });
}

async function restartAll({ world, probes }: Scene): Promise<void> {
  for (const master of world.masters) {
    await world.endMaster(master);
    await world.startMaster(master);
    await sleep(3_000);
  }
  for (const id of world.workers) {
    await world.endWorker(id);
    world.startWorker(id);
    const isBack = async () => (await probes.client.worker(id)).state === "active";
    await slowly(isBack, "the worker did not come back");
  }
}

async function failSome({ skein, probes, random }: Scene): Promise<void> {
  await (await skein.map(encode, numbers(12))).results();
  const bad = random.between(1, 2);
  const clips = numbers(12).map((clip) => clip - bad);
  const job = await skein.map(encode, clips);
  await probes.run(["false"]);
  await probes.client.cancelJob(await probes.run(["sleep", "60"]));
  await slowly(async () => (await job.view()).state === "failed", "the job did not fail");
}
