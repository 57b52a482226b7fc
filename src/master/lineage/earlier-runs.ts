// Finds a task in the earlier runs of its job. A retry renumbers its tasks, so they are compared by their *position*, which
// is the number that they have in the first run.

import type { Archive } from "../storage/archive/archive.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import { failedTasks, jobWithId } from "./load.ts";

export interface TaskOfRun {
  readonly job: JobJson;
  readonly task: number;
}

export class EarlierRuns {
  readonly #archive: Archive;
  /** The job, followed by its retained originals. */
  readonly line: readonly [JobJson, ...JobJson[]];

  static async of(archive: Archive, job: JobJson): Promise<EarlierRuns> {
    const line: [JobJson, ...JobJson[]] = [job];
    // The loop also visits the runs that it adds.
    for (const { spec } of line) {
      const original = spec.retryOf && (await jobWithId(archive, spec.retryOf));
      if (original) line.push(original);
    }
    return new this(archive, line);
  }

  private constructor(archive: Archive, line: EarlierRuns["line"]) {
    this.#archive = archive;
    this.line = line;
  }

  /** The oldest retained run. Unless it is the first run, its own original has been pruned. */
  get oldest(): JobJson {
    return this.line.at(-1) ?? this.line[0];
  }

  /** The same task in the originals that had it, newest first. */
  async tasksBefore(own: number): Promise<TaskOfRun[]> {
    const position = await this.#positionOf(0, own);
    const found: TaskOfRun[] = [];
    for (const [index, job] of this.line.entries()) {
      const task = index === 0 ? undefined : await this.#taskAt(index, position);
      if (task !== undefined) found.push({ job, task });
    }
    return found;
  }

  async #positionOf(index: number, task: number): Promise<number> {
    if (!this.#isRenumbered(index)) return task;
    return this.#positionOf(index + 1, (await this.#retriedTasks(index + 1))?.[task] ?? task);
  }

  /** Returns undefined if an earlier run has completed that position. */
  async #taskAt(index: number, position: number): Promise<number | undefined> {
    if (!this.#isRenumbered(index)) return position;
    const before = await this.#taskAt(index + 1, position);
    const retried = await this.#retriedTasks(index + 1);
    return before === undefined || !retried ? before : indexIn(retried, before);
  }

  /** A new run of a submitted child has all tasks, like the first. */
  #isRenumbered(index: number): boolean {
    const { childOf, firstRun } = this.line[index]?.spec ?? {};
    return index + 1 < this.line.length && !(childOf && firstRun);
  }

  /** Undefined stands for all tasks. */
  async #retriedTasks(index: number): Promise<Uint32Array | undefined> {
    const job = this.line[index];
    if (!job || job.tasks === 1 || job.counts.succeeded === 0) return undefined;
    const known = failedByJob.get(job.id);
    if (known) return known;
    const failed = await failedTasks(this.#archive, job.number);
    if (failedByJob.size >= cachedJobsMax) failedByJob.clear();
    // A gap in the archive may still be repaired.
    if (failed.length === job.tasks - job.counts.succeeded) failedByJob.set(job.id, failed);
    return failed;
  }
}

/** A cache. Without it, the undo of each task of a large map would read all outcomes of the map's original. */
const failedByJob = new Map<string, Uint32Array>();
const cachedJobsMax = 16;

function indexIn(ascending: Uint32Array, task: number): number | undefined {
  let [low, high] = [0, ascending.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] ?? 0) < task) low = middle + 1;
    else high = middle;
  }
  return ascending[low] === task ? low : undefined;
}
