/** Faults of disks, for development. */
import { execFileSync } from "node:child_process";
import { rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { journalHiccup, leader, signs, workers } from "../expected.ts";
import { fromNemesis, tenMinutes, whimsOf, type Fault } from "../fault.ts";
import { diskOf, onSmallDisk } from "../small-disk.ts";

/** The limit of the alert SkeinJournalSlow. */
const slowMs = 50;

export const diskFaults: readonly Fault[] = [
  fromNemesis(
    "slow-disk",
    "disk",
    ({ probes }, victim) => {
      const { syncMs = 0 } = whimsOf(victim);
      const expected = syncMs > slowMs ? { cause: signs("JournalSlow", leader) } : journalHiccup;
      const effects = signs(["ArchiveTrouble", "LeaderSilent"], leader);
      return { effects, ...expected, shows: () => probes.submitTakes(syncMs) };
    },
    { dueMs: tenMinutes },
  ),
  {
    name: "disk-full",
    family: "disk",
    text: "another program fills the master's disk, except for a few megabytes",
    setup: onSmallDisk,
    strike: async (scene) => {
      const { path } = diskOf(scene);
      const { bavail, bsize } = statfsSync(path);
      const bytes = bavail * bsize - scene.random.between(8, 40) * 2 ** 20;
      execFileSync("fallocate", ["--length", String(bytes), join(path, "fill")]);
      await scene.hold({
        cause: signs("DiskFull", leader),
        shows: () => scene.probes.says("submits are rejected"),
      });
      rmSync(join(path, "fill"));
    },
  },
  {
    name: "disk-read-only",
    family: "disk",
    text: "the only master's disk turns read-only, so the master halts until it is mounted again",
    setup: onSmallDisk,
    strike: async (scene) => {
      const disk = diskOf(scene);
      disk.abort();
      await scene.hold({
        cause: signs(["LeaderLost", "JournalEngine"], leader),
        effects: signs("ArchiveTrouble", leader),
        shows: () => scene.probes.mastersDead(),
      });
      await scene.world.cluster.killMaster();
      await disk.unplug();
      disk.mount();
      await scene.world.cluster.startMaster();
    },
  },
  {
    name: "result-too-large",
    family: "disk",
    text: "the master's disk has no room for the output of a task",
    setup: { ...onSmallDisk, workerArgs: ["--data-max", "0"] },
    strike: async ({ probes, hold }) => {
      const job = await probes.run(["sh", "-c", "head -c 250000000 /dev/zero > $SKEIN_OUT/x"]);
      await hold({
        cause: [...signs("DiskFull", leader), ...signs("ResultsWait")],
        effects: signs("WorkerAiling", ...workers),
        shows: () => probes.says("has no space for its 238 MiB"),
      });
      await probes.client.cancelJob(job);
    },
  },
];
