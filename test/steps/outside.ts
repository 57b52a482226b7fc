// The world outside the function: the ledger of effects, the providers that fail, and reads that take any time.

import type { Random } from "../simulator/random.ts";
import { VirtualClock } from "./clock.ts";
import { Declined, hour, type Act } from "./programs.ts";

export interface Effect {
  readonly name: string;
  readonly key?: string;
  /** The name of its step in the version that ran it. */
  readonly called?: string;
}

export class Outside {
  readonly clock = new VirtualClock();
  readonly random: Random;
  /** One line for each time that a step's function was called. */
  readonly ledger: Effect[] = [];
  /** The effects that came before what they depend on. */
  readonly early: string[] = [];
  /** The steps that never succeed. */
  readonly failing = new Set<string>();
  /** The events that the reference has been sent. */
  readonly sent = new Set<string>();
  readonly #runs = new Map<string, number>();
  send: (event: string) => void = () => {};

  constructor(random: Random) {
    this.random = random;
  }

  note(name: string, step?: Omit<Effect, "name">): number {
    this.ledger.push({ name, ...step });
    this.#runs.set(name, (this.#runs.get(name) ?? 0) + 1);
    return this.#runs.get(name) ?? 0;
  }

  /** The function of a step. The time is drawn anew for each run. */
  async perform(
    name: string,
    { after, failures = 0, sends }: Act,
    step?: Omit<Effect, "name">,
  ): Promise<string> {
    if (after !== undefined && !this.#runs.has(after)) this.early.push(name);
    const runs = this.note(name, step);
    if (failures === Infinity) this.failing.add(name);
    if (sends !== undefined && runs === 1)
      this.clock.after(hour + this.random.between(0, 2_000), () => this.send(sends));
    await this.clock.pause(this.random.pick([1, 50, 900]));
    if (runs <= failures) throw new Declined(`${name} was declined`);
    return name;
  }

  /** A cache hit ends without yielding to the event loop. */
  readMs(kind?: string): number | undefined {
    if (kind === "cached" && this.random.chance(0.6)) return undefined;
    return this.random.pick([0, 5, 20, 1_500, 8_000, 14_000]);
  }
}
