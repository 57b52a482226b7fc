/** Held-out faults of workers and tasks, and pairs. Whoever studies one to repair a rule moves it out. */
import { nemeses } from "../../chaos/nemeses.ts";
import { leaderDied, signs, workers, workerSilent } from "../expected.ts";
import { fromNemesis, pair, tenMinutes, type Fault } from "../fault.ts";
import { numbers } from "../load.ts";
import { encode } from "../tasks/encode.ts";

const pauseWorker = fromNemesis("pause-worker", "worker", ({ probes }, victim) => ({
  ...workerSilent(victim),
  shows: () => probes.workersMissed(),
}));

const databaseDown: Fault = {
  name: "database-down",
  family: "task",
  text: "a database is down, so a task fails everywhere with the same code as before",
  strike: ({ probes, spoil }) =>
    spoil(
      { error: "connect ECONNREFUSED db:5432" },
      {
        cause: signs("TaskFailing", "render"),
        shows: async () => (await probes.failedOn("w1")) || probes.failedOn("w2"),
      },
    ),
};

export const heldWorkFaults: readonly Fault[] = [
  pauseWorker,
  {
    name: "worker-renamed",
    family: "worker",
    text: "a worker is killed, and comes back with another name",
    strike: async ({ world, random, probes, hold }) => {
      const id = random.pick(world.workers);
      await world.killWorker(id);
      world.cluster.startWorker("w4");
      await hold({ ...workerSilent(id), shows: () => probes.workersMissed() });
    },
  },
  {
    name: "all-workers-killed",
    family: "worker",
    text: "all workers are killed at once",
    strike: async ({ world, probes, hold }) => {
      await Promise.all(world.workers.map((id) => world.killWorker(id)));
      await hold({
        cause: [...workerSilent(...workers).cause, ...signs(["NoWorker", "WorkersSilent"])],
        shows: () => probes.workersMissed(3),
      });
      for (const id of world.workers) world.startWorker(id);
    },
  },
  {
    name: "worker-crashes-tasks",
    family: "worker",
    text: "on one worker, the kernel kills the process of most tasks",
    strike: ({ world, random, probes, spoil }) => {
      const on = random.pick(world.workers);
      return spoil(
        { on, share: 0.8, signal: "SIGKILL" },
        { cause: signs("WorkerFailing", on), shows: () => probes.failedOn(on) },
      );
    },
  },
  {
    name: "only-worker-fails",
    family: "worker",
    text: "every task fails on the only worker",
    setup: { masters: 1, workers: 1 },
    strike: ({ probes, spoil }) =>
      spoil(
        { error: "EACCES: permission denied, open '/mnt/assets/scene.blend'" },
        {
          cause: [
            ...signs("WorkerFailing", "w1"),
            { kind: "TaskFailing", about: ["render", "w1"], says: "w1" },
          ],
          shows: () => probes.failedOn("w1"),
        },
      ),
  },

  databaseDown,
  {
    name: "workers-too-small",
    family: "task",
    text: "a job needs two CPUs, and each worker has one",
    setup: { masters: 1 },
    dueMs: tenMinutes,
    strike: async ({ skein, random, hold }) => {
      const job = await skein.map(encode, numbers(random.between(1, 50)), { needs: { cpu: 2 } });
      await hold({
        cause: signs("NothingFits", "encode"),
        shows: async () => (await job.why(0)).stuck === true,
      });
      await job.cancel();
    },
  },
  {
    name: "tasks-flaky",
    family: "task",
    text: "a fifth of the attempts fail, on all workers alike",
    strike: ({ probes, spoil }) =>
      spoil(
        { share: 0.2, error: "socket hang up" },
        {
          cause: [],
          shows: async () => {
            const { items } = await probes.client.workers();
            return items.reduce((sum, { lastHour }) => sum + lastHour.failed, 0) >= 3;
          },
        },
      ),
  },

  {
    name: "kill-leader-and-worker",
    family: "pair",
    text: nemeses["kill-leader-and-worker"].text,
    strike: ({ world, random, probes, hold }) =>
      nemeses["kill-leader-and-worker"].strike(world, random, async () => {
        const id = world.harms.find(({ who }) => who === "worker")?.name ?? "";
        await Promise.all([
          hold({ ...leaderDied, shows: () => probes.deposed() }),
          hold({ ...workerSilent(id), shows: () => probes.workersMissed() }),
        ]);
      }),
  },
  pair(pauseWorker, databaseDown),
];
