// A report on a job that has retired is recorded without effect, because the state has nowhere to keep its files. That
// happens to a worker that returns after it was lost. The acknowledgement names such jobs, so that the worker keeps the
// files of their commands (K11).

import type { State } from "../../core/state.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import type { WorkerReport } from "../../protocol/messages.ts";

/** Belongs to one session. */
export class RetiredJobs {
  /** For each job with files in an unacknowledged report, the number of the last such report. */
  readonly #reported = new Map<JobNumber, number>();

  reported({ n, blocks }: WorkerReport): void {
    for (const { job, payloads } of blocks) if (payloads) this.#reported.set(job, n);
  }

  /**
   * Returns the field for the message that acknowledges the reports up to `n`. A verdict may also acknowledge reports of an
   * earlier session, whose attempts the worker has listed as `held`.
   */
  acknowledge(state: State, n: number, held: readonly { readonly job: JobNumber }[] = []) {
    if (this.#reported.size + held.length === 0) return undefined;
    const jobs = new Set([...this.#reported.keys(), ...held.map(({ job }) => job)]);
    for (const [job, last] of this.#reported) if (last <= n) this.#reported.delete(job);
    const retired = [...jobs].filter((job) => !state.jobs.has(job));
    return retired.length > 0 ? { retired } : undefined;
  }
}
