// Replaces a leader that reaches its journal, but that neither its workers nor this standby can reach (L8). Such a
// leader gets no reports, so the standby applies the rule of reach-watch.ts itself. It takes the leader's count from the
// journal, and stands for election instead of waiting for a hand-over. The journal fences the old leader as always.
//
// - The evidence is workers that reach this standby. So nothing happens if they are dead, or if this standby is the one
//   that is cut off.
// - On PostgreSQL the leader reads the reports from the database (L13), so a standby always counts as connected.
// - A leader forgets an absent master and then stops renewing its lease, which that master would take for its death.
//   So a process that has been apart from a live leader keeps renewing when it leads, until a standby connects.

import type { State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { WorkerReach } from "../../../protocol/peer-messages.ts";
import { plural } from "../../../text/format.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { servedWorkers } from "../../workers/reach.ts";
import type { Leadership } from "./leadership.ts";
import { cutOffAlert, cutOffWaitMs, isBetterPlaced, pauseMs, settledMs } from "./reach-watch.ts";

export interface IsolationPorts {
  readonly clock: Pick<Clock, "now" | "wall">;
  readonly log: Log;
  readonly loop: Pick<Loop, "peek" | "request">;
  leadership(): Pick<Leadership, "silentMs" | "challenge">;
  /** The workers that reach this standby. Undefined if it could not serve them. */
  reach(): WorkerReach | undefined;
}

/** Consecutive checks in one term that found no connection to its leader. */
interface Separation {
  readonly term: number;
  readonly since: number;
  /** Since when this standby has been better placed than the leader. */
  betterSince: number | undefined;
}

export class IsolationWatch {
  readonly #ports: IsolationPorts;
  #separation: Separation | undefined;
  #separatedAt = -Infinity;
  /** Why this master is standing against the leader of that term. */
  #challenge: { readonly term: number; readonly text: string } | undefined;
  #takeovers = 0;
  #isApart = false;

  constructor(ports: IsolationPorts) {
    this.#ports = ports;
  }

  /** Whether another master was alive but out of reach, and none has connected since. */
  get isApart(): boolean {
    return this.#isApart;
  }

  /** Call this while this master has a connection to the leader, and when a standby connects to it. */
  connected(): void {
    this.#isApart = false;
    this.#separation = undefined;
    this.#withdraw();
  }

  /** Standby: call this several times per second while it has no connection to the leader. */
  separated(): void {
    const { clock, loop } = this.#ports;
    const leadership = this.#ports.leadership();
    const now = clock.now();
    const { term, leader } = loop.peek((state) => state);
    const gapMs = now - this.#separatedAt;
    this.#separatedAt = now;
    if (gapMs > settledMs) this.#takeovers = 0;
    if (this.#separation?.term !== term || gapMs > pauseMs)
      this.#separation = { term, since: now, betterSince: undefined };
    const separation = this.#separation;
    this.#isApart ||=
      now - separation.since >= limits.cutOffMs && leadership.silentMs() <= limits.leaseMs;
    const reach = this.#ports.reach();
    const isBetter = !!reach?.unserved && isBetterPlaced(reach, loop.peek(reachOfLeader));
    separation.betterSince = isBetter ? (separation.betterSince ?? now) : undefined;
    if (now - (separation.betterSince ?? now) < cutOffWaitMs(this.#takeovers))
      return this.#withdraw();
    const workers = plural(reach?.unserved ?? 0, "worker");
    const text = `${workers} could reach a standby but not leader ${leader?.id}. The standby could not reach it either, and therefore took over.`;
    this.#challenge = { term, text };
    leadership.challenge(true);
  }

  /** This master has begun to lead. */
  elected(term: number): void {
    const { clock, log, loop } = this.#ports;
    const challenge = this.#challenge;
    this.#challenge = undefined;
    if (challenge?.term !== term - 1) return;
    this.#takeovers++;
    log.warn(challenge.text);
    loop.request(cutOffAlert(challenge.text, clock.wall()), 512, () => {});
  }

  #withdraw(): void {
    if (!this.#challenge) return;
    this.#challenge = undefined;
    this.#ports.leadership().challenge(false);
  }
}

/** The journal does not show the workers that the leader has rejected. A takeover for their sake backs off like any other. */
function reachOfLeader(state: State): WorkerReach {
  return { workers: servedWorkers(state), unserved: 0 };
}
