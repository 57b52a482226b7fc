// Settles who is right when a standby's digest differs from the leader's even after a rebuild (L10).
//
// - The true state is the fold of the journal. A recorded digest only reflects its writer's memory, so the
//   leader folds again from its own disk and compares the result with the digest it wrote.
// - A leader that cannot reproduce its digest has corrupt memory. It halts, and another master takes over.
// - A leader that can reproduce it continues: the standby's version or disk is at fault. But the leader halts
//   if a majority of the masters, counted with itself, disputes the digest.
// - Only the digests of the current term are this leader's. It ignores disputes about earlier ones.

import type { Log } from "../../../lib/log.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { Standby } from "../peers/peers.ts";

/** Two digests of the state before a batch: one recomputed from disk, and one recorded in the batch. */
export interface Refolded {
  readonly own: string;
  readonly recorded: string;
}

export interface DisputesPorts {
  readonly log: Log;
  loop(): Pick<Loop, "leads" | "electedIndex">;
  live(): readonly Pick<Standby, "id" | "doubts">[];
  /** Folds from disk up to a batch that contains a digest. */
  refold(index: number, done: (found: Refolded | Error) => void): void;
  readonly halt: (why: Error) => void;
}

export class DigestDisputes {
  readonly #ports: DisputesPorts;
  #folding = false;
  /** Index of the last batch whose digest this leader has reproduced. */
  #upheld = 0;

  constructor(ports: DisputesPorts) {
    this.#ports = ports;
  }

  /** Called when a standby reports its progress. */
  heard(): void {
    const { halt } = this.#ports;
    const loop = this.#ports.loop();
    if (!loop.leads) return;
    const live = this.#ports.live();
    const disputing = live.filter(({ doubts }) => doubts >= loop.electedIndex);
    if (disputing.length === 0) return;
    const who = disputing.map(({ id }) => id).join(", ");
    if (disputing.length * 2 > live.length + 1) {
      return halt(new Error(`this leader's state differs from the majority's (${who}); stopping`));
    }
    const index = Math.max(...disputing.map(({ doubts }) => doubts));
    if (this.#folding || index <= this.#upheld) return;
    this.#folding = true;
    this.#ports.refold(index, (found) => {
      this.#folding = false;
      this.#judge(index, who, found);
    });
  }

  #judge(index: number, who: string, found: Refolded | Error): void {
    const { log, halt } = this.#ports;
    const loop = this.#ports.loop();
    if (!loop.leads || index < loop.electedIndex) return;
    if (found instanceof Error) {
      return log.warn("failed to replay the journal to check a disputed digest", {
        index,
        error: found,
      });
    }
    const { own, recorded } = found;
    if (own !== recorded) {
      const what = `this leader's digest in batch ${index} is ${recorded}, but replaying its journal gives ${own}`;
      return halt(new Error(`${what}: its memory is corrupt; stopping`));
    }
    this.#upheld = index;
    const words = "a standby computed a different state digest; check its version and its disk";
    log.error(words, { standby: who, index, digest: own });
  }
}
