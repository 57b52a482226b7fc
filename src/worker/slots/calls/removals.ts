// The jobs that an attempt has cancelled or deleted.
//
// A task may replace its jobs by cancelling them and enqueuing new ones. Its retry then cancels the jobs of the first
// try. If the retry's enqueues were deduplicated against those cancelled jobs, no job would be left at all.

import { type Enqueued, producerPaths } from "./slot-sdk.ts";

interface Request {
  readonly path: string;
  readonly body?: string | undefined;
}

const removingPaths: readonly string[] = [producerPaths.cancelJobs, producerPaths.deleteJobs];

export class Removals {
  /** A running job does not show that it is being cancelled. */
  readonly #jobs = new Set<string>();
  /** If this is false, a receipt may refer to a job that has been removed. */
  isEmpty = true;

  /** Whether the enqueue has found the job of an earlier try, and this attempt or an earlier one has cancelled it. */
  covers({ jobId, state }: Enqueued): boolean {
    return !this.isEmpty && (state === "cancelled" || this.#jobs.has(jobId));
  }

  async ofJob<T extends boolean | { readonly id: string }>(removal: Promise<T>): Promise<T> {
    const answer = await removal;
    if (typeof answer === "object") this.#jobs.add(answer.id);
    this.isEmpty &&= answer === false;
    return answer;
  }

  async ofRequest({ path, body = "{}" }: Request, sending: Promise<unknown>): Promise<unknown> {
    const answer = await sending;
    const isErasure = path.startsWith(producerPaths.eraseTenant);
    if (!(isErasure || removingPaths.includes(path)) || JSON.parse(body).dryRun) return answer;
    const { items = [] }: { items?: readonly { readonly id: string }[] } = Object(answer);
    for (const { id } of items) this.#jobs.add(id);
    this.isEmpty &&= items.length === 0 && !isErasure;
    return answer;
  }
}
