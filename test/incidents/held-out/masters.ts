/** Held-out faults of masters, of etcd and of the network. Whoever studies one to repair a rule moves it out. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Said } from "../../faults/tools.ts";
import { journalGone, journalHiccup, leader, leaderDied, leaderUnreachable } from "../expected.ts";
import { masters, signs, workers, workerSilent } from "../expected.ts";
import { fiveMinutes, fromNemesis, tenMinutes, whimsOf, type Fault } from "../fault.ts";

/** The limit of the alert SkeinClockSkew. */
const skewMs = 1_000;

export const heldMasterFaults: readonly Fault[] = [
  fromNemesis(
    "pause-standby",
    "leader",
    ({ probes }, victim) => ({
      cause: signs("MasterAway", victim),
      effects: signs("EventLoopLag", victim),
      shows: () => probes.masterMissed(),
    }),
    { dueMs: fiveMinutes },
  ),
  fromNemesis("kill-all", "leader", ({ probes }) => ({
    cause: leaderDied.cause,
    effects: [...workerSilent(...workers).cause, ...signs(["NoWorker", "WorkersSilent"])],
    shows: () => probes.mastersDead(),
  })),
  fromNemesis(
    "clock-step",
    "leader",
    ({ world }, victim) => {
      const { wallMs = 0 } = whimsOf(victim);
      const [id = ""] = victim.split(" ");
      return {
        cause: Math.abs(wallMs) > skewMs ? signs("ClockSkew", id) : [],
        shows: async () => {
          const url = world.masters.find((master) => master.id === id)?.url;
          const { headers } = await fetch(`${url}/healthz`, { method: "HEAD" });
          // The header is rounded down to a second.
          return Math.abs(Date.parse(headers.get("date") ?? "") + 500 - Date.now()) > 1_000;
        },
      };
    },
    { dueMs: fiveMinutes },
  ),
  {
    name: "leader-starved",
    family: "leader",
    text: "the leader stands still again and again for half a second, as on a busy machine",
    dueMs: tenMinutes,
    strike: async ({ world, random, probes, repeat }) => {
      const master = await world.cluster.leader();
      const stutter = async () => {
        master.pause();
        await sleep(random.between(400, 700));
        master.resume();
        await sleep(random.between(100, 300));
      };
      await repeat(stutter, {
        cause: signs(["EventLoopLag", "LeaderSilent"], leader),
        effects: signs("JournalSlow", leader),
        shows: () => probes.submitTakes(300),
      });
    },
  },
  {
    name: "older-copy",
    family: "leader",
    text: "the only master is killed, and an older copy of its data is put back",
    setup: { masters: 1 },
    strike: async ({ world: { cluster }, probes, folder, hold }) => {
      const copy = join(folder, "copy");
      await cluster.stopMaster();
      cpSync(cluster.dir, copy, { recursive: true });
      await cluster.startMaster();
      await sleep(8_000);
      await cluster.killMaster();
      await hold({
        // The copy ends with a master that was told to end, so only the workers know more.
        cause: [...leaderDied.cause, ...signs("WorkerLost", ...workers)],
        shows: () => probes.mastersDead(),
      });
      rmSync(cluster.dir, { recursive: true });
      cpSync(copy, cluster.dir, { recursive: true });
      await cluster.startMaster();
    },
  },
  {
    name: "copy-beside-original",
    family: "leader",
    text: "somebody starts a copy of the master's data directory beside the master",
    setup: { masters: 1 },
    strike: async ({ world: { cluster }, folder, hold }) => {
      const copy = join(folder, "copy");
      const master = await cluster.leader();
      // The files must not change while they are copied.
      master.pause();
      cpSync(cluster.dir, copy, { recursive: true });
      master.resume();
      const twin = new Said(["master", "--data", copy, "--port", "0", "--log-format", "text"]);
      await hold({ cause: [], shows: () => twin.stderr.includes("this data directory is a copy") });
      await twin.ended(0);
    },
  },

  fromNemesis("cut-leader", "network", ({ probes }) => ({
    ...leaderUnreachable,
    shows: async () => (await probes.deposed()) || probes.workersMissed(),
  })),
  fromNemesis(
    "cut-leader-standbys",
    "network",
    ({ probes }) => ({
      cause: [...signs("MasterAway", ...masters), ...signs("LeaderSilent", leader)],
      shows: async () => (await probes.deposed()) || probes.masterMissed(),
    }),
    { dueMs: fiveMinutes },
  ),
  {
    name: "cut-two-workers",
    family: "network",
    text: "a firewall resets all connections of two workers",
    setup: { gates: true },
    strike: async ({ world, random, probes, hold }) => {
      const spared = random.pick(world.workers);
      const from = world.workers.filter((id) => id !== spared);
      world.partition("worker", from, { from, there: "cut", back: "cut" });
      await hold({ ...workerSilent(...from), shows: () => probes.workersMissed(2) });
      world.healLinks();
    },
  },

  fromNemesis("kill-etcd-leader", "engine", ({ world }) => ({
    ...journalHiccup,
    shows: () => world.etcd.pids.includes(undefined),
  })),
  fromNemesis(
    "slow-etcd",
    "engine",
    ({ probes }) => ({
      cause: signs("JournalSlow", ...masters),
      effects: signs("LeaderSilent", ...masters),
      shows: () => probes.submitTakes(150),
    }),
    { dueMs: tenMinutes, strikes: "again" },
  ),
  fromNemesis("kill-both-leaders", "engine", ({ probes }) => ({
    cause: leaderDied.cause,
    effects: signs(["MasterAway", "JournalEngine", "JournalSlow"], ...masters),
    shows: () => probes.deposed(),
  })),
  fromNemesis("cut-masters-etcd", "engine", ({ probes }) => ({
    ...journalGone,
    shows: () => probes.submitTakes(5_000),
  })),
];
