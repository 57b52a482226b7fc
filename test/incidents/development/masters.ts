/** Faults of masters, of etcd and of the network, for development. */
import { journalGone, journalHiccup, leader, leaderDied, leaderSilent } from "../expected.ts";
import { leaderUnreachable, signs, workerSilent } from "../expected.ts";
import { fiveMinutes, fromNemesis, type Fault } from "../fault.ts";
import { slowly } from "../probes.ts";

export const pauseLeader = fromNemesis("pause-leader", "leader", ({ probes }) => ({
  ...leaderSilent,
  shows: () => probes.deposed(),
}));

export const masterFaults: readonly Fault[] = [
  fromNemesis("kill-leader", "leader", ({ probes }) => ({
    ...leaderDied,
    shows: () => probes.deposed(),
  })),
  pauseLeader,
  fromNemesis(
    "kill-standby",
    "leader",
    ({ probes }, victim) => ({
      cause: signs("MasterAway", victim),
      shows: () => probes.masterMissed(),
    }),
    { dueMs: fiveMinutes },
  ),
  fromNemesis("kill-masters", "leader", ({ probes }) => ({
    ...leaderDied,
    shows: () => probes.mastersDead(),
  })),
  {
    name: "leader-stays-gone",
    family: "leader",
    text: "the leader is killed, and nobody starts it again",
    strike: async ({ world, probes, hold }) => {
      await world.killMaster(await world.cluster.leader());
      await hold({ ...leaderDied, shows: () => probes.deposed() });
    },
  },
  {
    name: "only-master-killed",
    family: "leader",
    text: "the only master is killed and started again",
    setup: { masters: 1 },
    strike: async ({ world: { cluster }, probes, hold }) => {
      await cluster.killMaster();
      await hold({ cause: signs("LeaderLost", leader), shows: () => probes.mastersDead() });
      await cluster.startMaster();
    },
  },

  fromNemesis("cut-leader-workers", "network", ({ probes }) => ({
    ...leaderUnreachable,
    shows: async () => (await probes.deposed()) || probes.workersMissed(),
  })),
  fromNemesis("cut-worker", "network", ({ probes }, victim) => ({
    ...workerSilent(victim),
    shows: () => probes.workersMissed(),
  })),
  {
    name: "cut-zone",
    family: "network",
    text: "the three workers of zone b reach no master",
    setup: { gates: true },
    strike: async ({ world, probes, hold }) => {
      const zone = ["w4", "w5", "w6"];
      for (const id of zone) world.cluster.startWorker(id, ["--label", "zone=b"]);
      await slowly(() => probes.status(({ workers }) => workers.active === 6), "no zone b");
      world.partition("worker", zone, { from: zone, there: "hold", back: "hold" });
      await hold({
        cause: [{ kind: "WorkersSilent", about: [], says: "zone b" }],
        effects: workerSilent(...zone).cause,
        shows: () => probes.workersMissed(3),
      });
      world.healLinks();
    },
  },

  fromNemesis("kill-member", "engine", ({ world }) => ({
    ...journalHiccup,
    shows: () => world.etcd.pids.includes(undefined),
  })),
  fromNemesis("pause-etcd-leader", "engine", ({ world }, victim) => ({
    ...journalHiccup,
    shows: async () => world.members[await world.etcd.leader()] !== victim,
  })),
  fromNemesis("kill-quorum", "engine", ({ probes }) => ({
    ...journalGone,
    shows: () => probes.submitTakes(5_000),
  })),
  fromNemesis("cut-leader-etcd", "engine", ({ probes }) => ({
    cause: signs(["LeaderSilent", "JournalEngine"], leader),
    effects: signs(["JournalSlow", "MasterAway"], leader),
    shows: () => probes.deposed(),
  })),
];
