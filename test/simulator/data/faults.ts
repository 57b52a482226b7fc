// Faults of the workers' disks, and of the network between workers.

import type { SimData } from "../world.ts";

export function injectDataFault({ world, random, knobs, counts }: SimData): void {
  const { timeline } = world;
  const worker = random.pick(world.workers);
  const { disk, life, node } = worker;
  const what = random.between(0, knobs.losesData ? 7 : 5);
  if (what <= 4) {
    disk.othersShare = random.pick([0, 0, 0.5, 0.82, 0.82, 0.97]);
    timeline.trace(`other programs fill ${disk.othersShare} of the disk of ${node}`);
  } else if (what === 5) {
    disk.cutUntil = timeline.now + random.between(500, 15_000);
    timeline.trace(`${node} can transfer nothing until ${Math.round(disk.cutUntil)}`);
  } else if (what === 6 && disk.files.size > 0) {
    timeline.trace(`${node} loses its disk`);
    counts.lostDisks++;
    world.killWorker(node, "machine");
    worker.spool = [];
    disk.destroy([...disk.files]);
  } else if (disk.files.size > 0 && life?.process.stopped === false) {
    const hash = random.pick([...disk.files]);
    timeline.trace(`${node} finds damage in ${hash.slice(0, 8)}`);
    disk.destroy([hash]);
    life.data?.blobs.lost([hash]);
  }
}
