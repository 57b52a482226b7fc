// Chooses the replica for a call (G3): of two random ones, the one with fewer calls
// (Michael Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing", 2001).

import type { Call, Replica } from "./call.ts";

const states = ["ready", "sick", "silent"] as const;

export class ReplicaPicker {
  readonly #random: () => number;

  /** `random` yields [0, 1). */
  constructor(random: () => number) {
    this.#random = random;
  }

  /** Returns undefined if the call has to wait. */
  choose(replicas: readonly Replica[], call: Call, now: number): Replica | undefined {
    const { fn } = call.request;
    if (call.tried.length === 0) {
      // Usually both are fine, and the others need not be checked.
      const [a, b] = this.#drawTwo(replicas);
      if (isHealthy(a, fn, now) && isHealthy(b, fn, now)) return lighter(a, b, now);
    }
    const withRoom = candidates(replicas, fn, now).filter((one) => one.hasRoom(now));
    const [a, b] = this.#drawTwo(awayFromFailures(withRoom, call, now));
    return a && b && lighter(a, b, now);
  }

  /** The two differ unless there is only one. */
  #drawTwo(replicas: readonly Replica[]): [Replica | undefined, Replica | undefined] {
    const count = replicas.length;
    if (count < 2) return [replicas[0], replicas[0]];
    const first = Math.floor(this.#random() * count);
    const second = (first + 1 + Math.floor(this.#random() * (count - 1))) % count;
    return [replicas[first], replicas[second]];
  }
}

/**
 * The replicas in the best state that any replica is in. A call waits for a full healthy replica rather than use an
 * unhealthy one.
 */
export function candidates(
  replicas: readonly Replica[],
  fn: string | undefined,
  now: number,
): readonly Replica[] {
  const usable = replicas.filter((one) => one.serves(fn) && one.breaker.allows(now));
  for (const state of states) {
    const found = usable.filter((one) => one.listing.entry.state === state);
    if (found.length > 0) return found;
  }
  return usable;
}

function isHealthy(one: Replica | undefined, fn: string | undefined, now: number): one is Replica {
  if (one?.listing.entry.state !== "ready") return false;
  return one.hasRoom(now) && one.breaker.allows(now) && one.serves(fn);
}

function lighter(a: Replica, b: Replica, now: number): Replica {
  return b.weight(now) < a.weight(now) ? b : a;
}

/** The cause of a replica's failure may affect its entire worker, so replicas on other workers are preferred. */
function awayFromFailures(replicas: readonly Replica[], call: Call, now: number) {
  const { tried } = call;
  if (tried.length === 0) return replicas;
  const workers = new Set(tried.map((one) => one.listing.entry.worker));
  const elsewhere = replicas.filter((one) => !workers.has(one.listing.entry.worker));
  if (elsewhere.length > 0) return elsewhere;
  const untried = replicas.filter((one) => !tried.includes(one));
  return untried.length > 0 || now < call.returnAt ? untried : replicas;
}
