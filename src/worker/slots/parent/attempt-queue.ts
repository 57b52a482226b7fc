// The unfinished attempts of one slot. `sent` attempts are with the process, in order, and the first is
// probably running. The rest are held here, where they can be dropped or cancelled immediately. Only enough
// are sent to keep the process busy for a few milliseconds.

import type { JobDescriptor } from "../../../protocol/messages.ts";
import { endReason, endReasons } from "../../../protocol/model.ts";
import type { SlotAttempt } from "../executor.ts";
import type { SlotGive } from "../shared/wire.ts";
import type { Passes } from "./slot-support.ts";

/** Enough work to keep a slot busy until the worker's next turn. */
const windowMicros = 20_000;
const windowMax = 2_048;
const frameBytesMax = 256 * 1_024;
/** Up to this size, a loop copies an input faster than the native calls do. */
const shortInputBytes = 64;

/** The worker's reason for ending an attempt. It overrides the outcome that the process reports. */
export interface Verdict {
  readonly code: number;
  readonly reason: string;
  readonly graceMs: number;
  /** Whether it also overrides a late success. This is true for timeouts and false for most cancels. */
  readonly overSuccess: boolean;
  /** For `no_input`: the file that could not be had. */
  readonly hash?: string;
}

/** Stopping a systemd service signals all its processes. An attempt that fails then may run elsewhere. */
export const interrupted: Verdict = {
  code: endReasons.drained.code,
  reason: "the service of its worker was stopped while it ran",
  graceMs: 0,
  overSuccess: false,
};

/** For an attempt that started in a process that was already being killed. */
export const bystander: Verdict = {
  ...interrupted,
  reason: "its slot was killed because the task before it had used too much memory",
};

/** An attempt that must run again may have caught the error that ended it, so its success does not count. */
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

  /** The oldest sent attempt that has not ended. */
  get head(): SentAttempt | undefined {
    while (this.#sent[this.#sentHead]?.done) this.#sentHead++;
    return this.#sent[this.#sentHead];
  }

  give(attempts: readonly SlotAttempt[]): void {
    for (const attempt of attempts) this.#held.push(attempt);
  }

  find(seq: number): SentAttempt | undefined {
    const entry = this.#sent[seq - this.#base];
    return entry ?? (this.last?.seq === seq ? this.last : undefined);
  }

  findSent(task: number, attempt: number): SentAttempt | undefined {
    for (let i = this.#sentHead; i < this.#sent.length; i++) {
      const entry = this.#sent[i];
      if (entry && !entry.done && matches(entry.given, task, attempt)) return entry;
    }
    return undefined;
  }

  has(task: number, attempt: number): boolean {
    const held = this.#held.findIndex(
      (given, i) => i >= this.#heldHead && matches(given, task, attempt),
    );
    return held >= 0 || this.findSent(task, attempt) !== undefined;
  }

  /** The message with the next attempts, or undefined if the process has enough. */
  next(job: JobDescriptor, passes?: Passes): SlotGive | undefined {
    const window = this.#window();
    // Refill half a window at a time. One message per attempt would cost more than short tasks do.
    if (this.heldCount === 0 || this.#open > window / 2) return undefined;
    const count = this.#countThatFits(window - this.#open);
    const taken = this.#held.slice(this.#heldHead, this.#heldHead + count);
    this.#heldHead += count;
    if (this.#heldHead === this.#held.length) {
      this.#held = [];
      this.#heldHead = 0;
    }
    const message = this.#message(taken, job);
    if (!passes || !job.passes) return message;
    const tokens = taken.map(({ task, attempt }) =>
      passes.sign({ job: job.number, task, attempt }),
    );
    return { ...message, passes: tokens.map((token) => ({ url: passes.url, token })) };
  }

  /** Returns false if the attempt had already ended. Omit `micros` if it never ran. */
  end(entry: SentAttempt, micros?: number): boolean {
    if (entry.done) return false;
    entry.done = true;
    this.#open--;
    this.#ended++;
    if (micros !== undefined) {
      this.last = entry;
      // Favor recent runs, because the first runs of cold code are not typical.
      this.#micros = this.#micros === undefined ? micros : this.#micros * 0.9 + micros * 0.1;
    }
    return true;
  }

  /** Resets the measured run time when the slot switches to another task definition. */
  forgetPace(): void {
    this.#micros = undefined;
  }

  /** Removes the newest `count` held attempts. */
  takeHeld(count: number): SlotAttempt[] {
    const from = Math.max(this.#heldHead, this.#held.length - count);
    return this.#held.splice(from);
  }

  /** Removes one held attempt. */
  takeOne(task: number, attempt: number): SlotAttempt | undefined {
    const at = this.#held.findIndex(
      (given, i) => i >= this.#heldHead && matches(given, task, attempt),
    );
    return at < 0 ? undefined : this.#held.splice(at, 1)[0];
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

  #countThatFits(countMax: number): number {
    let bytes = 0;
    let count = 0;
    while (count < countMax) {
      const attempt = this.#held[this.#heldHead + count];
      if (!attempt) break;
      bytes += attempt.input.length + 1;
      if (count > 0 && bytes > frameBytesMax) break;
      count++;
    }
    return count;
  }

  #message(taken: readonly SlotAttempt[], job: JobDescriptor): SlotGive {
    this.#forget();
    const first = this.#base + this.#sent.length;
    let bytes = 0;
    for (const attempt of taken) bytes += attempt.input.length + 1;
    const inputs = new Uint8Array(bytes);
    let offset = 0;
    for (const given of taken) {
      copyLine(given.input, inputs, offset);
      offset += given.input.length;
      inputs[offset++] = 10;
      const seq = this.#base + this.#sent.length;
      this.#sent.push({
        seq,
        given,
        job,
        done: false,
        logBytes: 0,
        verdict: undefined,
        interrupted: false,
      });
    }
    this.#open += taken.length;
    const round = taken[0]?.round;
    return {
      kind: "give",
      first,
      tasks: taken.map((given) => given.task),
      attempts: taken.map((given) => given.attempt),
      fences: taken.map((given) => given.fence),
      inputs,
      ...(round && {
        round: { ...round, amounts: job.needs.amounts, attemptsMax: job.attemptsMax },
      }),
    };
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

function matches(given: SlotAttempt, task: number, attempt: number): boolean {
  return given.task === task && given.attempt === attempt;
}

/** Copies an input and blanks its newlines. In JSON they are whitespace, but here they would end the input. */
function copyLine(input: Uint8Array, into: Uint8Array, offset: number): void {
  if (input.length <= shortInputBytes) {
    for (let i = 0; i < input.length; i++)
      into[offset + i] = input[i] === 10 ? 32 : (input[i] ?? 0);
    return;
  }
  into.set(input, offset);
  // A Buffer searches many times faster than a Uint8Array.
  const bytes = Buffer.from(input.buffer, input.byteOffset, input.length);
  for (let at = bytes.indexOf(10); at >= 0; at = bytes.indexOf(10, at + 1)) into[offset + at] = 32;
}
