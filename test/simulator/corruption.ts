// Flips a bit in one master's memory, so that its state silently differs from the journal's fold (L10). The
// master may be the leader, become it, or stay a standby. A restart or a rebuild repairs it.
//
// No other master may halt because of it, and some master must lead in the end.

import type { MasterLife } from "./master-life.ts";
import type { SimMaster } from "./master.ts";
import type { World } from "./world.ts";

export class Corruption {
  readonly life: MasterLife;
  /** True until the state is rebuilt. */
  lasts = true;
  /** The corruption was detected, and the master halted. */
  met = false;
  readonly #world: World;

  constructor(world: World, life: MasterLife) {
    this.#world = world;
    this.life = life;
    world.timeline.trace(`from here on the memory of ${life.process.name} is corrupt`);
    // No decision depends on this count, so all other checks still apply.
    life.parts?.loop.peek((state) => state.totals.submitted++);
  }

  /** Whether this writer was ever corrupt, so that its batches may carry a wrong digest. */
  isBy(by: string): boolean {
    const { id, incarnation } = this.life.identity;
    return by === `${id} ${incarnation}`;
  }

  has(life: MasterLife | null): boolean {
    return this.lasts && this.life === life;
  }

  rebuilt(life: MasterLife): void {
    if (this.life === life) this.lasts = false;
  }

  /** Only the corrupt master may halt. A supervisor restarts it. */
  explains(master: SimMaster, why: Error): boolean {
    if (master.life !== this.life || !/digest|state differs|memory/.test(why.message)) return false;
    this.met = true;
    this.lasts = false;
    this.#world.timeline.trace(`${master.id} stops: ${why.message}`);
    return true;
  }
}

/** Schedules one corruption per run. The leader is hit more often than the others. */
export function planCorruption(world: World): void {
  const { timeline, random, knobs, masters } = world;
  const ms = knobs.faultsMs * (0.1 + 0.7 * random.faults.float());
  timeline.after(ms, "a bit flips", () => {
    const master = (random.faults.chance(0.5) && world.leader) || random.faults.pick(masters);
    // While the journal knows one master, nobody can outvote its digest, and every replay must halt (L10).
    const known = master.life?.parts?.loop.peek((state) => state.masters.size) ?? 0;
    if (master.life && known > 1) world.corruption = new Corruption(world, master.life);
  });
}
