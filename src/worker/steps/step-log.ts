// An attempt's copy of its task's records. It receives them in order, and without gaps.
//
// Only one write request is in flight at a time, and the asks that arrive meanwhile are batched into the next. So the
// leader recognizes a duplicate by a single number, and many parallel steps need few appends.

import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import {
  countedStepTypes,
  hasStepValue,
  inlineBytesOf,
  isOfLimit,
  isStepStop,
  type NoteKind,
  type StepAsk,
  type StepRecord,
  type WaitType,
} from "../../protocol/model/steps.ts";
import { RecordIndex } from "./record-index.ts";
import type { StepAnswer, StepPort, StepRequest } from "./step-port.ts";

/** `wait` is a `waitFor`, `child` an `invoke`, and `stop` a `stopWaiting`. */
export type CallType = "step" | "stop" | "effect" | WaitType;

export interface NumberedRecord extends StepRecord {
  readonly n: number;
}

/** A step whose last try has failed, and whose next one has not begun. */
export interface PendingRetry {
  /** The record of that failure. A sleep or an event after it has overtaken the step. */
  readonly after: number;
  readonly isInBackoff: boolean;
  /** The function has already ended once without waiting for the step. */
  readonly wasDropped: boolean;
}

interface Queued {
  readonly ask: StepAsk;
  readonly resolve: (answer: StepAnswer) => void;
  readonly reject: (error: unknown) => void;
}

const requestCharsMax = limits.partBytesMax / 2;
const pollMs = 20_000;
/** Literals are compared by their address, and need no allocation. */
const endKinds: Partial<Record<string, string>> = {
  sleep: "over sleep",
  wait: "over wait",
  child: "over child",
};

export class StepLog {
  readonly #port: StepPort;
  /** The first record of each type about a name, and the latest note of each kind. */
  readonly #known = new RecordIndex<NumberedRecord>();
  readonly #notes = new RecordIndex<NumberedRecord>();
  readonly #lastInvoked = new Map<string, NumberedRecord>();
  readonly #lastOfLimits = new Map<string, NumberedRecord>();
  /** The names of the steps directly inside each step. */
  readonly #nested = new Map<string, Set<string>>();
  /** How often each step has thrown since the task was last retried by hand. */
  readonly #tries = new Map<string, number>();
  /** The new positions of the calls that a replay has skipped. */
  readonly #moved = new Map<string, number>();
  readonly #retries = new Map<string, PendingRetry>();
  /** The names of the sleeps and the waits for events that have not ended. */
  readonly #openWaits = { sleep: new Set<string>(), wait: new Set<string>() };
  /** For each step that has ever used up its tries, the first record of that. */
  readonly firstExhausted = new Map<string, NumberedRecord>();
  readonly #queue: Queued[] = [];
  readonly #records: NumberedRecord[] = [];
  #requests = 0;
  #isSending = false;
  #needsFlush = false;
  #opening: Promise<unknown> | undefined;
  /** The number of records that earlier attempts have left, once they are read. */
  inherited: number | undefined;
  /** The size of the inline values. */
  bytes = 0;
  /** The number of the last record that has ended a sleep or the wait for an event. */
  lastWaitEnd = 0;
  /** The leader's latest advice: a wait may end soon, and nothing waits for what the attempt holds. */
  mayLinger = false;

  constructor(port: StepPort) {
    this.#port = port;
  }

  get records(): readonly NumberedRecord[] {
    return this.#records;
  }

  get count(): number {
    return this.#records.length;
  }

  /** Reads what earlier attempts have recorded. It also shows that this attempt is still the current one. */
  open(): Promise<unknown> {
    return (this.#opening ??= this.#exchange({}).then(() => (this.inherited = this.count)));
  }

  /** Resolves when there are new records, when the attempt may no longer linger, or after a while. */
  poll(): Promise<unknown> {
    return this.#exchange({ wait: pollMs, ...(this.mayLinger && { mayLinger: true }) });
  }

  /** The end of a wait is found as `over sleep`, `over wait` or `over child`. */
  find(type: string, name: string): NumberedRecord | undefined {
    return this.#known.get(type, name);
  }

  /** The latest note of this kind about a name. */
  note(kind: NoteKind, name: string): NumberedRecord | undefined {
    return this.#notes.get(kind, name);
  }

  lastInvoked(name: string): NumberedRecord | undefined {
    return this.#lastInvoked.get(name);
  }

  /** The latest record about the limits of a step. */
  lastOfLimits(name: string): NumberedRecord | undefined {
    return this.#lastOfLimits.get(name);
  }

  nestedIn(step: string): Iterable<string> {
    return this.#nested.get(step) ?? [];
  }

  isInserted(type: CallType, name: string): boolean {
    return this.note(insertionOf(type), name) !== undefined;
  }

  /** The value or the last error of a step or an `invoke`. */
  finished(name: string): NumberedRecord | undefined {
    return this.find("value", name) ?? this.find("exhausted", name) ?? this.find("error", name);
  }

  /** The position of a call's outcome in the order that decides races. Undefined while the call has no outcome. */
  positionOf(type: CallType, name: string): number | undefined {
    const end = this.endOf(type, name);
    return end && Math.max(end.n, this.#moved.get(name) ?? 0);
  }

  /** The record that ends a call. */
  endOf(type: CallType, name: string): NumberedRecord | undefined {
    switch (type) {
      case "step":
        return this.finished(name);
      case "stop":
        return this.find("stopped", name);
      case "effect":
        return this.note("effect", name);
      case "sleep":
        return this.find("over sleep", name);
      case "wait":
        return (
          this.find("received", name) ?? this.find("event", name) ?? this.find("over wait", name)
        );
      case "child":
        return this.find("over child", name) ?? this.finished(name);
    }
  }

  /** Whether the records show that an earlier attempt has made this call. */
  has(type: CallType, name: string): boolean {
    if (this.find(type, name)) return true;
    const end = this.endOf(type, name);
    if (type !== "wait" || end?.type === "received" || !end) return end !== undefined;
    // Version 0.7.0 recorded no wait whose event was there. If it ran afterward, it may have used the event's position.
    return this.#records.slice(end.n).some(isOfOldWorker);
  }

  get hasOpenWait(): boolean {
    return this.#openWaits.sleep.size + this.#openWaits.wait.size > 0;
  }

  pendingRetry(name: string): PendingRetry | undefined {
    return this.#retries.get(name);
  }

  triesOf(name: string): number {
    return this.#tries.get(name) ?? 0;
  }

  /** Resolves when the ask is durable, and this log has all records up to it. */
  add(ask: StepAsk): Promise<StepAnswer> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ ask, resolve, reject });
      if (!this.#isSending) void this.#sendAll();
    });
  }

  /** Sends the ask with the next one, so that it costs no request. */
  addLater(ask: StepAsk): void {
    this.#queue.push({ ask, resolve() {}, reject() {} });
  }

  /** Like `addLater`, for an ask that `flush` sends if no other has followed. */
  addSoon(ask: StepAsk): void {
    this.addLater(ask);
    this.#needsFlush = true;
  }

  flush(): void {
    if (this.#needsFlush && !this.#isSending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // The calls of one `Promise.all` share a request.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0, this.#fitting());
      try {
        await this.#send(batch);
      } catch (error) {
        await this.#rescueValues(batch, error);
      }
    }
    this.#isSending = this.#needsFlush = false;
  }

  async #send(batch: readonly Queued[]): Promise<void> {
    const add = batch.map(({ ask }) => ask);
    const answer = await this.#exchange({ request: ++this.#requests, add });
    for (const { resolve } of batch) resolve(answer);
  }

  /**
   * The leader rejects a request as a whole, so the values are resent alone: a finished step must not be lost because
   * of a wait in the same request.
   */
  async #rescueValues(batch: readonly Queued[], error: unknown): Promise<void> {
    const values = batch.filter(({ ask }) =>
      ask.type === "limit" ? ask.action !== "take" : hasStepValue(ask) && !this.finished(ask.name),
    );
    if (values.length > 0 && values.length < batch.length && isRefusal(error)) {
      // Whatever is still unsettled gets the first error below.
      await this.#send(values).catch(() => {});
    }
    for (const { reject } of batch) reject(error);
  }

  #fitting(): number {
    let chars = 0;
    const over = this.#queue.findIndex(({ ask }) => {
      chars += 400 + 3 * ask.name.length + ("value" in ask ? ask.value.length : 0);
      if ("uses" in ask) chars += 1_200 * ask.uses.length;
      return chars > requestCharsMax;
    });
    return over < 0 ? this.#queue.length : Math.max(1, over);
  }

  async #exchange(request: Omit<StepRequest, "after">): Promise<StepAnswer> {
    const after = this.count;
    const answer = await this.#port.exchange({ after, ...request, version: 2 });
    // A poll and a write may both bring a record.
    for (const record of answer.records.slice(this.count - after)) this.#learn(record);
    if (after + answer.records.length >= this.count) this.mayLinger = answer.mayLinger === true;
    return answer;
  }

  #learn({ type, name, value, call }: StepRecord): void {
    const known = { n: this.count + 1, type, name, value, call };
    this.#records.push(known);
    if (type === "skipped" && (value === "missed" || value === "deploy"))
      this.#moved.set(name, (call?.after ?? 0) + 0.5);
    this.#index(known);
    this.bytes += inlineBytesOf(known);
    if (type === "failed" || type === "exhausted") this.#tries.set(name, this.triesOf(name) + 1);
    if (type === "exhausted" && !this.firstExhausted.has(name))
      this.firstExhausted.set(name, known);
    if (type === "reset") this.#reset();
    if (type === "skipped" && value === "resumed") this.#known.delete("exhausted", name);
    if (type === "skipped" && value === "renewed") this.#renew(name);
    if (type === "withdrawn") this.#known.delete("started", name);
    this.#trackWait(known);
    this.#trackRetry(known);
  }

  #index(record: NumberedRecord): void {
    const { type, name, value, call } = record;
    const kind = type === "over" ? (endKinds[value] ?? `over ${value}`) : type;
    if (type === "skipped") this.#notes.set(value, record);
    else if (!this.#known.get(kind, name)) this.#known.set(kind, record);
    if (isOfLimit(record)) this.#lastOfLimits.set(name, record);
    if (type === "invoked") this.#lastInvoked.set(name, record);
    if (call?.parent !== undefined)
      this.#nested.getOrInsertComputed(call.parent, () => new Set()).add(name);
  }

  #trackWait({ n, type, name, value }: NumberedRecord): void {
    if (type === "sleep" || type === "wait") this.#openWaits[type].add(name);
    const ended = type === "over" ? value : type === "event" && "wait";
    const wasOpen = (ended === "sleep" || ended === "wait") && this.#openWaits[ended].delete(name);
    if (type === "received" || wasOpen) this.lastWaitEnd = n;
  }

  #trackRetry({ n, type, name, value }: NumberedRecord): void {
    const known = this.#retries.get(name);
    if (type === "failed" || type === "backoff")
      this.#retries.set(name, { after: n, isInBackoff: type === "backoff", wasDropped: false });
    // The retry of a job inherits only this record, which follows the wait that has overtaken the step.
    else if (type === "dropped")
      this.#retries.set(name, { after: 0, isInBackoff: false, ...known, wasDropped: true });
    else if (known && type === "over" && value === "backoff")
      this.#retries.set(name, { ...known, isInBackoff: false });
    else if (known && (type === "started" || this.finished(name))) this.#retries.delete(name);
    else if (type === "began" && !known?.isInBackoff) this.#retries.delete(name);
  }

  #renew(step: string): void {
    this.#known.delete("exhausted", step);
    this.#tries.delete(step);
  }

  /**
   * Resets the tries of all steps. A step keeps its error if the function has continued past it, because later steps
   * may depend on that, or if the step has `once` or was stopped.
   */
  #reset(): void {
    for (const name of this.#tries.keys()) {
      const stop = this.find("stopped", name);
      if (!this.find("error", name) && !this.find("started", name) && !(stop && isStepStop(stop)))
        this.#known.delete("exhausted", name);
    }
    this.#tries.clear();
  }
}

export function insertionOf(type: CallType): NoteKind {
  return type === "stop" ? "addedStop" : "added";
}

function isOfOldWorker({ type, call }: StepRecord): boolean {
  return !call && (countedStepTypes.includes(type) || type === "child");
}

/** Whether the leader has certainly recorded nothing of the request. */
function isRefusal(error: unknown): boolean {
  const codes = ["attempt_over", "cannot_wait", "invalid", "too_large"];
  return error instanceof SkeinError && codes.includes(error.code);
}
