// Packs waiting jobs at random moments, in the masters' states and in their snapshots. The checker's own state is never
// packed, so its digests show any difference that packing makes (A13).

import { packPages } from "../../src/core/packing/pack.ts";
import type { State } from "../../src/core/state.ts";
import type { World } from "./world.ts";

export class Packer {
  /** How often a job was packed. */
  count = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Call this between two events. */
  packMasters(): void {
    const { masters, random } = this.#world;
    if (!random.packing.chance(0.2)) return;
    const state = random.packing.pick(masters).life?.parts?.loop.peek((own) => own);
    if (state) this.pack(state);
  }

  pack(state: State): void {
    const before = state.jobs.packedCount;
    state.jobs.markDueAfter(-1, Infinity);
    packPages(state, Infinity, () => this.#world.random.packing.chance(0.9));
    this.count += state.jobs.packedCount - before;
  }
}
