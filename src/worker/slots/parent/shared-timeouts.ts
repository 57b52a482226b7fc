// The timeouts of a shared slot's attempts. An attempt's time starts once its task is prepared, because loading the
// module and `setup` have limits of their own. Most attempts have no timeout, and then no timer.

import type { ReadonlyTransientMap } from "../../../lib/transient-map.ts";
import type { Questions } from "../common/file-questions.ts";
import { phase } from "../common/rows.ts";
import type { SentAttempt, Verdict } from "./attempt-queue.ts";
import { isBehindHead } from "../executor.ts";
import { AttemptTimers, type TimersOptions, type Wait } from "./attempt-timers.ts";

export interface SharedTimeoutsOptions extends TimersOptions {
  /** The attempts that the process has. */
  readonly open: ReadonlyTransientMap<number, SentAttempt>;
  /** A module or a `setup` has hung, and all attempts that waited for it have expired. */
  readonly onHung: (verdict: Verdict) => void;
}

interface PreparingAttempt {
  readonly timers: AttemptTimers;
  /** A placeholder for all waiting attempts, because any individual one may be cancelled. */
  readonly entry: SentAttempt;
  isLoading: boolean;
}

export class SharedTimeouts {
  readonly #o: SharedTimeoutsOptions;
  readonly #timers = new Map<SentAttempt, AttemptTimers>();
  /** Both by task name. */
  readonly #prepared = new Set<string>();
  readonly #preparing = new Map<string, PreparingAttempt>();

  constructor(options: SharedTimeoutsOptions) {
    this.#o = options;
  }

  get isPreparing(): boolean {
    return this.#preparing.size > 0;
  }

  get isLoading(): boolean {
    return [...this.#preparing.values()].some(({ isLoading }) => isLoading);
  }

  sent(entry: SentAttempt): void {
    const { task, timeouts } = entry.job;
    if (timeouts.runMs + timeouts.silenceMs === 0 || !this.#prepared.has(task)) return;
    if (isBehindHead(entry.given)) return;
    const timers = new AttemptTimers(this.#o);
    this.#timers.set(entry, timers);
    timers.running(entry, phase.run, 0);
  }

  preparing(name: string, at: number): void {
    const preparing = this.#preparing.get(name) ?? this.#begin(name);
    if (!preparing) return;
    preparing.isLoading = at === phase.load;
    preparing.timers.running(preparing.entry, at, 0);
  }

  #begin(name: string): PreparingAttempt | undefined {
    const { clock, send, onExpired, onHung } = this.#o;
    const [first] = this.#attemptsOf(name);
    if (!first) return undefined;
    const timers = new AttemptTimers({
      clock,
      send,
      onExpired: (_entry, verdict) => {
        for (const entry of this.#attemptsOf(name)) onExpired(entry, verdict);
        onHung(verdict);
      },
    });
    const preparing = { timers, entry: { ...first, verdict: undefined }, isLoading: true };
    this.#preparing.set(name, preparing);
    return preparing;
  }

  prepared(name: string, isReady: boolean): void {
    this.#preparing.get(name)?.timers.stop();
    this.#preparing.delete(name);
    if (!isReady || this.#prepared.has(name)) return;
    this.#prepared.add(name);
    for (const entry of this.#attemptsOf(name)) this.sent(entry);
  }

  #attemptsOf(name: string): SentAttempt[] {
    return [...this.#o.open.values()].filter(({ job }) => job.task === name);
  }

  moved(entry: SentAttempt): void {
    this.#timers.get(entry)?.moved();
  }

  waiting(entry: SentAttempt, what: Wait, isWaiting: boolean): void {
    const preparing = this.#preparing.get(entry.job.task);
    preparing?.timers.waiting(preparing.entry, what, isWaiting);
    this.#timers.get(entry)?.waiting(entry, what, isWaiting);
  }

  stalled(entry: SentAttempt, forMs: number | undefined): void {
    this.#timers.get(entry)?.stalled(entry, forMs);
  }

  restart(entry: SentAttempt): void {
    this.#timers.get(entry)?.restart(entry);
  }

  extend(entry: SentAttempt, asked: Questions["extend"]): void {
    this.#timers.get(entry)?.extend(entry, asked);
  }

  ended(entry: SentAttempt): void {
    if (this.#timers.size === 0) return;
    this.#timers.get(entry)?.ended(entry);
    this.#timers.delete(entry);
  }

  /** Call this when the process is gone, and its attempts have ended. */
  stop(): void {
    for (const { timers } of this.#preparing.values()) timers.stop();
  }
}
