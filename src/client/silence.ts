// Handles a request that gets no response, for every caller and on any transport (I15).
//
// A slow master, a connection that a router has forgotten, and a machine that is off all look the same. So silence
// never ends the first try. Duplicates race against it: one to the same address on a new connection, and one to the
// other addresses in turn. The first outcome that needs no retry wins, and all other requests are aborted.
//
// A silent duplicate is replaced, and its successor gets twice the time. That also works with `fetch`, which cannot be
// asked for a new connection, but opens one to replace an aborted one. Node's transport keeps waiting on the same new
// connection instead. All calls of a process share one budget of duplicates per address (duplicate-budget.ts).
//
// This serves every route of the client, and so is not part of the channel, which resends only what has failed. Over
// HTTP each try has its own timer, because workerd drops a timer when the request that started it ends.
//
// A stream that has begun is not duplicated. It carries heartbeats, and its reader reopens it after `idleMs` of silence.

import type { SkeinError } from "../protocol/errors.ts";
import { idleMs } from "../protocol/headers/own-headers.ts";
import { budgetOf, noteResponse } from "./duplicate-budget.ts";
import { isRetryable, jittered } from "./retry.ts";
import type { Alarm, RequestOrder, TransportRequest } from "./transport.ts";
import { atLimit, onAbort, pause } from "./wait.ts";

/** How the first try differs from a duplicate, for a transport. */
export type Sending = Pick<TransportRequest, "order" | "alarm" | "fresh">;

interface Outcome {
  readonly error?: SkeinError;
}

interface Plan<T> {
  readonly origin: string;
  /** All known addresses. */
  readonly origins: () => readonly string[];
  /** How long the request may take on a healthy cluster, because it is a long poll or is large. */
  readonly expectedMs: number;
  /** The silence beyond that after which duplicates are sent. */
  readonly quietMs: number;
  readonly callMs?: number | undefined;
  readonly order: RequestOrder | undefined;
  /** `body` replaces that of the request. */
  readonly send: (
    origin: string,
    signal: AbortSignal,
    sending: Sending,
    body?: string,
  ) => Promise<T>;
}

const doublingsMax = 5;
const pauseMsMin = 20;
const pauseMsMax = 2_000;

/**
 * A controller for reuse, because creating one costs more than sending on a link. Unlike `fetch`, a link leaves no
 * listener on it.
 */
let spare: AbortController | undefined;

/** One try of a request, with its duplicates. */
export class Race<T extends Outcome> implements Alarm {
  readonly ms: number;
  readonly callMs: number | undefined;
  isShared = false;
  readonly outcome: Promise<T>;
  readonly #plan: Plan<T>;
  /** It belongs to the first try, or to the duplicate that has won. */
  #stop = spare ?? new AbortController();
  /** It exists once there are duplicates, and is aborted when the race is decided. */
  #over: AbortController | undefined;
  #resolve: ((outcome: T | Promise<T>) => void) | undefined;
  readonly #forget: (() => void) | undefined;

  constructor(plan: Plan<T>) {
    spare = undefined;
    this.#plan = plan;
    this.ms = plan.expectedMs + plan.quietMs;
    this.callMs = plan.callMs;
    this.outcome = new Promise((resolve) => (this.#resolve = resolve));
    const first = plan.send(plan.origin, this.#stop.signal, { order: plan.order, alarm: this });
    const lose = () => this.#decide(first);
    const win = (outcome: T) => {
      if (!this.#over) noteResponse(plan.origin, plan.quietMs);
      this.#decide(outcome);
    };
    first.then(win, lose);
    if (!this.isShared) this.#forget = atLimit({ ms: this.ms }, () => this.ring());
  }

  /** Starts the duplicates. */
  ring(): void {
    if (this.#over || !this.#resolve) return;
    this.#over = new AbortController();
    // They reject only when the race is decided.
    for (const isElsewhere of [false, true])
      this.#repeat(isElsewhere, this.#over.signal).catch(() => {});
  }

  /** Aborts all requests, and also the body of the winner's response. */
  abort(reason?: unknown): void {
    this.#stop.abort(reason);
  }

  /** Call this when the response has been read to its end. `abort` must not follow. */
  release(): void {
    if (this.isShared && !this.#over && !this.#stop.signal.aborted) spare = this.#stop;
  }

  #decide(outcome: T | Promise<T>): void {
    this.#resolve?.(outcome);
    this.#resolve = undefined;
    this.#forget?.();
    this.#over?.abort();
  }

  async #repeat(isElsewhere: boolean, over: AbortSignal): Promise<void> {
    const { origin, origins, order, quietMs } = this.#plan;
    const began = performance.now();
    // Wait briefly first. If another master responds promptly, the original master gets no duplicate.
    if (!isElsewhere) await pause(pauseMsMin, over);
    let last: SkeinError | undefined;
    for (let turn = 0, silences = 0; ; turn++) {
      const targets = isElsewhere ? origins().filter((one) => one !== origin) : [origin];
      const target =
        targets.find((one) => one === last?.details.leader) ?? targets[turn % targets.length];
      let refilled: Promise<void> | undefined;
      // On another connection, a duplicate could overtake the request that it follows.
      if (target && !order?.after) {
        const budget = this.#isLongPoll ? undefined : budgetOf(target);
        if (budget?.take(quietMs) === false) refilled = budget.refilled;
        else {
          const silenceMs = jittered(quietMs * 2 ** Math.min(silences, doublingsMax));
          last = await this.#duplicate(target, silenceMs, over);
          if (!last) silences++;
        }
      }
      // The pause grows with the outage, so it delays a failover only by a fraction.
      const ms = Math.min(pauseMsMin + (performance.now() - began) / 8, pauseMsMax);
      await Promise.race([pause(ms, over), ...(refilled ? [refilled] : [])]);
    }
  }

  /**
   * A long poll outlasts all idle connections, so its duplicate uses the pool, and is limited by its size instead of the
   * budget.
   */
  get #isLongPoll(): boolean {
    return this.#plan.expectedMs >= idleMs;
  }

  /** Decides the race, or returns the error that needs a retry, or nothing after a silence. */
  async #duplicate(origin: string, silenceMs: number, over: AbortSignal) {
    const plan = this.#plan;
    const ms = plan.expectedMs + silenceMs;
    const stop = new AbortController();
    const abort = () => stop.abort();
    const [unlink, forget] = [onAbort(over, abort), atLimit({ ms }, abort)];
    const fresh = !this.#isLongPoll;
    const body = plan.order?.nextBody?.();
    const outcome = await plan.send(origin, stop.signal, { fresh }, body).catch(() => undefined);
    if (outcome) noteResponse(origin, plan.quietMs);
    forget();
    if (!outcome || (outcome.error && isRetryable(outcome.error))) {
      unlink();
      if (outcome?.error) plan.order?.onDuplicateFailed?.(outcome.error);
      return outcome?.error;
    }
    // A slow master responds to both at about the same time. The first try gets a head start.
    if (origin === plan.origin) await pause(plan.quietMs / 8, over);
    over.throwIfAborted();
    unlink();
    this.#decide(outcome);
    this.abort();
    this.#stop = stop;
    return undefined;
  }
}
