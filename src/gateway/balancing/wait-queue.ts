// The calls of one service that wait for a replica (G4), in the order in which they get one.

import { limits } from "../../protocol/limits.ts";
import type { Call } from "./call.ts";

export class WaitQueue {
  /** Calls that return from a replica have already waited once. They go first, and are never rejected. */
  readonly #returned = new Set<Call>();
  readonly #fresh = new Set<Call>();

  get size(): number {
    return this.#returned.size + this.#fresh.size;
  }

  /** Returns false if the wait queue is full. */
  add(call: Call): boolean {
    if (call.tried.length > 0) this.#returned.add(call);
    else if (this.size < limits.callsWaitingMax) this.#fresh.add(call);
    else return false;
    return true;
  }

  remove(call: Call): void {
    if (!this.#fresh.delete(call)) this.#returned.delete(call);
  }

  /** Calls may be removed during the iteration. */
  *[Symbol.iterator](): Iterator<Call> {
    yield* this.#returned;
    yield* this.#fresh;
  }
}
