// Estimates data locality: how many bytes of a task's input each worker already has (N1). It counts the blobs that
// the input line references, and the result of an upstream task on the worker that ran that task.

import type { WorkerNumber } from "../../protocol/ids.ts";
import { workerOf } from "../columns.ts";
import type { BlobFacts } from "../data/blob-facts.ts";
import { hashesIn } from "../data/hashes-in.ts";
import { isBlob } from "../data/users.ts";
import { inputsOf } from "../parts.ts";
import type { Job, State, Worker } from "../state.ts";

/** Worker → the bytes of a task's input that it has. */
export type LocalBytes = ReadonlyMap<WorkerNumber, number>;

/** An input with more files is judged by its first ones. */
const hashesMax = 32;

/** Remembers its answers, so it must not outlive one placement call. */
export class DataLocality {
  /** The workers that may be given work. */
  readonly open: ReadonlyMap<WorkerNumber, Worker>;
  readonly #state: State;
  readonly #facts: BlobFacts;
  readonly #budget: { checks: number };
  readonly #holders = new Map<string, readonly WorkerNumber[]>();
  readonly #byTask = new Map<string, LocalBytes>();
  /** Tasks that read the same data get the same map. */
  readonly #byData = new Map<string, LocalBytes>();

  constructor(
    state: State,
    facts: BlobFacts,
    room: { readonly workers: readonly Worker[]; checks: number },
  ) {
    this.open = new Map(room.workers.map((worker) => [worker.number, worker]));
    this.#state = state;
    this.#facts = facts;
    this.#budget = room;
  }

  of(job: Job, task: number): LocalBytes {
    const key = `${job.number}/${task}`;
    const local = this.#byTask.get(key) ?? this.#estimate(job, task);
    this.#byTask.set(key, local);
    this.#budget.checks -= 4;
    return local;
  }

  #estimate(job: Job, task: number): LocalBytes {
    const hashes = this.#blobsOf(job, task).filter((hash) => this.#holdersOf(hash).length > 0);
    const results = this.#upstreamResults(job, task);
    const key = `${hashes.join()} ${results.join()}`;
    const known = this.#byData.get(key);
    if (known) return known;
    const local = new Map<WorkerNumber, number>();
    const add = (worker: WorkerNumber, size: number) => {
      this.#budget.checks--;
      local.set(worker, (local.get(worker) ?? 0) + Math.max(1, size));
    };
    for (const [worker, size] of results) add(worker, size);
    for (const hash of new Set(hashes)) {
      const size = this.#facts.size(hash);
      for (const worker of this.#holdersOf(hash)) add(worker, size);
    }
    this.#byData.set(key, local);
    return local;
  }

  /** A blob that every worker has gives no worker an advantage, so it is ignored. */
  #holdersOf(hash: string): readonly WorkerNumber[] {
    const known = this.#holders.get(hash);
    if (known) return known;
    const all = [...this.#facts.holders(hash)].filter((worker) => this.open.has(worker));
    const holders = all.length === this.open.size ? [] : all;
    this.#budget.checks -= all.length;
    this.#holders.set(hash, holders);
    return holders;
  }

  /** The blobs in the task's line, and those that every attempt of its command gets. */
  #blobsOf(job: Job, task: number): string[] {
    const line = job.data?.namesBlobs ? inputsOf(job, task) : undefined;
    if (!line) return [];
    const hashes = hashesIn(line, hashesMax);
    const { code } = job.spec;
    for (const shared of code.kind === "command" ? [code.files, code.pieces] : []) {
      for (const { hash } of shared?.slice(0, hashesMax) ?? []) hashes.push(hash);
    }
    this.#budget.checks -= (line.length >> 6) + 20 * hashes.length;
    return hashes.filter((hash) => isBlob(this.#state, hash));
  }

  /** The results of the paired tasks, and of upstream jobs that have a single task. */
  #upstreamResults(job: Job, task: number): [worker: WorkerNumber, size: number][] {
    const { jobs, jobNumbers } = this.#state;
    const results: [WorkerNumber, number][] = [];
    for (const { job: id, mode } of job.spec.after) {
      const upstream = jobs.get(jobNumbers.get(id) ?? 0);
      if (!upstream?.data?.lastBlob) continue;
      const { tasks, data } = upstream;
      const size = this.#facts.size(data.lastBlob);
      if (tasks.count === 1) {
        for (const worker of this.#holdersOf(data.lastBlob)) results.push([worker, size]);
      } else if (mode === "each") results.push([workerOf(tasks, task), size]);
    }
    this.#budget.checks -= job.spec.after.length + results.length;
    return results;
  }
}
