// Cancels a job when the signal of its submit is aborted, however much later. One signal may last for a whole
// program, so it gets a single listener, and a job is forgotten once it is known to have ended.

import type { Client } from "../../client/index.ts";

export class Cancels {
  readonly #cancel: (job: string) => Promise<void>;
  readonly #jobs = new WeakMap<AbortSignal, Set<string>>();
  readonly #underWay = new Set<Promise<void>>();
  /** Most connections never get a signal, and each attempt with children has its own. */
  #closed: AbortController | undefined;
  #isClosed = false;

  constructor(cancel: (job: string) => Promise<void>) {
    this.#cancel = cancel;
  }

  /** Cancels the job when the signal is aborted. Call the returned function to undo this. */
  add(signal: AbortSignal | undefined, job: string): () => void {
    if (!signal) return () => {};
    if (signal.aborted) this.#start(job);
    const jobs = this.#jobsOf(signal);
    jobs.add(job);
    return () => void jobs.delete(job);
  }

  /** Stops listening and waits for pending cancellations. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#closed?.abort();
    await Promise.all(this.#underWay);
  }

  #jobsOf(signal: AbortSignal): Set<string> {
    const known = this.#jobs.get(signal);
    if (known) return known;
    const jobs = new Set<string>();
    this.#jobs.set(signal, jobs);
    const cancelAll = () => jobs.forEach((job) => this.#start(job));
    if (this.#isClosed) return jobs;
    this.#closed ??= new AbortController();
    signal.addEventListener("abort", cancelAll, { once: true, signal: this.#closed.signal });
    return jobs;
  }

  #start(job: string): void {
    const cancelling = this.#cancel(job).finally(() => this.#underWay.delete(cancelling));
    this.#underWay.add(cancelling);
  }
}

export async function cancelAborted(client: Client, id: string): Promise<void> {
  const reason = "its client aborted it";
  // Best effort: the caller gets the abort error whether or not the cluster is reachable.
  await client.cancelJob(id, { reason }, { retryMs: 5_000 }).catch(() => {});
}
