// Restores an older copy of the journal and the masters' disks while workers, their spools and clients keep
// running. Nothing that they remember from the erased period may become an outcome afterward.

import type { World } from "./world.ts";

/** Schedules one restore in some runs. It loses running work, so only profiles that allow that get one. */
export function planOlderCopy(world: World): void {
  const { timeline, knobs, random } = world;
  const { copies } = random;
  const mayBe = knobs.profile === "everything" && !knobs.damage && !knobs.corruption;
  if (!mayBe || !copies.chance(0.4)) return;
  timeline.after(knobs.faultsMs * 0.7 * copies.float(), "copy", () => {
    timeline.trace(`the data is copied at batch ${world.store.head.index}`);
    const back = copyOf(world);
    timeline.after(copies.between(200, 20_000), "older copy", () => {
      if (!world.calm) putBack(world, back);
    });
  });
}

function copyOf({ store, checker, replicas, masters }: World): readonly (() => void)[] {
  const disks = masters.map((master) => {
    const { disk } = master; // it may be lost meanwhile
    const back = disk.copied();
    return () => {
      master.disk = disk;
      back();
    };
  });
  return [store.copy(), checker.copy(), replicas.copy(), ...disks];
}

function putBack(world: World, back: readonly (() => void)[]): void {
  const { store, masters, clients, timeline } = world;
  const lost = store.head.index;
  for (const master of masters) master.crash();
  for (const restore of back) restore();
  for (const client of clients) client.forgotten();
  timeline.trace(`the copy of batch ${store.head.index} is put back after batch ${lost}`);
}
