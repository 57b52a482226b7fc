// Sends the stream of one task to one reader, as server-sent events (E4).
//
// - The items depend only on the logs and on the records of steps, so any leader can resume from any cursor.
// - A log is always read from its start, and what lies before the cursor is skipped. That shows which steps have
//   emitted, and no offset from a client is ever taken for the start of a record.
// - A step that runs again may write nothing, so its `reset` is derived: it has emitted in an attempt that did not
//   finish it, and another attempt has begun.
// - If a cursor omits steps and their values are lost, their names are unknown. From then on, that reader gets a `reset`
//   for every step that runs: before its first value in an attempt, or else at the attempt's end.

import { onInterval } from "../../../lib/deadline.ts";
import { withField } from "../../../text/exact-json.ts";
import type { StreamItem } from "../../../values/stream-items.ts";
import { limits } from "../../../protocol/limits.ts";
import type { BodyStream } from "../http/body-stream.ts";
import { eventText, writeEvents } from "../http/event-stream.ts";
import type { ApiContext } from "../http/handler.ts";
import { AttemptValues, type Found } from "./attempt-values.ts";
import { cursorText, finalSuffix, withStep, type StreamCursor } from "./stream-cursor.ts";
import { attemptsOfTask, AttemptWatch } from "./streamed-attempts.ts";
import type { StreamedAttempt, TaskAttempts } from "./streamed-attempts.ts";

/** The sender polls, because no event signals that a worker has started an attempt, reconnected or pushed its logs. */
export const pollMs = { first: 5, max: 250 };
/** A large value is written in parts of this size, so that a slow reader is not taken for a stalled one. */
const writeBytesMax = 64 * 1024;

export class StreamSender implements Disposable {
  readonly #context: ApiContext;
  readonly #job: number;
  readonly #body: BodyStream;
  readonly #watch: AttemptWatch;
  readonly #stopTicks: () => void;
  /** Everything up to here has been sent. */
  #at: StreamCursor;
  #known: TaskAttempts | undefined;
  /** The last try of each step, from the first `#recordCount` records. */
  readonly #tries = new Map<string, { attempt: number | undefined; isFinal: boolean }>();
  #recordCount = 0;
  /** The reader has resumed in an attempt whose log may lack steps that the cursor omits. */
  #hasLostSteps = false;
  /** A tick must not land inside another event. */
  #isWriting = false;

  constructor(context: ApiContext, job: number, after: StreamCursor, body: BodyStream) {
    this.#context = context;
    this.#job = job;
    this.#at = after;
    this.#body = body;
    this.#watch = new AttemptWatch(context, job, body.signal);
    this.#stopTicks = onInterval(context.clock, limits.streamTickMs, () => this.#tick());
  }

  async send(): Promise<void> {
    // This ties a reader of a caller's id to this job, even if a retry takes the id over.
    this.#tick();
    let unfinished: readonly string[] = [];
    for (let from = this.#at.attempt; ;) {
      const next = await this.#attemptFrom(from);
      if (!next) break;
      if (next.attempt !== this.#at.attempt) await this.#begin(next.attempt, unfinished);
      unfinished = await this.#unfinished(await this.#sendValues(next), next.attempt);
      from = next.attempt + 1;
      // A reader that waits for days must not depend on a log that expires meanwhile.
      if (unfinished.length === 0) this.#at = this.#startOf(from);
      else this.#at = { ...this.#at, offset: Infinity };
    }
    await this.#write(
      eventText("end", cursorText(this.#at) + finalSuffix, JSON.stringify(this.#known?.end)),
    );
  }

  /** Waits for the first attempt with at least this number. Returns undefined if the task has ended without one. */
  async #attemptFrom(number: number): Promise<StreamedAttempt | undefined> {
    let found = this.#known?.attempts.find(({ attempt }) => attempt >= number);
    while (!found && !this.#known?.end) {
      if (this.#known) await this.#watch.changed();
      found = (await this.#poll()).find(({ attempt }) => attempt >= number);
    }
    return found;
  }

  async #poll(): Promise<readonly StreamedAttempt[]> {
    this.#known = await attemptsOfTask(this.#context, this.#job, this.#at.task);
    return this.#known.attempts;
  }

  /**
   * Only the last `reset` moves the cursor. A reader that resumes before it receives some resets twice, which is
   * harmless.
   */
  async #begin(attempt: number, unfinished: readonly string[]): Promise<void> {
    const start = this.#startOf(attempt);
    const resets = unfinished.map((step, i) => {
      if (i === unfinished.length - 1) this.#at = start;
      return this.#reset(step);
    });
    this.#at = start;
    await this.#write(resets.join(""));
  }

  #startOf(attempt: number): StreamCursor {
    const { job, task, hasUnknownSteps = false } = this.#at;
    return {
      job,
      task,
      attempt,
      offset: 0,
      steps: [],
      hasUnknownSteps: hasUnknownSteps || this.#hasLostSteps,
    };
  }

  /** Returns the steps that have emitted. */
  async #sendValues(first: StreamedAttempt): Promise<ReadonlySet<string>> {
    const steps = new Set(this.#at.steps);
    const { omitsSteps, hasUnknownSteps } = this.#at;
    // A step that seems new must not be reset if the reader may have its values from this very attempt.
    const resetsAll = () => hasUnknownSteps && !(omitsSteps && this.#hasLostSteps);
    const textOf = (found: Found) => {
      if (found.kind === "gap" && omitsSteps) this.#hasLostSteps = true;
      if (found.kind === "gap" || steps.has(found.step)) return this.#textOf(found);
      steps.add(found.step);
      const isDue = resetsAll() && found.offset > this.#at.offset;
      return (isDue ? this.#reset(found.step) : "") + this.#textOf(found);
    };
    const values = new AttemptValues(this.#context, {
      ...this.#at,
      signal: this.#body.signal,
      onFound: (all) => this.#write(all.map(textOf).join("")),
    });
    let ran = first;
    for (let ms = pollMs.first; !(await values.read(ran)); ms = Math.min(pollMs.max, 2 * ms)) {
      await this.#watch.changed(ms);
      ran = (await this.#poll()).find(({ attempt }) => attempt === first.attempt) ?? ran;
    }
    if (resetsAll()) await this.#resetSilent(steps, first.attempt);
    // The code outside steps has no record that would show that it has run again.
    if (omitsSteps && this.#hasLostSteps) steps.add("");
    return steps;
  }

  /** Resets the steps that have run in this attempt without emitting. */
  async #resetSilent(emitted: ReadonlySet<string>, attempt: number): Promise<void> {
    await this.#readTries();
    const silent = [...this.#tries].filter(
      ([step, last]) => last.attempt === attempt && !emitted.has(step),
    );
    await this.#write(silent.map(([step]) => this.#reset(step)).join(""));
  }

  #textOf(found: Found): string {
    const { offset } = found;
    if (offset <= this.#at.offset) return "";
    this.#at = { ...(found.kind === "value" ? withStep(this.#at, found.step) : this.#at), offset };
    const cursor = cursorText(this.#at);
    if (found.kind === "gap") return this.#item({ kind: "gap", cursor, message: found.message });
    const item = { kind: "value", cursor, step: found.step || null };
    return eventText(item.kind, cursor, withField(item, "value", found.json));
  }

  /** Returns those of the steps that a later attempt runs again. The code outside steps always does. */
  async #unfinished(steps: ReadonlySet<string>, attempt: number): Promise<string[]> {
    if (steps.size === 0) return [];
    await this.#readTries();
    return [...steps].toSorted().filter((step) => {
      const last = this.#tries.get(step);
      return !(last?.isFinal && last.attempt === attempt);
    });
  }

  async #readTries(): Promise<void> {
    const { archive } = this.#context.master;
    for (const record of await archive.steps(this.#job, this.#at.task, this.#recordCount)) {
      const { n, type, name, call } = record;
      this.#recordCount = n;
      const last = this.#tries.get(name);
      if (call?.timing)
        this.#tries.set(name, { attempt: call.timing.attempt, isFinal: type === "value" });
      // A manual retry repeats a failed step, unless the function has continued past it.
      else if (type === "error" && last) last.isFinal = true;
    }
  }

  #reset(step: string): string {
    return this.#item({ kind: "reset", cursor: cursorText(this.#at), step: step || null });
  }

  #item(item: StreamItem): string {
    return eventText(item.kind, item.cursor, JSON.stringify(item));
  }

  /** An async function would keep the text on the heap for as long as the reader takes. */
  #write(text: string): Promise<void> {
    return this.#writeBytes(Buffer.from(text));
  }

  async #writeBytes(bytes: Uint8Array): Promise<void> {
    this.#isWriting = true;
    for (let from = 0; from < bytes.length; from += writeBytesMax)
      await writeEvents(this.#context, this.#body, bytes.subarray(from, from + writeBytesMax));
    this.#isWriting = false;
  }

  #tick(): void {
    const body = this.#body;
    // Only the leader is sure to be connected to every worker.
    if (!this.#context.master.loop.leads) body.stop();
    if (body.over || body.waiting > 0 || this.#isWriting) return;
    body.push(Buffer.from(eventText("tick", cursorText(this.#at), "{}")));
  }

  [Symbol.dispose](): void {
    this.#stopTicks();
    this.#watch[Symbol.dispose]();
  }
}
