// The real repair of archives (A11) on simulated disks, and the check of who may lead. What an archive was given
// also stands in for its master's history.

import type { Loop } from "../../src/master/deciding/loop/loop.ts";
import { canTakeOver } from "../../src/master/masters/leading/leadership.ts";
import {
  ArchiveRepair,
  type PeerArchive,
  type Prepared,
  type RepairPlan,
} from "../../src/master/storage/repair/archive-repair.ts";
import { isMoreComplete } from "../../src/master/storage/repair/ranges.ts";
import { rangesText } from "../../src/master/storage/store-error.ts";
import { limits } from "../../src/protocol/limits.ts";
import { SimArchive } from "./archive.ts";
import type { MasterLife } from "./master-life.ts";
import type { World } from "./world.ts";

const silenceMs = 2_000;

export function wireRepair(world: World, life: MasterLife, loop: Loop): ArchiveRepair {
  const { process, master } = life;
  const random = world.random.repairs;
  return new ArchiveRepair({
    clock: process.clock,
    log: world.log(process.name),
    own: master.id,
    loop,
    missing: () => master.disk.archive.missing,
    survey(done) {
      const peers = reachable(world, life).map((other): PeerArchive => {
        const { id, address, leads, disk } = other;
        const incarnation = other.life?.identity.incarnation ?? "";
        return { id, incarnation, address, leads, missing: disk.archive.missing, bytes: 0 };
      });
      const isAnySilent = peers.length < world.masters.length - 1;
      const ms = isAnySilent && random.chance(0.5) ? silenceMs : random.float() * 20;
      process.later(ms, "survey", () => done(peers));
    },
    prepare(plan, done) {
      let isDiscarded = false;
      const finish = begin(world, life, plan);
      const ms = random.float() * (!world.calm && random.chance(0.2) ? 20_000 : 500);
      process.later(ms, "repair", () => {
        if (isDiscarded) return;
        done(!world.calm && random.chance(0.15) ? new Error("the transfer broke") : finish());
      });
      return () => {
        isDiscarded = true;
        life.install = undefined;
      };
    },
    successors: () => (life.parts?.peers.live() ?? []).filter(canTakeOver).map(({ id }) => id),
    handOver: (to) => life.parts?.leadership.stepDown(to, () => {}),
  });
}

/** A master that is rebuilding its state does not respond to a request for its status. */
function reachable({ masters, network }: World, { master }: MasterLife) {
  return masters.filter((other) => {
    if (other === master || other.listening?.stopped !== false) return false;
    const wire = network.between(master.id, other.id);
    const isCut = wire.isBlocked(master.id) || wire.isBlocked(other.id);
    return !isCut && other.life?.parts?.loop.rebuilding === false;
  });
}

/** Does what repair-files.ts does. A copy is as old as its beginning, and a replay as its end. */
function begin(world: World, life: MasterLife, plan: RepairPlan): () => Prepared {
  const { disk, engine } = life.master;
  const wanted = [plan.from].flat().map(({ id }) => id);
  const sources = () => reachable(world, life).filter(({ id }) => wanted.includes(id));
  const repaired = new SimArchive(world);
  const source = plan.kind === "copy" ? sources()[0]?.disk : undefined;
  const snapshot = source?.newest;
  if (source) repaired.copy(source.archive);
  return () => {
    if (sources().length < wanted.length) return new Error("a source is unreachable");
    if (plan.kind === "replay") {
      const histories = sources().map((other) => other.disk.archive);
      if (!repaired.replay(disk.archive, histories)) return "unavailable";
    }
    const start = [...disk.snapshots, ...(snapshot ? [snapshot] : [])]
      .filter(({ index }) => index <= repaired.added)
      .toSorted((a, b) => b.index - a.index)[0];
    if (!start || start.index < engine.view.trimmed) return new Error("the journal was trimmed");
    if (!isMoreComplete(repaired.missing, disk.archive.missing)) return new Error("it has gaps");
    life.install = () => {
      world.timeline.trace(`${life.master.id} installs an archive from ${wanted.join(", ")}`);
      disk.archive.copy(repaired);
      disk.snapshots = [start];
    };
    return "ready";
  };
}

/** A master with a gap must not win an election while another has the batches, unless it waited for that one. */
export function checkElected(world: World, { master }: MasterLife, loop: Loop): void {
  const { missing, changedAt } = master.disk.archive;
  if (missing.length === 0) return;
  const { index, masters } = loop.peek((state) => state);
  const silentMs = world.store.storedAt(index) - world.store.storedAt(index - 1);
  if (silentMs >= 0.95 * limits.catchUpMs) return;
  // News of a later repair may not have arrived yet.
  const better = world.masters.find(({ id, disk: { archive } }) => {
    const isKnown = masters.has(id) && archive.changedAt < changedAt;
    return isKnown && isMoreComplete(archive.missing, missing);
  });
  world.check(
    !better,
    `A11: ${master.id} leads without ${rangesText(missing)}, which ${better?.id} has`,
  );
}
