// Decides which command serves a pool. The lease is not journaled: it lives in the leader's memory.
//
// The leader measures the lease from when a heartbeat arrives, and the command from when it sent that heartbeat, so the
// lease expires first on the command's side. A new leader trusts a command that claims to hold the lease. All other
// commands wait until any lease from an earlier leader must have expired.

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
