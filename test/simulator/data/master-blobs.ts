// The real `Blobs` of one master process, over simulated ports.

import { Blobs } from "../../../src/master/blobs/blobs.ts";
import type { Loop } from "../../../src/master/loop/loop.ts";
import type { MasterLife } from "../master-life.ts";
import type { SimData } from "../world.ts";
import { blobOf } from "./knobs.ts";

export function masterBlobs(data: SimData, { process, master }: MasterLife, loop: Loop): Blobs {
  const { world, knobs, random, withMasters } = data;
  const blobs: Blobs = new Blobs({
    clock: process.clock,
    log: world.log(process.name),
    loop,
    grant: () => "grant",
    probe({ id }, done) {
      const fails = data.fails(knobs.probeFails);
      process.later(random.float() * (fails ? 5_000 : world.knobs.latencyMs), "probe", () =>
        done(fails ? new Error("no answer") : { address: `http://${id}:7421` }),
      );
    },
    master: {
      id: master.id,
      host: "masters",
      farStandbys: () => [],
      isOnFarStandby: () => false,
      address: () => master.address,
      size: (hash) => (withMasters.has(hash) ? blobOf(hash).size : undefined),
      finds: () => false,
      hasRoom: () => knobs.mastersHaveRoom,
      take(hash, _size, done) {
        const peers = blobs.readers(hash);
        process.later(2 * random.float() * knobs.stepMs, "takes a copy", () => {
          if (!peers.some((peer) => data.sends(peer, hash))) return done(false);
          data.trace(`${process.name} gets`, hash);
          data.counts.mastersCopies++;
          withMasters.add(hash);
          done(true);
        });
      },
    },
  });
  return blobs;
}
