// The unfinished attempts of one slot. `sent` attempts are with the process, in order, and the first is
// probably running. The rest are held here, where they can be dropped or cancelled immediately. Only enough
// are sent to keep the process busy for a few milliseconds.

import type { NamedFiles } from "../../../protocol/compute/facts.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { endReason, endReasons, type TaskError } from "../../../protocol/model.ts";
import type { AttemptLog } from "../../logs/attempt-log.ts";
import type { SlotAttempt } from "../executor.ts";
import type { SlotUsed } from "../common/wire.ts";

/** Enough work to keep a slot busy until the worker's next turn. */
const windowMicros = 20_000;
const windowMax = 2_048;
const frameBytesMax = 256 * 1_024;

/** The worker's reason for ending an attempt. It overrides the outcome that the process reports. */
export interface Verdict {
  readonly code: number;
  readonly reason: string;
  readonly graceMs: number;
  /** Whether it also overrides a late success. A timeout or a cancel does not, because the slot has judged that success (K14). */
  readonly overSuccess: boolean;
  /** For `no_input`: the file that could not be fetched. */
  readonly hash?: string;
  /** For an uncaught error in a shared slot or an overdue step: that error, with its stack. */
  readonly error?: TaskError;
}

/** Stopping a systemd service signals all its processes. An attempt that fails then may run elsewhere. */
export const interrupted: Verdict = {
  code: endReasons.drained.code,
  reason: "its worker's systemd service was stopped while it was running",
  graceMs: 0,
  overSuccess: false,
};

/** For an attempt that started in a process that was already being killed. */
export const bystander: Verdict = {
  ...interrupted,
  reason: "its slot was killed because the previous task used too much memory",
};

/**
 * A slot never reports a success for code that could see the abort (K14), so a late success is finished work. The
 * exceptions are a parent that starts over and a gang's member, which may have caught the error that ended them before
 * the abort arrived.
 */
export function cancelVerdict(code: number, graceMs: number): Verdict {
  const overSuccess = code === endReasons.startsOver.code || code === endReasons.roundOver.code;
  return { code, reason: endReason(code).text, graceMs, overSuccess };
}

/** An attempt that was sent to the process. */
export interface SentAttempt {
  readonly seq: number;
  readonly given: SlotAttempt;
  readonly job: JobDescriptor;
  done: boolean;
  logBytes: number;
  /** Set at the first output. The process may keep printing long after the attempt has ended. */
  log?: AttemptLog;
  used?: SlotUsed;
  named?: NamedFiles | undefined;
  /** The most that the memory watch saw. Unlike the slot, it sees orphans, and it outlives a kill. */
  watchedBytes?: number;
  /** The attempt has its task token, so it may be waiting for the cluster without having reported a stall yet. */
  hasTaskToken?: boolean;
  verdict: Verdict | undefined;
  /** The attempt's processes got a termination signal from outside the worker. */
  interrupted: boolean;
}

export class AttemptQueue {
  #held: SlotAttempt[] = [];
  #heldHead = 0;
  #sent: SentAttempt[] = [];
  #sentHead = 0;
  #base = 1;
  #open = 0;
  #ended = 0;
  /** The moving average of run times. Undefined until an attempt has ended. */
  #micros: number | undefined;
  /** The names of the tasks that have run here. */
  readonly #tried = new Set<string>();
  /** The attempt that ended last. Late output is attributed to it. */
  last: SentAttempt | undefined;

  get heldCount(): number {
    return this.#held.length - this.#heldHead;
  }

  /** The number of sent attempts that have not ended. */
  get openCount(): number {
    return this.#open;
  }

  get endedCount(): number {
    return this.#ended;
  }

  /** The number of the newest sent attempt. */
  get lastSeq(): number {
    return this.#base + this.#sent.length - 1;
  }

  /** The oldest sent attempt that has not ended. */
  get head(): SentAttempt | undefined {
    while (this.#sent[this.#sentHead]?.done) this.#sentHead++;
    return this.#sent[this.#sentHead];
  }

  /** Whether the process has unfinished attempts of several jobs. */
  get isMixed(): boolean {
    const id = this.head?.job.id;
    return this.#findOpen(({ job }) => job.id !== id) !== undefined;
  }

  give(attempts: readonly SlotAttempt[]): void {
    for (const attempt of attempts) this.#held.push(attempt);
  }

  find(seq: number): SentAttempt | undefined {
    const entry = this.#sent[seq - this.#base];
    return entry ?? (this.last?.seq === seq ? this.last : undefined);
  }

  findSent(given: SlotAttempt): SentAttempt | undefined {
    return this.#findOpen((one) => one === given);
  }

  #findOpen(is: (given: SlotAttempt) => boolean): SentAttempt | undefined {
    for (let i = this.#sentHead; i < this.#sent.length; i++) {
      const entry = this.#sent[i];
      if (entry && !entry.done && is(entry.given)) return entry;
    }
    return undefined;
  }

  has(job: string, task: number, attempt: number): boolean {
    const is = (one: SlotAttempt) =>
      one.task === task && one.attempt === attempt && one.job.id === job;
    return this.#held.slice(this.#heldHead).some(is) || this.#findOpen(is) !== undefined;
  }

  /**
   * Returns the attempts to send now, or none if the process has enough. With `isOneJob`, the process never has
   * attempts of two jobs. The same applies during a task's first run, which shows how that task prints its output.
   */
  next(isOneJob = false): readonly SentAttempt[] {
    const window = this.#window();
    // Refill half a window at a time. One message per attempt would cost more than short tasks do.
    if (this.heldCount === 0 || this.#open > window / 2) return [];
    const count = this.#countThatFits(window - this.#open, isOneJob);
    const taken = this.#held.slice(this.#heldHead, this.#heldHead + count);
    this.#heldHead += count;
    if (this.#heldHead === this.#held.length) {
      this.#held = [];
      this.#heldHead = 0;
    }
    this.#forget();
    this.#open += count;
    return taken.map((given) => this.#number(given));
  }

  /** Returns false if the attempt had already ended. Omit `micros` if it never ran. */
  end(entry: SentAttempt, micros?: number): boolean {
    if (entry.done) return false;
    entry.done = true;
    this.#open--;
    this.#ended++;
    if (micros !== undefined) {
      if (entry.job !== this.last?.job) this.#tried.add(entry.job.task);
      this.last = entry;
      // Favor recent runs, because the first runs of cold code are not typical. One long run among many
      // short ones must not shrink the window for long.
      const run = Math.min(micros, windowMicros);
      this.#micros = this.#micros === undefined ? run : this.#micros * 0.9 + run * 0.1;
    }
    return true;
  }

  /** Removes all held attempts. */
  takeHeld(): SlotAttempt[] {
    return this.#held.splice(this.#heldHead);
  }

  /** Removes one held attempt. Returns false if it is not held. */
  takeOne(given: SlotAttempt): boolean {
    const at = this.#held.indexOf(given, this.#heldHead);
    if (at >= 0) this.#held.splice(at, 1);
    return at >= 0;
  }

  /** Removes all sent attempts that have not ended. */
  takeOpen(): SentAttempt[] {
    const open = this.#sent.slice(this.#sentHead).filter((entry) => !entry.done);
    for (const entry of open) entry.done = true;
    this.#open = 0;
    return open;
  }

  #window(): number {
    if (this.#micros === undefined) return 1;
    return Math.min(windowMax, Math.max(1, Math.floor(windowMicros / Math.max(1, this.#micros))));
  }

  #countThatFits(countMax: number, isOneJob: boolean): number {
    const first = (this.head ?? this.#held[this.#heldHead])?.job;
    if (!first) return 0;
    const mayMix = !isOneJob && this.#tried.has(first.task);
    let bytes = 0;
    let count = 0;
    while (count < countMax) {
      const attempt = this.#held[this.#heldHead + count];
      if (!attempt) break;
      if (attempt.job.id !== first.id && !(mayMix && this.#tried.has(attempt.job.task))) break;
      bytes += attempt.input.length + 1;
      if (count > 0 && bytes > frameBytesMax) break;
      count++;
    }
    return count;
  }

  #number(given: SlotAttempt): SentAttempt {
    const entry = {
      seq: this.lastSeq + 1,
      given,
      job: given.job,
      done: false,
      logBytes: 0,
      verdict: undefined,
      interrupted: false,
    };
    this.#sent.push(entry);
    return entry;
  }

  /** Discards ended entries in bulk so that a long-lived slot's memory stays bounded. */
  #forget(): void {
    void this.head;
    if (this.#sentHead < windowMax && this.#sentHead < this.#sent.length) return;
    this.#sent = this.#sent.slice(this.#sentHead);
    this.#base += this.#sentHead;
    this.#sentHead = 0;
  }
}
