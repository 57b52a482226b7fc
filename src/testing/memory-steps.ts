// Simulates the leader's handling of steps for `runTask`. It keeps one task's records in memory, under a virtual clock.

import { SkeinError } from "../protocol/errors.ts";
import type { Backoff } from "../protocol/model.ts";
import { backoffWith, longestBackoff } from "../protocol/model/backoff.ts";
import {
  failuresAfter,
  isStepStop,
  isWaitType,
  type BackoffAsk,
  type StepAsk,
  type StepRecord,
} from "../protocol/model/steps.ts";
import { invokedTask } from "../sdk/flows/invoke.ts";
import { toTaskError } from "../worker/outcomes/task-errors.ts";
import { never, type Invocation, type StepAnswer } from "../worker/steps/step-port.ts";
import type { StepPort, StepRequest } from "../worker/steps/step-port.ts";
import { withCheckedKeys } from "./job-keys.ts";
import type { MemoryLimits } from "./memory-limits.ts";
import type { LimitAsk } from "../protocol/model/call-limits.ts";

export interface FlowEnvironment {
  /** JSON, by the names of the events. */
  readonly events: ReadonlyMap<string, string>;
  /** The virtual times at which events arrive. The default is 0. */
  readonly delays: ReadonlyMap<string, number>;
  /** The task's own backoff. */
  readonly backoff: Backoff;
  readonly limits: MemoryLimits;
  readonly runChild: (invocation: Invocation) => Promise<readonly unknown[]>;
}

export class MemorySteps implements StepPort {
  readonly #around: FlowEnvironment;
  readonly #stored: string[] = [];
  readonly #children = new Map<string, Promise<readonly unknown[]>>();
  #childrenStarted = 0;
  #childrenEnded = 0;
  #waits: StepRecord[] = [];
  /** The virtual time that is left of each step's backoff. */
  readonly #backoffs = new Map<string, number>();
  readonly records: StepRecord[] = [];
  /** The virtual time that has passed. */
  elapsedMs = 0;
  /** The number of waits that have taken time. */
  timedWaits = 0;
  /** The failures that count against `retry.attempts`. Step records update the count as they do in the core (Q3). */
  failures = 0;
  readonly #startWall = Date.now();

  constructor(around: FlowEnvironment) {
    this.#around = around;
  }

  /** The names of the open waits. */
  get awaited(): string[] {
    return this.#waits.map(({ name }) => name);
  }

  /** Whether a later attempt replays the step instead of running it. */
  hasFinished(step: string): boolean {
    return this.records.some(
      ({ type, name }) => name === step && (type === "value" || type === "error"),
    );
  }

  async exchange({ after, add = [], wait }: StepRequest): Promise<StepAnswer> {
    // Nothing happens while an attempt runs, so every wait restarts the function.
    if (wait) return never();
    for (const ask of add) this.#add(ask);
    return { records: this.records.slice(after), holdsUp: true };
  }

  #add(ask: StepAsk): void {
    if (ask.type === "limit") return this.#askLimits(ask);
    if (["value", "exhausted", "backoff"].includes(ask.type)) this.#dropWait("limit", ask.name);
    if (ask.type === "backoff") return ask.ofKey ? undefined : this.#beginBackoff(ask);
    const { type, name, call } = ask;
    if (type === "value" || type === "exhausted") this.#backoffs.delete(name);
    if (type === "value" || type === "failed") this.#receiveNamesake(name);
    const now = this.#startWall + this.elapsedMs;
    const value = "value" in ask ? ask.value : String(ask.at ?? now + (ask.ms ?? 0));
    const isOver = (type === "wait" || type === "stopped") && this.#hasEnded(name);
    if (type === "stopped" && !isOver && !isStepStop(ask)) this.#end({ type: "wait", name, value });
    const record = {
      type: type === "wait" && isOver ? "received" : type,
      name,
      value,
      call,
    } as const;
    this.records.push(record);
    if (isWaitType(record.type)) this.#waits.push(record);
    if (call?.tries !== undefined) this.failures = failuresAfter(call) - 1;
    else if (type === "value" || type === "error") this.failures = 0;
  }

  #askLimits(ask: LimitAsk): void {
    const [{ limits }, { name }] = [this.#around, ask];
    if (ask.action !== "take") return limits.change(ask, this.elapsedMs);
    if (this.#waits.some((one) => one.type === "limit" && one.name === name)) return;
    const fault = limits.faultOf(ask.uses, `the step ${JSON.stringify(name)}`);
    const at = limits.roomAt(ask.uses);
    if (fault) this.records.push({ type: "refused", name, value: JSON.stringify(fault) });
    else if (at <= this.elapsedMs) {
      limits.take(name, ask.uses, this.elapsedMs);
      this.records.push({ type: "granted", name, value: "" });
    } else {
      // The running steps will have ended when the task is suspended.
      const value = String(this.#startWall + (at < Infinity ? at : this.elapsedMs));
      this.records.push({ type: "limit", name, value });
      this.#waits.push({ type: "limit", name, value });
    }
  }

  /** Waits for the task's own limits. */
  beginAttempt(): void {
    this.backOff(this.#around.limits.beginAttempt(this.elapsedMs) - this.elapsedMs);
  }

  #dropWait(type: StepRecord["type"], name: string): void {
    this.#waits = this.#waits.filter((one) => one.type !== type || one.name !== name);
  }

  /**
   * An event is normally recorded only when it is read, but `stopWaiting` must detect an event that has the same name as
   * a step.
   */
  #receiveNamesake(name: string): void {
    const wait = { type: "wait", name, value: "" } as const;
    if (this.#arrivalOf(wait) <= this.elapsedMs && !this.#hasEnded(name)) this.#end(wait);
  }

  #beginBackoff({ type, name, call, tries = 1, backoff = {}, ms }: BackoffAsk): void {
    const ownMs = ms ?? longestBackoff(tries, backoffWith(this.#around.backoff, backoff));
    this.#backoffs.set(name, Math.max(ownMs, this.#backoffs.get(name) ?? 0));
    const value = String(this.#startWall + this.elapsedMs + ownMs);
    this.records.push({ type, name, value, call });
  }

  #shortenBackoffs(ms: number): void {
    for (const [name, leftMs] of this.#backoffs) {
      if (leftMs > ms) this.#backoffs.set(name, leftMs - ms);
      else {
        this.#backoffs.delete(name);
        this.records.push({ type: "over", name, value: "backoff" });
      }
    }
  }

  get hasBackoff(): boolean {
    return this.#backoffs.size > 0;
  }

  #hasEnded(event: string): boolean {
    const isEnd = ({ type, value }: StepRecord) =>
      type === "event" || (type === "over" && value === "wait");
    return this.records.some((record) => record.name === event && isEnd(record));
  }

  /** The virtual time at which the event of a wait arrives, if it ever does. */
  #arrivalOf({ type, name }: StepRecord): number {
    const { events, delays } = this.#around;
    return type === "wait" && events.has(name) ? (delays.get(name) ?? 0) : Infinity;
  }

  /** An event that has arrived ends its wait in place of the timeout. */
  #end(wait: StepRecord): void {
    const { type, name } = wait;
    const event =
      this.#arrivalOf(wait) <= this.elapsedMs ? this.#around.events.get(name) : undefined;
    this.#dropWait(type, name);
    if (type !== "limit") this.failures = 0;
    this.records.push(
      event === undefined
        ? { type: "over", name, value: type }
        : { type: "event", name, value: event },
    );
  }

  /** Ends the next wait. Children and events that have arrived take no time, so they precede any deadline. */
  async advance(): Promise<void> {
    const atOnce = (wait: StepRecord) =>
      wait.type === "child" || this.#arrivalOf(wait) <= this.elapsedMs;
    const next = this.#waits.find(atOnce) ?? this.#nextTimed();
    const backoffMs = Math.min(...this.#backoffs.values());
    if (!next) return this.hasBackoff ? this.#pass(backoffMs) : undefined;
    if (next.type === "child") await this.#children.get(next.value)?.catch(() => {});
    const waitMs = atOnce(next) ? 0 : this.#msUntilEnd(next);
    if (waitMs <= backoffMs) this.#pass(waitMs, next);
    else this.#pass(backoffMs);
  }

  /** Advances the clock by the task's own backoff. No wait can shorten it. */
  backOff(ms: number): void {
    const until = this.elapsedMs + ms;
    while (this.elapsedMs < until) {
      const next = this.#nextTimed();
      const stepMs = Math.min(until - this.elapsedMs, ...this.#backoffs.values());
      if (next && this.#msUntilEnd(next) <= stepMs) this.#pass(this.#msUntilEnd(next), next);
      else this.#pass(stepMs);
    }
  }

  #nextTimed(): StepRecord | undefined {
    const timed = this.#waits.filter(({ type }) => type !== "child");
    return timed.toSorted((a, b) => this.#endOf(a) - this.#endOf(b)).at(0);
  }

  #endOf(wait: StepRecord): number {
    return Math.min(+wait.value - this.#startWall, this.#arrivalOf(wait));
  }

  #msUntilEnd(wait: StepRecord): number {
    return Math.max(0, this.#endOf(wait) - this.elapsedMs);
  }

  /** Advances the clock. If a wait and a backoff end at the same time, the wait ends first. */
  #pass(ms: number, ending?: StepRecord): void {
    this.elapsedMs += ms;
    if (ending && ms > 0) this.timedWaits++;
    if (ending) this.#end(ending);
    this.#shortenBackoffs(ms);
  }

  async store(json: string): Promise<string> {
    return `@${this.#stored.push(json) - 1}`;
  }

  async load(line: string): Promise<string> {
    return this.#stored[Number(line.slice(1))] ?? "";
  }

  async submit(invocation: Invocation): Promise<string> {
    const task = invokedTask(invocation);
    const checked = withCheckedKeys(task, invocation);
    this.#childrenStarted++;
    const results = this.#around.runChild(checked).catch((cause: unknown) => {
      const { name, message } = toTaskError(cause);
      throw new SkeinError("task_failed", `task ${task.name} failed: ${name}: ${message}`, {
        cause,
      });
    });
    // The attempt that asks for the results gets the error.
    void Promise.allSettled([results]).then(() => this.#childrenEnded++);
    this.#children.set(invocation.name, results);
    return invocation.name;
  }

  /** Returns a function that tells whether any child has been running since this call. */
  watchChildren(): () => boolean {
    const ended = this.#childrenEnded;
    return () => this.#childrenStarted > ended;
  }

  async results(child: string): Promise<readonly unknown[]> {
    return this.#children.get(child) ?? [];
  }
}
