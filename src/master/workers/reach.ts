// Counts the workers that can reach this master, whatever its role. The leader compares its own count with each
// standby's, to find out that it is the one that is cut off (L8).
//
// - Only traffic in both directions counts, because a worker that gets no response runs nothing.
// - A worker that the leader rejects has reached it. Any other leader would reject it too.

import type { State, Worker } from "../../core/state.ts";
import { isSilent } from "../../core/workers/worker.ts";
import type { Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import type { WorkerReach } from "../../protocol/peer-messages.ts";
import type { WorkerSession } from "./session-ports.ts";

/** A rejected worker reconnects within 30 s. */
const rejectedMs = 45_000;
/** An application that cannot register its token asks again within this time. */
const applicantMs = 15_000;
/** A count visits every session, and a standby composes its `standing` for each payload that it copies. */
const recountMs = 200;

interface Expiry {
  readonly until: number;
  /** The first and the latest of the consecutive contacts that have postponed it. */
  readonly firstAt: number;
  readonly lastAt: number;
}

export class Reach {
  readonly #clock: Pick<Clock, "now">;
  readonly #sessions: () => Iterable<WorkerSession>;
  /** The keys are workers' ids and the hashes of tokens, respectively. */
  readonly #rejected = new Map<string, Expiry>();
  readonly #applicants = new Map<string, Expiry>();
  #counted: { readonly at: number; readonly reach: WorkerReach } | undefined;

  constructor(clock: Pick<Clock, "now">, sessions: () => Iterable<WorkerSession>) {
    this.#clock = clock;
    this.#sessions = sessions;
  }

  /** This leader has received the worker's registration, but has not accepted it. */
  rejected(id: string): void {
    this.#remember(this.#rejected, id, rejectedMs);
  }

  accepted(id: string): void {
    this.#rejected.delete(id);
  }

  deposed(): void {
    this.#rejected.clear();
  }

  /** An application has asked for its first token. It can open no session until a leader has registered that. */
  noteTokenRequest(tokenHash: string): void {
    this.#remember(this.#applicants, tokenHash, applicantMs);
  }

  count(state: State): WorkerReach {
    const now = this.#clock.now();
    if (!this.#counted || now - this.#counted.at >= recountMs)
      this.#counted = { at: now, reach: this.#recount(state, now) };
    return this.#counted.reach;
  }

  #recount(state: State, now: number): WorkerReach {
    const ids = new Set(this.#current(this.#rejected).keys());
    for (const session of this.#sessions())
      if (session.hello && isTwoWay(session, now)) ids.add(session.hello.id);
    // A script that has asked once and exited must not cause a hand-over.
    const applicants = [...this.#current(this.#applicants)].filter(
      ([hash, { firstAt, lastAt }]) =>
        lastAt - firstAt >= limits.cutOffMs && !state.tokens.has(hash),
    );
    let unserved = applicants.length;
    for (const id of ids)
      if (!isServed(state.workers.get(state.workerNumbers.get(id) ?? 0))) unserved++;
    return { workers: ids.size + applicants.length, unserved };
  }

  #remember(expiries: Map<string, Expiry>, key: string, ms: number): void {
    const now = this.#clock.now();
    const firstAt = this.#current(expiries).get(key)?.firstAt ?? now;
    expiries.delete(key);
    expiries.set(key, { until: now + ms, firstAt, lastAt: now });
  }

  /** Deletes what has expired. The entries are in the order in which they expire. */
  #current(expiries: Map<string, Expiry>): ReadonlyMap<string, Expiry> {
    for (const [key, { until }] of expiries) {
      if (until > this.#clock.now()) break;
      expiries.delete(key);
    }
    return expiries;
  }
}

/** A worker registers only in response to the leader, and stops sending when it hears nothing. */
function isTwoWay({ phase, openedAt, heardAt }: WorkerSession, now: number): boolean {
  if (phase === "closed" || now - heardAt > limits.suspectAfterMs) return false;
  return phase !== "greeted" || heardAt - openedAt > limits.suspectAfterMs;
}

/** How many workers reach the leader, according to the journal. */
export function servedWorkers({ workers }: State): number {
  return [...workers.values()].filter(isServed).length;
}

function isServed(worker: Worker | undefined): boolean {
  return !!worker && worker.state !== "lost" && worker.state !== "gone" && !isSilent(worker);
}
