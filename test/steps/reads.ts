// What one attempt awaits besides Skein: its reads, and a limiter that it may share with another job.

import pLimit from "p-limit";
import type { StepRecord } from "../../src/protocol/model/steps.ts";
import { never, type StepHost, type StepPort } from "../../src/worker/steps/step-port.ts";
import type { StepRun } from "../../src/worker/steps/step-run.ts";
import type { Outside } from "./outside.ts";

/** How the code makes one read. A `raw` one is a foreign await, and a `wrapped` one was that before a deploy. */
export type Way = "step" | "unrecorded" | "raw" | "wrapped";

export interface Habits {
  wayOf(read: string): Way;
  readonly sharesLimiter: boolean;
}

export const wrappedPrefix = "wrapped ";

interface Process {
  readonly outside: Outside;
  readonly habits: Habits;
  readonly after: (ms: number, fire: () => void) => unknown;
  readonly step: (name: string, act: () => unknown) => Promise<unknown>;
  readonly unrecorded: (act: () => Promise<unknown>) => Promise<unknown>;
  /** The steps of another job in the same process. */
  readonly otherRun: (host: Partial<StepHost>) => StepRun;
}

export class Reads {
  /** The awaits that still refer to the function. */
  pending = 0;
  /** Whether the function has had to wait for anything foreign. */
  hasForeign = false;
  readonly #process: Process;
  readonly #limiter = pLimit(1);
  readonly #signalled = new Set<(reason: Error) => void>();
  #foreignTask = -1;

  constructor(process: Process) {
    this.#process = process;
  }

  /** Whether the code that is being executed was resumed by a foreign await. */
  get isAfterForeign(): boolean {
    return this.#foreignTask === this.#process.outside.clock.task;
  }

  abort(reason: Error): void {
    for (const reject of this.#signalled) reject(reason);
  }

  read(id: string, kind: string | undefined): Promise<unknown> {
    const { habits, step, unrecorded } = this.#process;
    const way = habits.wayOf(id);
    const act = () => this.#read(kind, way === "raw");
    if (way === "raw") return act();
    if (way === "unrecorded") return unrecorded(act);
    return step(`${way === "step" ? "read " : wrappedPrefix}${id}`, act);
  }

  limit<T>(act: () => Promise<T>): Promise<T> {
    const { habits, outside } = this.#process;
    if (habits.sharesLimiter && outside.random.chance(0.5)) this.#contend();
    return this.#limiter(act);
  }

  async #read(kind: string | undefined, isForeign: boolean): Promise<void> {
    const ms = this.#process.outside.readMs(kind);
    if (ms === undefined) return;
    this.pending++;
    this.hasForeign ||= isForeign;
    await new Promise<void>((resolve, reject) => {
      if (kind === "signalled") this.#signalled.add(reject);
      this.#process.after(ms, resolve);
    }).finally(() => this.pending--);
    if (isForeign) this.#foreignTask = this.#process.outside.clock.task;
  }

  /** The other job releases the limiter while it gets an outcome of its own, which is not one of this job. */
  #contend(): void {
    const { otherRun, outside, after } = this.#process;
    const run = otherRun({ port: portInMemory(), allowsForeignAwaits: true });
    const work = () => new Promise<void>((end) => after(outside.random.pick([1, 50, 900]), end));
    this.pending++;
    this.hasForeign = true;
    void this.#limiter(async () => {
      await run.step("theirs", work);
      this.pending--;
      this.#foreignTask = outside.clock.task;
    });
  }
}

/** It records only the values of steps. */
function portInMemory(): StepPort {
  const records: StepRecord[] = [];
  return {
    async exchange({ after, add = [], wait }) {
      for (const ask of add) if (ask.type === "value") records.push(ask);
      return wait ? never() : { records: records.slice(after), holdsUp: false };
    },
    submit: never,
    results: never,
    store: never,
    load: never,
  };
}
