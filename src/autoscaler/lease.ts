// Decides which command serves a pool. The lease is not journaled: it lives in the leader's memory.
//
// The leader counts it from the arrival of a heartbeat, and the command from its sending, so the command's ends first.
// A new leader believes a command that says that it serves. All others wait until an old lease must have ended.

import type { PoolHeartbeat } from "../protocol/services/pool-routes.ts";

export class Lease {
  readonly #leaseMs: number;
  #holder: string | undefined;
  #until: number;

  /** `unknownUntil` is the time until which a lease from an earlier leader may hold. */
  constructor(leaseMs: number, unknownUntil: number) {
    this.#leaseMs = leaseMs;
    this.#until = unknownUntil;
  }

  isHeld(now: number): boolean {
    return this.#holder !== undefined && now < this.#until;
  }

  /** Returns whether this command may serve the pool. */
  take(now: number, { command, state }: Pick<PoolHeartbeat, "command" | "state">): boolean {
    const isOwn = this.#holder === undefined ? state !== "waiting" : this.#holder === command;
    if (!isOwn && now < this.#until) return false;
    this.#holder = command;
    this.#until = state === "stopping" ? now : now + this.#leaseMs;
    return true;
  }
}
