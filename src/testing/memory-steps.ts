// The leader's part of steps for `runTask`: the records of one task in memory, under a virtual clock.

import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { StepAsk, StepRecord } from "../protocol/model.ts";
import { invokedTask } from "../sdk/flows/invoke.ts";
import { toTaskError } from "../worker/slots/shared/task-errors.ts";
import { never, type Invocation, type StepAnswer } from "../worker/slots/steps/step-port.ts";
import type { StepPort, StepRequest } from "../worker/slots/steps/step-port.ts";

export interface Surroundings {
  /** JSON, by the names of the events. */
  readonly events: ReadonlyMap<string, string>;
  readonly runChild: (invocation: Invocation) => Promise<readonly unknown[]>;
}

export class MemorySteps implements StepPort {
  readonly #around: Surroundings;
  readonly #stored: string[] = [];
  readonly #children = new Map<string, Promise<readonly unknown[]>>();
  #waits: StepRecord[] = [];
  readonly records: StepRecord[] = [];
  /** The virtual time that has passed. */
  elapsedMs = 0;
  readonly #startWall = Date.now();

  constructor(around: Surroundings) {
    this.#around = around;
  }

  async exchange({ after, add = [], wait }: StepRequest): Promise<StepAnswer> {
    // Nothing happens while an attempt runs, so every wait restarts the function.
    if (wait) return never();
    for (const ask of add) this.#add(ask);
    const bytes = this.records.reduce((sum, { value }) => sum + value.length, 0);
    if (bytes > limits.stepBytesMax) {
      const message = `The steps and events of a task may have ${limits.stepBytesMax / 1_048_576} MiB of inline values.`;
      throw new SkeinError("too_large", message, { hint: "Return less from its steps." });
    }
    return { records: this.records.slice(after), holdsUp: true };
  }

  #add(ask: StepAsk): void {
    const { type, name } = ask;
    const now = this.#startWall + this.elapsedMs;
    const value = "value" in ask ? ask.value : String(ask.at ?? now + (ask.ms ?? 0));
    const record = { type, name, value };
    this.records.push(record);
    if (type !== "value" && type !== "error") this.#waits.push(record);
  }

  /** Ends the next wait. Given events and children take no time, so they go before any deadline. */
  async advance(): Promise<void> {
    const { events } = this.#around;
    const atOnce = ({ type, name }: StepRecord) =>
      type === "child" || (type === "wait" && events.has(name));
    const next =
      this.#waits.find(atOnce) ?? this.#waits.toSorted((a, b) => +a.value - +b.value).at(0);
    if (!next) return;
    const { type, name, value } = next;
    this.#waits = this.#waits.filter((one) => one !== next);
    const event = type === "wait" ? events.get(name) : undefined;
    if (type === "child") await this.#children.get(value)?.catch(() => {});
    else if (event === undefined)
      this.elapsedMs = Math.max(this.elapsedMs, +value - this.#startWall);
    this.records.push(
      event === undefined
        ? { type: "over", name, value: type }
        : { type: "event", name, value: event },
    );
  }

  async store(json: string): Promise<string> {
    return `@${this.#stored.push(json) - 1}`;
  }

  async load(line: string): Promise<string> {
    return this.#stored[Number(line.slice(1))] ?? "";
  }

  async submit(invocation: Invocation): Promise<string> {
    const task = invokedTask(invocation);
    const results = this.#around.runChild(invocation).catch((cause: unknown) => {
      const { name, message } = toTaskError(cause);
      throw new SkeinError("task_failed", `task ${task.name} failed: ${name}: ${message}`, {
        cause,
      });
    });
    results.catch(() => {}); // The attempt that asks for the results gets the error.
    this.#children.set(invocation.name, results);
    return invocation.name;
  }

  async results(child: string): Promise<readonly unknown[]> {
    return this.#children.get(child) ?? [];
  }
}
