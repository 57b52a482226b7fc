/** Faults in PostgreSQL and in the connections to it, and the loss of disks, which only this engine survives. */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { databaseName } from "./database.ts";
import { cutLeaderFrom } from "./engine-nemeses.ts";
import type { Harm } from "./history.ts";
import type { Nemesis } from "./nemesis.ts";
import type { World } from "./world.ts";

/** The round's own files in the cluster's folder. */
const ofTheRound = new Set(["runs", "whims"]);

export const postgresNemeses = {
  "delete-all": {
    text: "all masters and workers are killed, and start on empty disks",
    postgres: true,
    strike: async (world, random, hold) => {
      await Promise.all([
        ...world.masters.map((master) => world.killMaster(master)),
        ...world.workers.map((id) => world.killWorker(id)),
      ]);
      const { dir } = world.cluster;
      for (const name of await readdir(dir)) {
        if (!ofTheRound.has(name)) await rm(join(dir, name), { recursive: true, maxRetries: 5 });
      }
      await hold(random.between(0, 1_000));
      await Promise.all(world.masters.map((master) => world.startMaster(master)));
      for (const id of world.workers) world.startWorker(id);
    },
  },
  "delete-leader": {
    text: "the leader is killed, and starts on an empty disk",
    postgres: true,
    strike: async (world, random, hold) => {
      const leader = await world.cluster.leader();
      await world.killMaster(leader);
      await rm(leader.own, { recursive: true, maxRetries: 5 });
      await hold(random.between(0, 2_000));
      await world.startMaster(leader);
    },
  },
  "crash-postgres": {
    text: "PostgreSQL crashes and recovers",
    postgres: true,
    strike: async (world, random, hold) => {
      note(world, "killed");
      await world.database.primary.crash();
      await hold(random.between(0, 2_000));
      await world.database.heal();
    },
  },
  "pause-postgres": {
    text: "PostgreSQL stands still, for longer than a call waits or not, and goes on",
    postgres: true,
    strike: async (world, random, hold) => {
      note(world, "stopped");
      world.database.primary.signal("SIGSTOP");
      await hold(random.between(300, 7_000));
      await world.database.heal();
      note(world, "continued");
    },
  },
  "promote-standby": {
    text: "PostgreSQL is lost with commits that its synchronous standby lacks, and the standby is promoted",
    postgres: true,
    strike: async (world, random, hold) => {
      const standby = await world.database.addStandby();
      await hold(random.between(500, 1_500));
      // From here on, commits reach only the primary's disk, and must not be acknowledged.
      await standby.crash();
      await hold(random.between(100, 2_500));
      note(world, "killed");
      await world.database.failOver(() => hold(random.between(0, 1_000)));
    },
  },
  "cut-leader-postgres": {
    text: "the leader does not reach PostgreSQL, or does not hear it",
    postgres: true,
    strike: cutLeaderFrom(databaseName, () => [databaseName]),
  },
} as const satisfies Readonly<Record<string, Nemesis>>;

function note(world: World, kind: Harm["kind"]): void {
  world.note({ kind, who: "engine", name: databaseName, pid: world.database.primary.pid ?? 0 });
}
