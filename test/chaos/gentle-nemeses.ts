/** Graceful disruptions: SIGTERM and `step-down`. */
import type { Nemesis } from "./nemesis.ts";

export const gentleNemeses = {
  "end-leader": {
    text: "the leader is told to end, and started again",
    strike: async (world, random, hold) => {
      const leader = await world.cluster.leader();
      await world.endMaster(leader);
      await hold(random.between(0, 1_000));
      await world.startMaster(leader);
    },
  },
  "end-standby": {
    text: "a standby is told to end, and started again",
    masters: 2,
    strike: async (world, random, hold) => {
      const standby = random.pick(await world.cluster.standbys());
      await world.endMaster(standby);
      await hold(random.between(0, 500));
      await world.startMaster(standby);
    },
  },
  "end-worker": {
    text: "a worker is told to end, and started again",
    strike: async (world, random, hold) => {
      const id = random.pick(world.workers);
      await world.endWorker(id);
      await hold(random.between(0, 500));
      world.startWorker(id);
    },
  },
  "step-down": {
    text: "the leader is asked to give up its term",
    masters: 2,
    strike: async (world) => {
      await world.stepDown(await world.cluster.leader());
    },
  },
  "step-down-to": {
    text: "the leader is asked to give up its term for one that is named",
    masters: 2,
    strike: async (world, random) => {
      const { id } = random.pick(await world.cluster.standbys());
      await world.stepDown(await world.cluster.leader(), id);
    },
  },
} as const satisfies Readonly<Record<string, Nemesis>>;
