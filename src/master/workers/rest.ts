// The idle mode of one worker's session, called a rest (W19). While the worker has no attempts, the master sends `rest`
// instead of pings, and the worker only responds. All sessions are asked on the same tick, so each side wakes once per
// period.
//
// - An order is withheld until a resting worker has shown that it is alive. If it does not, its attempts are taken
//   back. Only what was never sent is taken back, so that cannot start a job twice. Sending the order first would save
//   a frame, but a worker that has started it and then frozen looks like one that has not read it.
// - The worker is woken while the order's batch is being committed, so its response normally arrives before the order is durable.
// - Time during which no frame is expected from the worker does not count as silence.

import type { Returned } from "../../core/jobs/give-back.ts";
import { mayHoldData } from "../../core/data/holders.ts";
import type { State } from "../../core/state.ts";
import type { Clock } from "../../lib/clock.ts";
import { Deadline, nextTick } from "../../lib/deadline.ts";
import { limits } from "../../protocol/limits.ts";
import type { SentMessage } from "../../protocol/messages.ts";

export interface RestPorts {
  readonly clock: Clock;
  send(messages: readonly SentMessage[], waitMs?: number): void;
  /** The rest is over, so the worker's silence counts from now at the latest. */
  onEnd(): void;
  /** The worker is slow to wake. The cause may also affect the other workers, to which its attempts would move next. */
  onSlow(): void;
  /** The worker has not woken in time. It will never get the orders for these attempts. */
  onOverdue(unsent: readonly Returned[]): void;
}

/** The worker has been told to wake, and has not been heard since. */
interface Waking {
  readonly checks: Deadline;
  /** How long it has had to respond, without the stalls of this process. */
  waitedMs: number;
  messages: SentMessage[];
  attempts: Returned[];
}

/** A worker that was heard this recently gets its orders immediately, like one that pings. */
const recentMs = 1.25 * limits.pingMs;
const checkMs = limits.wakeMs / 4;

export class SessionRest {
  readonly #ports: RestPorts;
  /** It is 0 unless the session rests. */
  #periodMs = 0;
  #nextAt = 0;
  #heardAt = -Infinity;
  #waking: Waking | undefined;

  constructor(ports: RestPorts) {
    this.#ports = ports;
  }

  /** Call this on every tick, with the result of `restPeriodMs`. Returns whether the session rests. */
  tick(periodMs: number): boolean {
    if (periodMs === 0 || this.#waking) {
      this.wake();
      return false;
    }
    const nextAt = nextTick(this.#ports.clock, periodMs);
    if (nextAt !== this.#nextAt || periodMs !== this.#periodMs)
      this.#ports.send([{ kind: "rest", ms: periodMs }]);
    if (periodMs < this.#periodMs) this.#ports.onEnd();
    this.#periodMs = periodMs;
    this.#nextAt = nextAt;
    return true;
  }

  /** Call this for each frame. Returns the time from which the worker's silence will count. */
  heard(): number {
    const now = (this.#heardAt = this.#ports.clock.now());
    const withheld = this.#stopWaking();
    if (withheld.length > 0) this.#ports.send(withheld);
    return this.#periodMs === 0 ? now : Math.max(now, this.#nextAt - limits.pingMs);
  }

  /** Keeps the messages behind any orders that are withheld. */
  send(messages: readonly SentMessage[], waitMs?: number): void {
    if (this.#waking?.attempts.length) this.#waking.messages.push(...messages);
    else this.#ports.send(messages, waitMs);
  }

  /** Call this when an order has been decided, and is not durable yet. */
  expectOrder(): void {
    if (this.#periodMs > 0 && this.#ports.clock.now() - this.#heardAt > recentMs) this.wake();
  }

  /** Sends the `run` messages for these attempts, or withholds them. */
  order(messages: readonly SentMessage[], attempts: readonly Returned[]): void {
    if (messages.length === 0) return;
    this.expectOrder();
    const waking = this.#waking;
    if (!waking) {
      this.#end();
      return this.#ports.send(messages);
    }
    waking.messages = waking.messages.concat(messages);
    waking.attempts = waking.attempts.concat(attempts);
    if (waking.waitedMs >= limits.wakeMs) this.#takeBack(waking);
  }

  /** Ends a rest, and asks for a response. */
  wake(): void {
    if (this.#periodMs === 0) return;
    this.#end();
    const checks = new Deadline(this.#ports.clock, (lateMs) => this.#check(waking, lateMs));
    const waking: Waking = { checks, waitedMs: 0, messages: [], attempts: [] };
    this.#waking = waking;
    checks.within(checkMs);
    this.#ports.send([{ kind: "wake" }]);
  }

  /** Call this when the connection has closed. No response can come anymore. */
  closed(): void {
    if (this.#waking?.attempts.length) this.#takeBack(this.#waking);
    this.reset();
  }

  /** Call this when the term ends. The next leader's verdict resends what was withheld. */
  dropOrders(): void {
    this.#stopWaking();
  }

  /** Call this when the worker must register again. `lead` has ended the rest on its side. */
  reset(): void {
    this.dropOrders();
    this.#end();
  }

  #end(): void {
    if (this.#periodMs === 0) return;
    this.#periodMs = 0;
    this.#ports.onEnd();
  }

  #stopWaking(): readonly SentMessage[] {
    const waking = this.#waking;
    this.#waking = undefined;
    waking?.checks.stop();
    return waking?.messages ?? [];
  }

  #check(waking: Waking, lateMs: number): void {
    // After a stall, the response may be waiting in the socket (L7).
    if (lateMs > checkMs) return waking.checks.within(checkMs);
    waking.waitedMs += checkMs;
    if (waking.waitedMs >= limits.wakeMs) return this.#takeBack(waking);
    waking.checks.within(checkMs);
    if (waking.attempts.length > 0) this.#ports.onSlow();
  }

  #takeBack(waking: Waking): void {
    const others = waking.messages.splice(0).filter(({ kind }) => kind !== "run");
    if (others.length > 0) this.#ports.send(others);
    this.#ports.onOverdue(waking.attempts.splice(0));
  }
}

export interface RestFacts {
  readonly id: string;
  readonly leads: boolean;
  /** The worker has no session with another master. */
  readonly isPublic: boolean;
}

/**
 * How often an idle worker is asked for a heartbeat, or 0 if it must ping. The period is as short as the ping interval
 * where a failure must be detected even in an idle cluster: a leader that is cut off hands over (L8), a worker behind a
 * router finds the next leader only by reconnecting, and the copies on a silent worker must not count.
 */
export function restPeriodMs(state: State, { id, leads, isPublic }: RestFacts): number {
  const worker = state.workers.get(state.workerNumbers.get(id) ?? 0);
  if (!worker || worker.activeCount + worker.aheadCount > 0) return 0;
  if (worker.state !== "active") return limits.pingMs;
  const isWatched = leads && (state.masters.size > 1 || mayHoldData(state, worker));
  return isWatched || isPublic ? limits.pingMs : limits.restMs;
}
