// Remembers request bodies that caused an internal error. The same body is refused for a minute (L1), so a
// retrying client cannot make the master rebuild its state over and over.

import { hash } from "node:crypto";
import type { Clock } from "../../../lib/clock.ts";
import { SkeinError } from "../../../protocol/errors.ts";

const poisonedMs = 60_000;
const bodiesMax = 1_024;

export class PoisonedBodies {
  readonly #clock: Clock;
  readonly #until = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  check(body: Uint8Array): void {
    if (this.#until.size === 0) return;
    const until = this.#until.get(hash("sha256", body)) ?? 0;
    if (until <= this.#clock.now()) return;
    throw new SkeinError("request_poisonous", "This request recently caused an internal error.");
  }

  /** Remembers the body if `error` is an internal error. */
  note(body: Uint8Array, error: unknown): void {
    if (!(error instanceof SkeinError) || error.code !== "internal") return;
    const now = this.#clock.now();
    for (const [known, until] of this.#until) if (until <= now) this.#until.delete(known);
    if (this.#until.size < bodiesMax) this.#until.set(hash("sha256", body), now + poisonedMs);
  }
}
