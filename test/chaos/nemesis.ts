/**
 * A nemesis injects one fault, or a few related ones, and then repairs them. A round strikes several times.
 * All randomness comes from the round's seed.
 */
import type { Random } from "../simulator/random.ts";
import type { World } from "./world.ts";

/** Waits between a fault and its repair. `ms` is the length in a chaos round; `npm run incidents` waits longer. */
export type Hold = (ms: number) => Promise<void>;

export interface Nemesis {
  /** A one-sentence description. */
  readonly text: string;
  /** The minimum number of masters. The default is 1. */
  readonly masters?: number;
  readonly etcd?: boolean;
  readonly postgres?: boolean;
  readonly gates?: boolean;
  readonly whims?: boolean;
  /** Declares silent workers lost sooner than usual, to keep the round short. */
  readonly silence?: boolean;
  readonly strike: (world: World, random: Random, hold: Hold) => Promise<void>;
}
