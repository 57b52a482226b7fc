// The timeouts of a slot's running attempt. The worker keeps them, so a busy loop in the slot cannot delay
// them (T2). Loading the module and setup() do not count as run time and have separate limits.
// Neither does the time in which the attempt is stalled (T5). A `once` step can postpone the abort at the run timeout (T7).

import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { endReasons } from "../../../protocol/model.ts";
import { extensionMarginMs, type Questions, stallNoticeMs } from "../common/file-questions.ts";
import { phase } from "../common/rows.ts";
import type { SlotAbort } from "../common/wire.ts";
import type { SentAttempt, Verdict } from "./attempt-queue.ts";
import { timeSpan } from "../../../text/format.ts";

const loadMs = 120_000;
const setupMs = 600_000;
/** The timeouts of an attempt that calls the cluster wait this long for the notice of a stall that has just begun. */
const slackMs = 1.5 * stallNoticeMs;

export interface TimersOptions {
  readonly clock: Clock;
  /** Called when the attempt times out. */
  readonly onExpired: (entry: SentAttempt, verdict: Verdict) => void;
  readonly send: (notice: SlotAbort) => void;
}

export type Wait = "data" | "child" | "cluster";

interface Extensions {
  readonly entry: SentAttempt;
  /** When each step's extension expires, by a clock that stops during stalls. */
  readonly ends: Map<string, number>;
  /** Set once the run timeout has passed. */
  verdict?: Verdict;
}

export class AttemptTimers {
  readonly #options: TimersOptions;
  #entry: SentAttempt | undefined;
  #phase: number = phase.run;
  #since = 0;
  #movedAt = 0;
  #waiter: SentAttempt | undefined;
  readonly #waitsFor = new Set<Wait>();
  #waitsSince = 0;
  /** When the current stall began, when the last one ended, and how long all have lasted in this phase. */
  #stalledSince = 0;
  #resumedAt = -Infinity;
  #stalledMs = 0;
  #extensions: Extensions | undefined;
  #cancel: CancelTimer | undefined;

  constructor(options: TimersOptions) {
    this.#options = options;
  }

  /** Records that the attempt has been in phase `at` for `forMs`. */
  running(entry: SentAttempt, at: number, forMs: number): void {
    const now = this.#options.clock.now();
    if (this.#entry !== entry) this.#movedAt = now - forMs;
    this.#entry = entry;
    this.#phase = at;
    this.#since = now - forMs;
    this.#stalledMs = 0;
    this.#arm();
  }

  /** Something was printed, or progress was reported. */
  moved(): void {
    this.#movedAt = this.#options.clock.now();
  }

  /** An attempt that waits is not silent, and its `setup` is not slow. Its run timeout keeps running. */
  waiting(entry: SentAttempt, what: Wait, isWaiting: boolean): void {
    const now = this.#options.clock.now();
    if (isWaiting && this.#waiter !== entry) {
      this.#waiter = entry;
      this.#waitsFor.clear();
      this.#waitsSince = now;
    }
    if (this.#waiter !== entry) return;
    if (isWaiting) this.#waitsFor.add(what);
    else this.#waitsFor.delete(what);
    if (this.#waitsFor.size > 0) return;
    this.#waiter = undefined;
    if (this.#entry !== entry) return;
    this.#movedAt = Math.max(this.#movedAt, this.#since);
    this.#movedAt += now - Math.max(this.#movedAt, this.#waitsSince);
    if (this.#phase === phase.setup) this.#since += now - Math.max(this.#since, this.#waitsSince);
    this.#arm();
  }

  /** A stall is a wait that also pauses the run timeout. It has lasted for `forMs`, or is over if that is undefined. */
  stalled(entry: SentAttempt, forMs: number | undefined): void {
    const now = this.#options.clock.now();
    if (forMs !== undefined) {
      this.waiting(entry, "cluster", true);
      this.#stalledSince = Math.max(now - forMs, this.#resumedAt);
      this.#waitsSince = Math.min(this.#waitsSince, this.#stalledSince);
      return;
    }
    this.#resumedAt = now;
    this.#stalledMs += now - Math.max(this.#since, this.#stalledSince);
    this.waiting(entry, "cluster", false);
    this.#arm();
  }

  /** An attempt that has lingered through a sleep gets as much time as a new one would (Q5). */
  restart(entry: SentAttempt): void {
    if (this.#entry === entry && this.#phase === phase.run) this.running(entry, phase.run, 0);
  }

  /** This may precede the first call of `running`, which another thread of the slot reports. */
  extend(entry: SentAttempt, { step, timeoutMs }: Questions["extend"]): void {
    if (this.#extensions?.entry !== entry) this.#extensions = { entry, ends: new Map() };
    const { ends, verdict } = this.#extensions;
    if (timeoutMs === null) ends.delete(step);
    else if (Number.isFinite(timeoutMs)) {
      const now = this.#options.clock.now() - (this.#entry === entry ? this.#stalledMs : 0);
      // After the deadline, nested steps must not prolong the attempt indefinitely.
      const latest = verdict ? Math.max(...ends.values()) : Infinity;
      ends.set(step, Math.min(now + timeoutMs + extensionMarginMs, latest));
    }
    if (verdict) this.#arm();
  }

  ended(entry: SentAttempt): void {
    if (this.#extensions?.entry === entry) {
      // The outcome may have been in flight when the notice of the deadline was sent.
      entry.verdict ??= this.#extensions.verdict;
      this.#extensions = undefined;
    }
    if (this.#entry === entry) this.stop();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#entry = undefined;
  }

  #arm(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    const entry = this.#entry;
    // An attempt with a verdict is already being ended.
    if (!entry || entry.verdict) return;
    const clock = this.#options.clock;
    const due = this.#due(entry);
    if (due === undefined) return;
    this.#cancel = clock.after(Math.max(1, due.at - clock.now()), () => {
      // New output may have extended the silence deadline.
      const now = this.#due(entry);
      if (now && now.at > clock.now()) this.#arm();
      else if (now && !entry.done && !entry.verdict) this.#expire(entry, now.verdict);
    });
  }

  #expire(entry: SentAttempt, verdict: Verdict): void {
    const { code, reason, graceMs } = verdict;
    const own = this.#extensions?.entry === entry ? this.#extensions : undefined;
    if (!own?.ends.size || own.verdict || code !== endReasons.runTimeout.code)
      return this.#options.onExpired(entry, verdict);
    own.verdict = verdict;
    this.#options.send({ kind: "abort", seq: entry.seq, code, reason, graceMs, isPostponed: true });
    this.#arm();
  }

  /** The earliest deadline. */
  #due({ job, hasTaskToken }: SentAttempt): { at: number; verdict: Verdict } | undefined {
    const waits = this.#waiter === this.#entry;
    if (this.#phase === phase.files || (waits && this.#phase === phase.setup)) return undefined;
    const runMs = waits && this.#waitsFor.has("cluster") ? 0 : job.timeouts.runMs;
    const silenceMs = waits ? 0 : job.timeouts.silenceMs;
    const due = (at: number, reason: { code: number }, text: string) => ({
      at: hasTaskToken ? at + slackMs : at,
      verdict: { code: reason.code, reason: text, graceMs: job.killGraceMs, overSuccess: false },
    });
    if (this.#phase === phase.load) {
      const text = `the module did not finish loading within ${timeSpan(loadMs)}`;
      return due(this.#since + loadMs, endReasons.load, text);
    }
    if (this.#phase === phase.setup) {
      const text = `setup() took longer than ${timeSpan(setupMs)}`;
      return due(this.#since + setupMs, endReasons.runTimeout, text);
    }
    const own = this.#extensions?.entry === this.#entry ? this.#extensions : undefined;
    const run = due(
      this.#stalledMs + (own?.verdict ? Math.max(...own.ends.values()) : this.#since + runMs),
      endReasons.runTimeout,
      `it exceeded its run timeout of ${timeSpan(runMs)}`,
    );
    const silence = due(
      Math.max(this.#movedAt, this.#since) + silenceMs,
      endReasons.silenceTimeout,
      `it printed nothing and reported no progress for ${timeSpan(silenceMs)}`,
    );
    if (runMs === 0) return silenceMs === 0 ? undefined : silence;
    return silenceMs === 0 || run.at <= silence.at ? run : silence;
  }
}

const noticeMs = 50;

/**
 * Reports the running attempt to the agent at most once every 50 ms. Short attempts are skipped, but one that
 * keeps running is always reported.
 */
export class StartedNotices {
  readonly #clock: Clock;
  readonly #notify: (entry: SentAttempt) => void;
  #told: SentAttempt | undefined;
  #toldAt = -Infinity;
  #next: SentAttempt | undefined;
  #cancel: CancelTimer | undefined;

  constructor(clock: Clock, notify: (entry: SentAttempt) => void) {
    this.#clock = clock;
    this.#notify = notify;
  }

  running(entry: SentAttempt): void {
    if (entry === this.#told) return;
    this.#next = entry;
    const wait = this.#toldAt + noticeMs - this.#clock.now();
    if (wait <= 0) this.#notice();
    else this.#cancel ??= this.#clock.after(wait, () => this.#notice());
  }

  ended(entry: SentAttempt): void {
    if (this.#next === entry) this.#next = undefined;
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#next = undefined;
  }

  #notice(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    const entry = this.#next;
    this.#next = undefined;
    if (!entry) return;
    this.#told = entry;
    this.#toldAt = this.#clock.now();
    this.#notify(entry);
  }
}
