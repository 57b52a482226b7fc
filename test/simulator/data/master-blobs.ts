// The real `Blobs` of one master process, over simulated ports.

import { Blobs } from "../../../src/master/data/blobs/blobs.ts";
import type { Loop } from "../../../src/master/deciding/loop/loop.ts";
import type { MasterLife } from "../master-life.ts";
import type { SimData } from "../world.ts";
import { blobOf } from "./knobs.ts";
import type { MasterCopies } from "./master-copies.ts";

/** Without `copies`, all masters are one machine with one store. */
export function masterBlobs(
  data: SimData,
  life: MasterLife,
  loop: Loop,
  copies?: MasterCopies,
): Blobs {
  const { process, master } = life;
  const live = () => (copies ? (life.parts?.peers.live() ?? []) : []);
  const { world, knobs, random, withMasters } = data;
  const blobs: Blobs = new Blobs({
    clock: process.clock,
    log: world.log(process.name),
    loop,
    isSilent: (worker) => life.parts?.sessions.liveness.isSilent(worker) === true,
    grant: () => "grant",
    probe({ id }, done) {
      const fails = data.fails(knobs.probeFails);
      process.later(random.float() * (fails ? 5_000 : world.knobs.latencyMs), "probe", () =>
        done(fails ? new Error("no answer") : { address: `http://${id}:7421` }),
      );
    },
    master: {
      id: master.id,
      host: copies?.machine.host ?? "masters",
      farStandbys: () => live().map(({ incarnation }) => incarnation),
      isOnFarStandby: (hash) =>
        live().length > 0 &&
        (withMasters.has(hash) || copies?.spread.standbysWith(hash).length !== 0),
      address: () => master.address,
      size: (hash) => (data.isWithMaster(master.id, hash) ? blobOf(hash).size : undefined),
      finds: () => false,
      workersChanged() {},
      hasRoom: () => knobs.mastersHaveRoom,
      take(hash, _size, done) {
        const peers = blobs.readers(hash);
        process.later(2 * random.float() * knobs.stepMs, "takes a copy", () => {
          const isHere = copies?.machine.disk.files.has(hash) ?? false;
          if (!isHere && !peers.some((peer) => data.sends(peer, hash))) return done(false);
          data.trace(`${process.name} gets`, hash);
          data.counts.mastersCopies++;
          (copies?.machine.disk.files ?? withMasters).add(hash);
          if (copies) copies.offer(hash, () => done(true));
          else done(true);
        });
      },
    },
  });
  copies?.askForMissing(blobs);
  return blobs;
}
