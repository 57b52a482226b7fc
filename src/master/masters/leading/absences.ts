// Forgets masters that have been away for long, so that trims and feature levels stop waiting for them. A
// master that returns joins again.
//
// On PostgreSQL, each deploy brings new ids, and the old ones never return. So masters are forgotten much
// sooner there, and so are workers (M5).

import type { State } from "../../../core/state.ts";
import { idsWithToken } from "../../../core/tokens/token-table.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { onNextTick, restTickMs } from "../../../lib/deadline.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { Standby } from "../peers/peers.ts";

export interface AbsencesOptions {
  readonly clock: Clock;
  readonly loop: Pick<Loop, "leads" | "peek" | "request" | "time">;
  readonly own: string;
  /** Undefined until the leader knows its standbys. */
  readonly live: () => readonly Standby[] | undefined;
  /** Set where machines are ephemeral. It returns whether an absent master was stopped. */
  readonly excuseOf?: ((id: string) => "stopped" | "maybeStopped" | undefined) | undefined;
}

const pollMs = 10_000;
const quickPollMs = 250;
/** If each leader is replaced within a minute, dead masters would otherwise displace live ones from the address lists. */
const awayMax = 8;
const workersPerPoll = 1_000;

export class AbsentMasters {
  readonly #options: AbsencesOptions;
  /** When the leader first found each master absent. */
  readonly #since = new Map<string, number>();
  #workersSeenAt = -Infinity;
  #cancel: CancelTimer;

  constructor(options: AbsencesOptions) {
    this.#options = options;
    this.#cancel = this.#pollLater();
  }

  stop(): void {
    this.#cancel();
  }

  #pollLater(): CancelTimer {
    const { clock, loop, excuseOf } = this.#options;
    const hasOthers = loop.leads && loop.peek(({ masters }) => masters.size > 1);
    const periodMs = !excuseOf ? pollMs : hasOthers ? quickPollMs : restTickMs;
    return onNextTick(clock, periodMs, () => this.#poll());
  }

  #poll(): void {
    const { clock, loop, own, live, excuseOf } = this.#options;
    this.#cancel = this.#pollLater();
    if (!loop.leads) return this.#since.clear();
    const standbys = live();
    if (!standbys) return;
    const here = new Set(standbys.map(({ id }) => id));
    const known = loop.peek((state) => [...state.masters.keys()]);
    const away = known.filter((id) => id !== own && !here.has(id));
    for (const id of this.#since.keys()) if (!away.includes(id)) this.#since.delete(id);
    const now = clock.now();
    for (const [index, id] of away.entries()) {
      const since = this.#since.get(id) ?? now;
      this.#since.set(id, since);
      if (now - since < this.#graceMs(id, away.length - index > awayMax)) continue;
      loop.request({ kind: "forgetMaster", id }, 64, () => {});
    }
    if (!excuseOf) return;
    // A standby that was only slow keeps its session, and so does not say hello again.
    for (const { id, incarnation, addresses, levels } of standbys) {
      if (known.includes(id)) continue;
      loop.request({ kind: "joinMaster", id, incarnation, addresses, levels }, 256, () => {});
    }
    if (now - this.#workersSeenAt < pollMs) return;
    this.#workersSeenAt = now;
    for (const worker of loop.peek((state) => vanishedWorkers(state, loop.time()))) {
      // The core refuses if the worker has returned, or may have the last copy of a blob.
      loop.request({ kind: "forgetWorker", worker }, 64, () => {});
    }
  }

  /** A master that has only handed over connects to the new leader within one poll. */
  #graceMs(id: string, isOneOfMany: boolean): number {
    const { excuseOf } = this.#options;
    if (!excuseOf) return limits.masterForgottenMs;
    const excuse = excuseOf(id);
    if (excuse === "stopped" || isOneOfMany) return quickPollMs;
    return excuse ? limits.leaseMs : limits.vanishedMs;
  }
}

/** A machine that has joined is meant to last, and an autoscaler needs its record to remove it. */
function vanishedWorkers(state: State, time: number): number[] {
  const joined = idsWithToken(state, "worker");
  return [...state.away]
    .flatMap((number) => state.workers.get(number) ?? [])
    .filter((one) => time - one.lostTime >= limits.vanishedMs)
    .filter((one) => !one.cordoned && !joined.has(one.info.id))
    .slice(-workersPerPoll)
    .map(({ number }) => number);
}
