/** Faults in etcd and in the connections to it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Nemesis } from "./nemesis.ts";
import type { World } from "./world.ts";

export const engineNemeses = {
  "kill-member": {
    text: "an etcd member is killed and started again",
    etcd: true,
    strike: async (world, random, hold) => {
      const at = random.between(0, world.members.length - 1);
      await world.killMember(at);
      await hold(random.between(0, 2_000));
      await world.startMember(at);
    },
  },
  "kill-etcd-leader": {
    text: "the etcd leader is killed and started again",
    etcd: true,
    strike: async (world, random, hold) => {
      const at = await world.etcd.leader();
      await world.killMember(at);
      await hold(random.between(0, 2_000));
      await world.startMember(at);
    },
  },
  "pause-etcd-leader": {
    text: "the etcd leader stands still, and goes on",
    etcd: true,
    strike: async (world, random, hold) => {
      const at = await world.etcd.leader();
      world.pauseMember(at);
      await hold(random.between(300, 4_000));
      world.resumeMember(at);
    },
  },
  "slow-etcd": {
    text: "the etcd leader stands still again and again for a moment, as on a slow disk",
    etcd: true,
    strike: async (world, random) => {
      const at = await world.etcd.leader();
      for (let burst = 0; burst < 10; burst++) {
        world.pauseMember(at);
        await sleep(random.between(50, 300));
        world.resumeMember(at);
        await sleep(random.between(10, 100));
      }
    },
  },
  "move-etcd-leader": {
    text: "another etcd member is made to lead",
    etcd: true,
    strike: async (world, random) => {
      const from = await world.etcd.leader();
      const others = world.members.map((_, at) => at).filter((at) => at !== from);
      const to = random.pick(others);
      world.note({ kind: "moved", who: "engine", name: world.members[to] ?? "", pid: 0 });
      // etcd may refuse during an election, which is disruption enough.
      await world.etcd.moveLeader(to).catch(() => {});
    },
  },
  "kill-quorum": {
    text: "two etcd members are killed: nothing can be decided until one is back",
    etcd: true,
    strike: async (world, random, hold) => {
      const spared = random.between(0, world.members.length - 1);
      const struck = world.members.map((_, at) => at).filter((at) => at !== spared);
      await Promise.all(struck.map((at) => world.killMember(at)));
      await hold(random.between(500, 3_000));
      await Promise.all(struck.map((at) => world.startMember(at)));
    },
  },
  "kill-both-leaders": {
    text: "the leader and the etcd leader are killed together",
    etcd: true,
    strike: async (world, random, hold) => {
      const leader = await world.cluster.leader();
      const at = await world.etcd.leader();
      await Promise.all([world.killMaster(leader), world.killMember(at)]);
      await hold(random.between(0, 2_000));
      await Promise.all([world.startMaster(leader), world.startMember(at)]);
    },
  },
  "cut-leader-etcd": {
    text: "the leader does not reach etcd, or does not hear it",
    etcd: true,
    gates: true,
    strike: cutLeaderFrom("etcd", (world) => world.members),
  },
  "cut-masters-etcd": {
    text: "no master reaches etcd",
    etcd: true,
    gates: true,
    strike: async (world, random, hold) => {
      const from = world.masters.map(({ id }) => id);
      const rule = { from, to: world.members, there: "hold", back: "hold" } as const;
      world.partition("master", ["masters|etcd"], rule);
      await hold(random.between(1_000, 3_000));
      world.healLinks();
    },
  },
} as const satisfies Readonly<Record<string, Nemesis>>;

export function cutLeaderFrom(
  engine: string,
  servers: (world: World) => readonly string[],
): Nemesis["strike"] {
  return async (world, random, hold) => {
    const { id } = await world.cluster.leader();
    const flows = random.pick([
      { there: "hold", back: "hold" },
      { there: "hold", back: "pass" },
      { there: "pass", back: "hold" },
      { there: "cut", back: "cut" },
    ] as const);
    world.partition("master", [`${id}|${engine}`], { from: [id], to: servers(world), ...flows });
    await hold(random.between(1_000, 4_000));
    world.healLinks();
  };
}
