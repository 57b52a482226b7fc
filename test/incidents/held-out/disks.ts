/** Held-out faults of disks. Whoever studies one to repair a rule moves it out. */
import { mkdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { smallDisk } from "../../faults/tools.ts";
import { journalHiccup, leader, signs, workers, workerSilent } from "../expected.ts";
import { fromNemesis, type Fault } from "../fault.ts";
import { slowly } from "../probes.ts";
import { diskOf, onSmallDisk } from "../small-disk.ts";

export const heldDiskFaults: readonly Fault[] = [
  fromNemesis(
    "stalled-disk",
    "disk",
    ({ probes }) => ({ ...journalHiccup, shows: () => probes.submitTakes(1_000) }),
    { strikes: "once" },
  ),
  {
    name: "no-inodes",
    family: "disk",
    text: "the master's disk has free space, but no file can be created on it",
    setup: onSmallDisk,
    strike: async (scene) => {
      const { path } = diskOf(scene);
      const fill = join(path, "fill");
      mkdirSync(fill);
      for (let n = 0; statfsSync(path).ffree > 0; n++) writeFileSync(join(fill, String(n)), "");
      // A master needs new files for the output of tasks.
      const print = () => scene.probes.run(["echo", "done"]).catch(() => undefined);
      await scene.repeat(() => Promise.all([print(), sleep(2_000)]), {
        cause: signs(["DiskFull", "ArchiveTrouble", "JournalEngine"], leader),
        shows: () => statfsSync(path).ffree === 0,
      });
      rmSync(fill, { recursive: true });
    },
  },
  {
    name: "worker-disk-full",
    family: "disk",
    text: "the disk of a worker is full",
    setup: { mounts: true },
    strike: async ({ world, probes, repeat }) => {
      await using disk = smallDisk(24);
      if (!disk) throw new Error("no disk could be mounted");
      world.cluster.startWorker("w4", ["--data", disk.path]);
      await slowly(() => probes.status(({ workers }) => workers.active === 4), "w4 did not join");
      disk.fill();
      const print = () => probes.run(["sh", "-c", "sleep 0.3; echo done"]);
      await repeat(() => Promise.all([print(), print(), print(), print(), sleep(3_000)]), {
        cause: signs(["WorkerAiling", "WorkerFailing"], "w4"),
        shows: () => probes.says("its disk is full"),
      });
      disk.free();
      await world.endWorker("w4");
    },
  },
  {
    name: "power-cut",
    family: "disk",
    text: "the machine of the only master and of all workers loses its power",
    setup: onSmallDisk,
    strike: async (scene) => {
      const { world, probes } = scene;
      const disk = diskOf(scene);
      await world.cluster.killAll();
      await disk.losePower();
      await scene.hold({
        cause: signs("LeaderLost", leader),
        effects: [...workerSilent(...workers).cause, ...signs(["NoWorker", "WorkersSilent"])],
        shows: () => probes.mastersDead(),
      });
      disk.mount();
      await world.cluster.startMaster();
      for (const id of world.workers) world.startWorker(id);
    },
  },
];
