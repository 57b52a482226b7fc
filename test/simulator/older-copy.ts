// An older copy of the cluster's data is put back: the journal and what masters keep are as they were, while workers,
// their spools and clients live on. What they know of the lost time must not become an outcome of the new one.

import type { World } from "./world.ts";

/** Once in some runs. The loss of running work is a part of it, so it is only where that is no failure. */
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
