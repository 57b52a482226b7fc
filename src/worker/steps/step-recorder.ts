// Writes the records of calls, with the facts by which a replay orders them (history.ts).

import type { RetryAfter } from "../../options/retry-after.ts";
import {
  type CallFacts,
  checkpointName,
  type NoteKind,
  inputRecordIn,
  type StepAsk,
  stoppedStep,
  unrecordedValue,
} from "../../protocol/model/steps.ts";
import { toTaskError } from "../outcomes/task-errors.ts";
import type { Burst } from "./bursts.ts";
import type { CallTable } from "./call-table.ts";
import { isWithinOnce, stepsAround, type Call } from "./step-call.ts";
import type { StepErrors } from "./step-errors.ts";
import { insertionOf, type StepLog } from "./step-log.ts";
import type { StepAnswer, StepHost } from "./step-port.ts";
import type { StepRoom } from "./step-room.ts";
import * as texts from "./step-texts.ts";
import { lineOf, lineOfResults } from "./step-values.ts";

const reasonCharsMax = 500;

export interface LastTry {
  /** The step's own limit on attempts. If it is set, the task's attempts do not apply to this error either. */
  readonly attempts: number | undefined;
  readonly isFinal?: boolean;
  readonly isAttemptFailing: boolean;
  readonly transientAt?: number | undefined;
}

type Note = StepAsk & { readonly value: NoteKind };

interface StepRecorderOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly errors: StepErrors;
  readonly room: StepRoom;
}

export class StepRecorder {
  readonly #o: StepRecorderOptions;
  /** These are sent with the next record of a call, so a task without calls pays nothing for them. */
  readonly #notes: Note[] = [];
  #checkpointNote: StepAsk | undefined;
  #delivered = 0;
  #hasBegun = false;
  #storingInput: Promise<unknown> | undefined;
  #storingNames: Promise<unknown> | undefined;
  #storingRequests: Promise<unknown> | undefined;

  constructor(options: StepRecorderOptions) {
    this.#o = options;
  }

  /** The number of the latest record whose outcome the function has received. */
  get delivered(): number {
    return this.#delivered;
  }

  noteDelivery(position: number): void {
    this.#delivered = Math.max(this.#delivered, Math.floor(position));
  }

  noteEffect(name: string, burst: Burst | undefined): void {
    this.#notes.push(this.#note("effect", name, causeIn(burst)));
  }

  noteRequest(name: string): void {
    this.#notes.push(this.#note("request", name));
  }

  get hasUnsentRequests(): boolean {
    return this.#notes.some(({ value }) => value === "request");
  }

  /** A call's work may depend on which request has won a race, so it must not begin before the returned promise resolves. */
  recordRequests(): Promise<unknown> | undefined {
    if (this.hasUnsentRequests)
      this.#storingRequests = Promise.all(this.#notes.splice(0).map((one) => this.#o.log.add(one)));
    return this.#storingRequests;
  }

  /** This note cannot wait for the call's record, because after an abort the leader accepts only a step's value. */
  noteInsertion({ request, name }: Call): Promise<unknown> {
    return this.#o.log.add(this.#note(insertionOf(request.type), name));
  }

  noteNewName(wait: string): void {
    this.#notes.push(this.#note("renamed", wait));
  }

  noteQuestion(name: string): void {
    this.#notes.push(this.#note("asked", name));
  }

  /** Unlike the record of the try, this note is inherited by a retry of the job, whose `stopWaiting` must throw too. */
  noteTimeout(call: Call): void {
    const { name } = stepsAround(call).at(-1) ?? call;
    const { host, log } = this.#o;
    // Old code interprets null as a possible effect, and has no `catch` for the error.
    if (!host.allowsForeignAwaits && !log.note("timedOut", name))
      this.#notes.push(this.#note("timedOut", name));
  }

  /** Orders the call's outcome after all records so far. */
  noteSkip(name: string): void {
    this.#notes.push(this.#note("deploy", name, { after: this.#o.log.count }));
  }

  /** Only the latest checkpoint can be read. A function that resumes from it also skips the step that has saved it. */
  noteCheckpoint(step: number, within: Call | undefined): void {
    const outermost = within && (stepsAround(within).at(-1) ?? within);
    const facts = outermost && { parent: outermost.name };
    this.#checkpointNote = this.#note("checkpoint", checkpointName(step), facts);
  }

  #note(value: NoteKind, name: string, more?: Partial<CallFacts>): Note {
    const call = { code: this.#o.host.code, after: this.#delivered, ...more };
    return { type: "skipped", name, value, call };
  }

  /** Records what the keys of effects depend on: the parsed input, and the renames under which the job begins. */
  prepare(renames: readonly string[]): Promise<unknown> | undefined {
    const input = this.recordInput();
    if (renames.length === 0) return input;
    const add = (name: string) => this.#o.log.add(this.#note("renamed", name));
    return (this.#storingNames ??= Promise.all([input, ...renames.map(add)]));
  }

  /** No call may begin before the returned promise resolves, because a default may be the key of its effect. */
  recordInput(): Promise<unknown> | undefined {
    if (this.#hasBegun) return this.#storingInput;
    this.#hasBegun = true;
    const { host, log } = this.#o;
    const record = host.input?.record(inputRecordIn(log.records));
    if (!record) return undefined;
    const ask = { type: "defaults", name: texts.defaultsName, value: record.json } as const;
    if (record.mayVary) this.#storingInput = log.add(ask);
    else log.addLater(ask);
    return this.#storingInput;
  }

  record(call: Call, ask: StepAsk, more?: Partial<CallFacts>): Promise<StepAnswer> {
    const { log, calls } = this.#o;
    call.hasRecord = true;
    for (const note of this.#notes.splice(0)) log.addLater(note);
    if (this.#checkpointNote) log.addLater(this.#checkpointNote);
    this.#checkpointNote = undefined;
    const others = !call.parent && calls.mayHaveUnrecordedBefore(call) ? calls.outermost : [];
    for (const other of others) {
      // A step that the function has continued without must leave a record, or a replay would treat it as a new step.
      if (
        other.hasRecord ||
        other.state === "held" ||
        other.request.type !== "step" ||
        other.settledBefore >= call.settledBefore
      )
        continue;
      other.hasRecord = true;
      log.addLater({ type: "began", name: other.name, value: "", call: this.#factsOf(other) });
    }
    const { timing } = call;
    return log.add({ ...ask, call: this.#factsOf(call, timing ? { ...more, timing } : more) });
  }

  #factsOf(call: Call, more?: Partial<CallFacts>): CallFacts {
    const { host, log } = this.#o;
    const { parent, isConcurrent } = call;
    const company = parent ? { parent: parent.name } : isConcurrent && { isConcurrent };
    const after = parent ? log.count : Math.max(call.after, log.inherited ?? 0);
    return { code: host.code, after, ...causeIn(call), ...company, ...more };
  }

  /** Marks the errors that the function has continued past. */
  async markErrors(): Promise<void> {
    await Promise.all(this.#o.errors.takeUnmarked().map((error) => this.#markError(error)));
    this.#o.host.onProgress();
  }

  /**
   * Call this when the function fails with the error of this step. If every retry replays that error, a sibling that has
   * failed since must not run again either: that would follow the compensation, and could not save the task.
   */
  async markSiblingsOf(step: string | undefined): Promise<void> {
    const { log } = this.#o;
    if (step === undefined || !log.find("error", step)) return;
    const failures = log.records.filter(
      (one) =>
        one.type === "exhausted" && log.finished(one.name) === one && !log.find("error", one.name),
    );
    // The task's own error matters more than a rejection of these records.
    await Promise.allSettled(failures.map((error) => this.#markError(error)));
  }

  /** Call this when an error of this step has parked the job. If a deploy has inserted it, the job's next trial runs it again. */
  async renewInserted(name: string | undefined): Promise<void> {
    const { log } = this.#o;
    if (name === undefined || !log.isInserted("step", name)) return;
    if (log.find("error", name) ?? log.find("started", name) ?? log.find("child", name)) return;
    // The refusal matters more than a rejection of this record.
    await log.add(this.#note("renewed", name)).catch(() => {});
  }

  /** Voids the last errors of these steps. Their tries then count as one failure of the task, whose policy covers other errors. */
  resume(steps: readonly string[]): Promise<unknown> {
    const add = (name: string) => this.#o.log.add(this.#note("resumed", name, { tries: 1 }));
    return Promise.all(steps.map(add));
  }

  #markError({ name, value }: Record<"name" | "value", string>): Promise<unknown> {
    const { host, log } = this.#o;
    return log.add({ type: "error", name, value, call: { code: host.code, after: log.count } });
  }

  /** The effect has happened, so a value that cannot be recorded must not make the step run again. */
  async recordValue(call: Call, value: unknown): Promise<void> {
    const { host } = this.#o;
    const { name, request } = call;
    if (call.try?.timeout) host.warn(texts.finishedLate(name));
    const isOfMany = request.type === "child" && request.invocation.isMany;
    const line = await (isOfMany ? lineOfResults : lineOf)(this.#o, name, value);
    if (typeof line === "string") await this.record(call, { type: "value", name, value: line });
    else {
      host.warn(texts.unusableWarning(name, line.unusable));
      await this.record(call, { type: "value", name, value: "" }, line);
    }
    host.onProgress();
  }

  /** The value does not count as an outcome. It is kept only for an undo (K14). */
  async recordInterrupted(
    call: Call,
    value: unknown,
    abort: unknown,
    isTimeout: boolean,
  ): Promise<void> {
    const { host } = this.#o;
    const { name } = call;
    const unusable = toTaskError(abort).message.slice(0, reasonCharsMax);
    host.warn(texts.interruptedStep(name, unusable, { isTimeout, isOnce: isWithinOnce(call) }));
    const line = await lineOf(this.#o, name, value);
    if (typeof line !== "string") host.warn(texts.unusable(name, line.unusable).message);
    const kept = typeof line === "string" ? line : unrecordedValue;
    await this.record(call, { type: "began", name, value: kept }, { unusable });
  }

  /**
   * The end of the attempt also pauses the key. But that waits for the other steps, and reports only the first error.
   */
  pauseKey({ name, isConcurrent, parent }: Call, error: RetryAfter): Promise<unknown> | undefined {
    const { log } = this.#o;
    if (!error.pauseKey || !(isConcurrent ?? parent)) return undefined;
    return log.add({ type: "backoff", name, ms: error.afterMs, ofKey: true });
  }

  recordWithdrawal(call: Call): Promise<unknown> | undefined {
    return call.isWithdrawn ? this.mark(call, "withdrawn") : undefined;
  }

  /** Adds a record without a value to those of a step. */
  mark(call: Call, type: "began" | "withdrawn" | "dropped"): Promise<unknown> {
    return this.record(call, { type, name: call.name, value: "" });
  }

  /** Records a `stopWaiting` of a step that is not running. If that has no outcome, it gets one. */
  async recordStop(stop: Call, step = stop): Promise<void> {
    const { log, errors } = this.#o;
    const { name } = stop;
    if (!log.finished(name)) {
      const hasBegun = log.find("started", name) !== undefined;
      const error = hasBegun ? texts.outcomeUnknown(name) : texts.stepStopped(name);
      const call = this.#factsOf(step);
      if (!hasBegun) log.addLater({ type: "dropped", name, value: "", call });
      log.addLater({ type: "exhausted", name, value: errors.thrown(name, error, true), call });
    }
    await this.record(stop, { type: "stopped", name, value: stoppedStep });
  }

  async recordLast(
    call: Call,
    error: unknown,
    { attempts, isFinal = false, isAttemptFailing, transientAt }: LastTry,
  ): Promise<void> {
    const { log, errors } = this.#o;
    const { name } = call;
    // A long outage repeats this record hundreds of times, and the stack is most of its size.
    const more = { transientAt, ...(log.note("resumed", name) && { stack: "" }) };
    const value = errors.thrown(name, error, isFinal || attempts !== undefined, more);
    // While another step is being retried, this step's count of tries must not make the task's failure its last.
    const facts = isAttemptFailing
      ? {}
      : { tries: log.triesOf(name) + 1, ...(attempts && { attempts }) };
    const recording = this.record(call, { type: "exhausted", name, value }, facts);
    await Promise.all([recording, this.recordWithdrawal(call)]);
  }
}

function causeIn(burst: Burst | undefined): Pick<CallFacts, "cause"> | undefined {
  return burst?.cause === undefined ? undefined : { cause: burst.cause };
}
