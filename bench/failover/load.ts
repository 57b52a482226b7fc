/**
 * The continuous load during a failover run.
 *
 * - Single tasks and small jobs are submitted at a steady rate, without waiting for earlier responses.
 * - Long tasks run through several faults.
 * - Some slots stay free, so a start waits only for its order and not for another task.
 * - The client waits for every acknowledged task and checks its result.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { monotonicMs } from "../clock.ts";
import { between, type Random } from "../random.ts";
import { resultOf, work, type Work } from "./tasks.ts";

export interface LoadOptions {
  readonly notes: string;
  readonly random: Random;
  /** The interval between single-task submits. */
  readonly submitEveryMs: number;
  /** The interval between jobs of short tasks. */
  readonly jobEveryMs: number;
  readonly longs: number;
  /** The run time of long tasks. */
  readonly longMs: { readonly min: number; readonly max: number };
}

export interface Submit {
  readonly sentAt: number;
  readonly ackedAt: number;
}

const shortMs = { min: 10, max: 40 };
export const jobTasks = 4;

export class Load {
  /** Single submits, in the order in which they were acknowledged. */
  readonly submits: Submit[] = [];
  /** Inputs of every acknowledged job, by its id. */
  readonly jobs = new Map<string, readonly Work[]>();
  /** The errors and wrong results that clients received. */
  readonly failures: string[] = [];
  readonly #skein: Skein;
  readonly #options: LoadOptions;
  readonly #stopped = new AbortController();
  readonly #loops: Promise<void>[];
  readonly #waiting = new Set<Promise<void>>();
  #lastInput = 0;

  constructor(skein: Skein, options: LoadOptions) {
    this.#skein = skein;
    this.#options = options;
    this.#loops = [
      this.#steadily(options.submitEveryMs, () => this.#submit()),
      this.#steadily(options.jobEveryMs, () => this.#short()),
      ...Array.from({ length: options.longs }, () => this.#again(() => this.#long())),
    ];
  }

  get tasks(): number {
    return [...this.jobs.values()].reduce((sum, inputs) => sum + inputs.length, 0);
  }

  /** Sends one extra submit immediately. */
  submitNow(): void {
    this.#keep(this.#submit());
  }

  /** Stops submitting. */
  end(): void {
    this.#stopped.abort();
  }

  /** Stops submitting, and waits for all outstanding results. */
  async stop(): Promise<void> {
    this.end();
    await Promise.all(this.#loops);
    while (this.#waiting.size > 0) await Promise.all(this.#waiting);
  }

  #keep(turn: Promise<void>): void {
    const kept = turn
      .catch((error: unknown) => this.#failed(error))
      .finally(() => this.#waiting.delete(kept));
    this.#waiting.add(kept);
  }

  #failed(error: unknown): void {
    this.failures.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
  }

  async #steadily(everyMs: number, turn: () => Promise<void>): Promise<void> {
    let next = monotonicMs();
    while (!this.#stopped.signal.aborted) {
      next += everyMs;
      await sleep(Math.max(0, next - monotonicMs()));
      this.#keep(turn());
    }
  }

  async #again(turn: () => Promise<void>): Promise<void> {
    while (!this.#stopped.signal.aborted)
      await turn().catch((error: unknown) => this.#failed(error));
  }

  async #submit(): Promise<void> {
    const [input] = this.#inputs(1, () => 0);
    if (!input) return;
    const sentAt = monotonicMs();
    const handle = await this.#skein.submit(work, input);
    this.submits.push({ sentAt, ackedAt: monotonicMs() });
    this.jobs.set(handle.id, [input]);
    this.#compare(handle.id, [input], [await handle.result()]);
  }

  async #short(): Promise<void> {
    const { random } = this.#options;
    await this.#map(this.#inputs(jobTasks, () => between(random, shortMs.min, shortMs.max)));
  }

  async #long(): Promise<void> {
    const { random, longMs } = this.#options;
    await this.#map(this.#inputs(1, () => between(random, longMs.min, longMs.max)));
  }

  async #map(inputs: readonly Work[]): Promise<void> {
    const job = await this.#skein.map(work, inputs);
    this.jobs.set(job.id, inputs);
    this.#compare(job.id, inputs, await job.results());
  }

  #inputs(count: number, ms: () => number): Work[] {
    const { notes } = this.#options;
    return Array.from({ length: count }, () => ({ n: ++this.#lastInput, ms: ms(), notes }));
  }

  #compare(job: string, inputs: readonly Work[], results: readonly unknown[]): void {
    for (const [task, input] of inputs.entries()) {
      if (results[task] === resultOf(input)) continue;
      this.failures.push(`${job}/${task} came back as ${String(results[task])}`);
    }
    if (results.length === inputs.length) return;
    this.failures.push(`${job}: ${results.length} results of ${inputs.length} tasks`);
  }
}
