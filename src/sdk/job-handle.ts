// A submitted job as its client sees it. A handle holds nothing but an id: any number of them, in any
// process, may stand for one job.

import type { Client } from "../client/index.ts";
import type { JobView, LogRecord, OutcomeEvent, WhyView } from "../client/index.ts";
import { onAbort } from "../client/wait.ts";
import { SkeinError } from "../protocol/errors.ts";
import { collectResults } from "./collect.ts";
import { lineageOf } from "./lineage.ts";
import { OutcomeBlock, taskFailed } from "./outcomes.ts";
import type { Outcome } from "./outcomes.ts";
import { allOutputs, oneOutput } from "./refs.ts";
import type { OutputsRef, Ref } from "./refs.ts";
import { parseDuration } from "./units.ts";
import type { Duration } from "./units.ts";
import { resultsFrom, wholeOutcomes } from "./whole.ts";

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
}

export interface ResultsOptions extends WaitOptions {
  /**
   * Of a job that `retry()` made: also what succeeded before it was retried, in the order of the first inputs. Other
   * jobs are whole by themselves.
   */
  readonly whole?: boolean | undefined;
}

export interface JobProgress {
  readonly state: JobView["state"];
  readonly tasks: number;
  readonly counts: JobView["counts"];
  /** Tasks that have ended, however. */
  readonly done: number;
}

export interface LogOptions extends WaitOptions {
  /** The latest unless given. */
  readonly attempt?: number | undefined;
  readonly stream?: "stdout" | "stderr" | "both" | undefined;
  /** Go on until the attempt has ended. */
  readonly follow?: boolean | undefined;
  /** Only lines that contain this text. */
  readonly grep?: string | undefined;
  /** Only the last lines. */
  readonly tail?: number | undefined;
}

/** The longest time one request waits for a job's end. */
const waitMsMax = 25_000;
/** At the end of a wait the answer is on its way. */
const graceMs = 500;
/** Timers take no more. */
const timerMsMax = 2 ** 31 - 1;
/** Stored values of one block fetched at once. */
const fetchAhead = 8;

/** A job. Made by `skein.map` and `skein.job`. */
export class JobHandle<out Output> {
  readonly id: string;
  /** All results, in order: put it into the input of another submit, or map over it. */
  readonly outputs: OutputsRef<Output>;
  readonly #client: Client;
  /** Called whenever it is seen that the job has ended. */
  readonly #onEnd: () => void;

  constructor(client: Client, id: string, onEnd = () => {}) {
    this.#client = client;
    this.#onEnd = onEnd;
    this.id = id;
    this.outputs = allOutputs(id);
  }

  /** Outcomes as they are recorded, from the first one, until the job has ended. */
  async *outcomes(options: ResultsOptions = {}): AsyncGenerator<Outcome<Output>, void, undefined> {
    const { whole, ...rest } = options;
    if (whole) {
      const lineage = await lineageOf(this.#client, this.id, rest);
      const outcomesOf = (id: string) => (id === this.id ? this : this.#other(id)).outcomes(rest);
      return yield* wholeOutcomes(lineage, outcomesOf);
    }
    for await (const event of this.#events(options)) {
      if (event.kind === "end") continue;
      const block = new OutcomeBlock(event.block, this.#fetch(options));
      const { stored } = block;
      for (let first = 0; first < block.columns.count; first += fetchAhead) {
        const length = Math.min(fetchAhead, block.columns.count - first);
        const some = Array.from({ length }, (_, i) => block.outcome(first + i));
        const outcomes = stored ? await Promise.all(some.map((one) => Promise.resolve(one))) : some;
        // What a task returned is what its definition says: the type ends at the wire.
        yield* outcomes as Outcome<Output>[];
      }
    }
  }

  /**
   * All results, in the order of the inputs, when the job has ended.
   *
   * @throws SkeinError `task_failed` naming the first task that did not succeed; its error is the cause.
   */
  async results(options: ResultsOptions = {}): Promise<Output[]> {
    if (options.whole) return resultsFrom(this.id, this.outcomes(options));
    const fetch = this.#fetch(options);
    const results = await collectResults(this.id, this.#events(options), fetch);
    return results as Output[];
  }

  /** Results in the order of the inputs, each as soon as it and those before it are there. */
  async *resultsInOrder(options: ResultsOptions = {}): AsyncGenerator<Output, void, undefined> {
    const early = new Map<number, Outcome<Output>>();
    let next = 0;
    for await (const outcome of this.outcomes(options)) {
      early.set(outcome.task, outcome);
      for (let ready = early.get(next); ready; ready = early.get(next)) {
        if (ready.state !== "succeeded") throw taskFailed(this.id, ready);
        early.delete(next++);
        yield ready.value;
      }
    }
  }

  /**
   * The job when it has ended.
   *
   * @throws SkeinError `wait_expired` after `timeout`, `unreachable` when no master answered until then
   */
  async wait(options: WaitOptions & { readonly timeout?: Duration } = {}): Promise<JobView> {
    const { timeout, signal } = options;
    if (timeout === undefined) return this.#untilEnded(Infinity, { signal });
    const ms = parseDuration(timeout);
    const over = new AbortController();
    const late = `No master said within ${timeout} how job ${this.id} is.`;
    const stop = () => over.abort(new SkeinError("wait_expired", late));
    signal?.throwIfAborted();
    const timer = setTimeout(stop, Math.min(ms + graceMs, timerMsMax));
    const unlink = signal && onAbort(signal, () => over.abort(signal.reason));
    try {
      const job = await this.#untilEnded(ms, { signal: over.signal });
      if (hasEnded(job)) return job;
      throw new SkeinError("wait_expired", `Job ${this.id} is ${job.state} after ${timeout}.`);
    } finally {
      clearTimeout(timer);
      unlink?.();
    }
  }

  /** The job when it has ended, or after `ms`. */
  async #untilEnded(ms: number, { signal }: WaitOptions): Promise<JobView> {
    const endAt = performance.now() + ms;
    for (;;) {
      const leftMs = Math.max(0, Math.ceil(endAt - performance.now()));
      const waitMs = Math.min(waitMsMax, leftMs);
      const retries = ms === Infinity ? {} : { retryMs: leftMs };
      const job = await this.#job({ waitMs, signal, ...retries });
      if (hasEnded(job) || performance.now() >= endAt) return job;
    }
  }

  /** The job now. */
  view(options: WaitOptions = {}): Promise<JobView> {
    return this.#job(options);
  }

  /** Counts whenever they have changed, looked at every `every` (500 ms), until the job has ended. */
  async *progress(
    options: WaitOptions & { readonly every?: Duration } = {},
  ): AsyncGenerator<JobProgress, void, undefined> {
    const waitMs = Math.max(1, parseDuration(options.every ?? 500, "every"));
    let before = "";
    for (let first = true; ; first = false) {
      const job = await this.#job({
        ...(first ? {} : { waitMs }),
        signal: options.signal,
      });
      const { state, tasks, counts } = job;
      const now = JSON.stringify([state, tasks, counts]);
      const done = counts.succeeded + counts.failed + counts.cancelled;
      if (now !== before) yield { state, tasks, counts, done };
      if (hasEnded(job)) return;
      before = now;
    }
  }

  /** Cancels what has not ended. Attempts that run are told, and killed soon after. */
  cancel(reason?: string, options: WaitOptions = {}): Promise<JobView> {
    return this.#client.cancelJob(this.id, reason === undefined ? {} : { reason }, options);
  }

  /**
   * A new job of the inputs whose tasks did not succeed. Its tasks have numbers of their own.
   *
   * @example
   * const again = await job.retry();
   * const all = await again.results({ whole: true }); // with those that succeeded before, in the order of all inputs
   */
  async retry(options: WaitOptions = {}): Promise<JobHandle<Output>> {
    const job = await this.#client.retryJob(this.id, options);
    return this.#other(job.id);
  }

  /** A job of the same task. */
  #other(id: string): JobHandle<Output> {
    return new JobHandle(this.#client, id);
  }

  /** Why a task is where it is. */
  why(task: number, options: WaitOptions = {}): Promise<WhyView> {
    return this.#client.why(this.id, task, options);
  }

  /** What an attempt of a task printed. */
  logs(task: number, options: LogOptions = {}): AsyncGenerator<LogRecord, void, undefined> {
    return this.#client.logs(this.id, task, options);
  }

  async #job(options: Parameters<Client["job"]>[1]): Promise<JobView> {
    const job = await this.#client.job(this.id, options);
    if (hasEnded(job)) this.#onEnd();
    return job;
  }

  async *#events({ signal }: WaitOptions): AsyncGenerator<OutcomeEvent, void, undefined> {
    for await (const event of this.#client.outcomes(this.id, { follow: true, signal })) {
      if (event.kind === "end") this.#onEnd();
      yield event;
    }
  }

  #fetch({ signal }: WaitOptions): (hash: string) => Promise<Uint8Array> {
    return (hash) => this.#client.payload(hash, { signal });
  }
}

/** A job of one task. Made by `skein.submit`. */
export class TaskHandle<out Output> {
  /** The job's id. */
  readonly id: string;
  readonly job: JobHandle<Output>;
  /** The result: put it into the input of another submit. */
  readonly output: Ref<Output>;

  constructor(client: Client, id: string, onEnd?: () => void) {
    this.id = id;
    this.job = new JobHandle(client, id, onEnd);
    this.output = oneOutput(id, 0);
  }

  /** The result, when the task has ended. @throws SkeinError `task_failed` */
  async result(options: WaitOptions = {}): Promise<Output> {
    const outcome = await this.outcome(options);
    if (outcome.state === "succeeded") return outcome.value;
    throw taskFailed(this.id, outcome);
  }

  /** How the task ended, when it has. */
  async outcome(options: WaitOptions = {}): Promise<Outcome<Output>> {
    let found: Outcome<Output> | undefined;
    // To the end of the stream, which comes at once: so its connection can be used again.
    for await (const outcome of this.job.outcomes(options)) found ??= outcome;
    if (found) return found;
    throw new SkeinError("internal", `Job ${this.id} ended without an outcome.`);
  }

  /** @throws SkeinError `wait_expired` after `timeout` */
  wait(options: WaitOptions & { readonly timeout?: Duration } = {}): Promise<JobView> {
    return this.job.wait(options);
  }

  cancel(reason?: string, options: WaitOptions = {}): Promise<JobView> {
    return this.job.cancel(reason, options);
  }

  why(options: WaitOptions = {}): Promise<WhyView> {
    return this.job.why(0, options);
  }

  logs(options: LogOptions = {}): AsyncGenerator<LogRecord, void, undefined> {
    return this.job.logs(0, options);
  }
}

function hasEnded({ state }: JobView): boolean {
  return state === "succeeded" || state === "failed" || state === "cancelled";
}
