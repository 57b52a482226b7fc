// The copies of blobs among masters with disks of their own. The leader's real `PayloadSpread` asks the standbys
// through the real `Peers`. This class stands in for relay.ts and payload-pull.ts, which use promises.

import type { Blobs } from "../../../src/master/data/blobs/blobs.ts";
import { PayloadSpread } from "../../../src/master/masters/payloads/payload-spread.ts";
import { limits } from "../../../src/protocol/limits.ts";
import type { MasterLife } from "../master-life.ts";
import type { SimData } from "../world.ts";
import type { MasterMachine } from "./master-machine.ts";

const pollMs = 100;

export class MasterCopies {
  readonly machine: MasterMachine;
  readonly spread: PayloadSpread;
  readonly #data: SimData;
  readonly #life: MasterLife;

  constructor(data: SimData, life: MasterLife, machine: MasterMachine) {
    this.#data = data;
    this.#life = life;
    this.machine = machine;
    this.spread = new PayloadSpread({
      clock: life.process.clock,
      peers: {
        live: () => life.parts?.peers.live() ?? [],
        fetch: (...what) => life.parts?.peers.fetch(...what) ?? false,
      },
      index: () => life.parts?.loop.durableIndex ?? 0,
    });
  }

  /** Has the standbys copy a blob, and calls `done` when one has it or the time is over. */
  offer(hash: string, done: () => void): void {
    const { clock } = this.#life.process;
    const until = clock.now() + limits.payloadSpreadMs;
    // No promise settles during a run, so the result is polled.
    this.spread.spread([hash]).catch(() => {});
    const poll = () => {
      if (this.spread.areSpread([hash]) || clock.now() >= until) done();
      else clock.after(pollMs, poll);
    };
    poll();
  }

  /** Copies a blob from any other master that can be reached. */
  fetch(hash: string, done: (isHere: boolean) => void): void {
    const { world, random, knobs, places } = this.#data;
    const { process, master } = this.#life;
    process.later(random.float() * knobs.stepMs, "copies from a master", () => {
      const isOffered = world.masters.some(
        ({ id, listening }) =>
          listening?.stopped === false &&
          places?.machineOf(id).disk.files.has(hash) === true &&
          (id === master.id || world.network.between(id, master.id).isSound),
      );
      if (isOffered) this.machine.disk.files.add(hash);
      done(isOffered);
    });
  }

  /** A new leader asks the other masters for what no worker has. */
  askForMissing(blobs: Blobs): void {
    for (const hash of blobs.summary().missingHashes) this.fetch(hash, () => {});
    this.#life.process.clock.after(1_000, () => this.askForMissing(blobs));
  }

  freed(index: number, hashes: readonly string[], unneeded: readonly string[]): void {
    this.spread.freed(index, hashes);
    for (const hash of unneeded) this.machine.disk.files.delete(hash);
  }
}
