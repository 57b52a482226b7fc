// Lets the calls of `result()` that begin together share a request, for the first second of their wait.
//
// This only saves requests. A call that is alone, whose job is slow, or whose request fails asks by itself
// afterwards. So retries and errors have one home, in named-job.ts.

import type { CallerRef } from "../../protocol/apps/caller-id.ts";
import type { JobState, TaskError } from "../../protocol/model.ts";
import { producerPaths } from "../paths.ts";
import { onAbort } from "../wait.ts";
import { atLimit, type Send } from "./tries.ts";

export interface Ending {
  readonly jobId: string;
  readonly state: JobState;
  readonly result?: unknown;
  readonly error?: TaskError;
}

interface Waiter {
  readonly job: CallerRef;
  readonly until: number;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (ending?: Ending) => void;
}

/** The master's limit. A test compares the two. */
export const sharedResultsMax = 100;
/** Each end makes the others ask again, which is cheap only while ends come in groups. */
const shareMs = 1_000;
/** The longest time for which sharing can hold a call. */
export const sharedMsMax = shareMs + 2_000;

/** `isEndState` would bring all of model.ts into the producer's bundle. */
const ends: readonly JobState[] = ["succeeded", "failed", "cancelled"];

export class SharedResults {
  readonly #send: Send;
  #waiting: Waiter[] = [];

  constructor(send: Send) {
    this.#send = send;
  }

  /** Resolves with the job's end, or with undefined if the caller must ask by itself. It never rejects. */
  ended(job: CallerRef, signal: AbortSignal | undefined): Promise<Ending | undefined> {
    return new Promise((done) => {
      const forget = signal && onAbort(signal, () => done(undefined));
      const resolve = (ending?: Ending) => {
        forget?.();
        done(ending);
      };
      this.#wait({ job, until: performance.now() + shareMs, signal, resolve });
    });
  }

  #wait(waiter: Waiter): void {
    if (this.#waiting.push(waiter) > 1) return;
    queueMicrotask(() => {
      while (this.#waiting.length > 0) void this.#ask(this.#waiting.splice(0, sharedResultsMax));
    });
  }

  async #ask(waiters: readonly Waiter[]): Promise<void> {
    const items = waiters.length > 1 ? await this.#request(waiters) : [];
    for (const [index, waiter] of waiters.entries()) {
      const item = items[index];
      const mayStay = performance.now() < waiter.until && !waiter.signal?.aborted;
      if (item && ends.includes(item.state)) waiter.resolve(item);
      else if (item && mayStay) this.#wait(waiter);
      else waiter.resolve();
    }
  }

  async #request(waiters: readonly Waiter[]): Promise<readonly (Ending | null)[]> {
    const leftMs = Math.min(...waiters.map(({ until }) => until)) - performance.now();
    const waitMs = Math.max(1, Math.ceil(leftMs));
    const path = `${producerPaths.namedResults}?plain=true&wait=${waitMs}`;
    const body = JSON.stringify({ jobs: waiters.map(({ job }) => job) });
    const over = new AbortController();
    const limit = { ms: waitMs + sharedMsMax - shareMs, signal: undefined };
    const forget = atLimit(limit, () => over.abort());
    try {
      const answer = await this.#send({ method: "POST", path, body, waitMs }, over.signal);
      // Answers are trusted and not validated.
      return (answer as { items?: (Ending | null)[] }).items ?? [];
    } catch {
      // Each call meets the failure again, and reports it for its own job.
      return [];
    } finally {
      forget();
    }
  }
}
