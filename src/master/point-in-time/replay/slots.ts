// Tracks which attempts hold a slot, and which are queued on a worker. The core only counts how many attempts of a job
// are active on a worker. Attempts start in the order sent (W8), so that count identifies the active ones. The history
// and the replays are both read this way, so a run time means the same in both.

import { attemptOf, sinceOf } from "../../../core/columns.ts";
import { tasksOn } from "../../../core/on-worker.ts";
import type { Job, State } from "../../../core/state.ts";

export interface Attempt {
  readonly job: Job;
  readonly task: number;
  readonly number: number;
  readonly worker: number;
  readonly assignedTime: number;
  /** Undefined while it is queued. */
  startedTime: number | undefined;
}

/** The attempts of one job on one worker, by task. */
interface WaitQueue {
  readonly waiting: Map<number, Attempt>;
  readonly started: Map<number, Attempt>;
}

type AttemptLocation = Pick<Attempt, "worker" | "task"> & { readonly job: number };

export class Slots {
  readonly #state: State;
  /** Worker → job → wait queue. */
  readonly #waitQueues = new Map<number, Map<number, WaitQueue>>();

  constructor(state: State) {
    this.#state = state;
  }

  /** Takes over the attempts that the state has already. Returns those that run. */
  adopt(): Attempt[] {
    const state = this.#state;
    const found: Attempt[] = [];
    for (const worker of state.workers.values()) {
      for (const { job: number, first, count } of tasksOn(state, worker)) {
        const job = state.jobs.get(number);
        if (!job || job.spec.serves) continue;
        for (let task = first; task < first + count; task++) {
          const assignedTime = sinceOf(job, task);
          const name = { job, task, number: attemptOf(job.tasks, task), worker: worker.number };
          found.push({ ...name, assignedTime, startedTime: undefined });
        }
      }
    }
    for (const one of found.toSorted((a, b) => a.assignedTime - b.assignedTime)) this.#add(one);
    const started = this.startAll(state.time);
    for (const attempt of started) attempt.startedTime = attempt.assignedTime;
    return started;
  }

  assigned(
    range: Omit<AttemptLocation, "task"> & { first: number; count: number; attempt: number },
  ): void {
    const job = this.#state.jobs.get(range.job);
    if (!job || job.spec.serves) return;
    const { worker, attempt: number } = range;
    const assignedTime = this.#state.time;
    for (let task = range.first; task < range.first + range.count; task++) {
      this.#add({ job, task, number, worker, assignedTime, startedTime: undefined });
    }
  }

  #add(attempt: Attempt): void {
    const waitQueues = this.#waitQueues.get(attempt.worker) ?? new Map<number, WaitQueue>();
    const waitQueue = waitQueues.get(attempt.job.number) ?? {
      waiting: new Map(),
      started: new Map(),
    };
    waitQueue.waiting.set(attempt.task, attempt);
    this.#waitQueues.set(attempt.worker, waitQueues.set(attempt.job.number, waitQueue));
  }

  /** Starts the attempts that the core has made active. Call it after each batch. */
  startAll(time: number): Attempt[] {
    const started: Attempt[] = [];
    for (const [worker, waitQueues] of this.#waitQueues) {
      for (const [job, waitQueue] of waitQueues) {
        if (waitQueue.waiting.size === 0) continue;
        const active = this.#state.workers.get(worker)?.active.get(job) ?? 0;
        for (const attempt of waitQueue.waiting.values()) {
          if (waitQueue.started.size >= active) break;
          started.push(this.start(attempt, time));
        }
      }
    }
    return started;
  }

  start(attempt: Attempt, time: number): Attempt {
    const waitQueue = this.#waitQueueOf(attempt.worker, attempt.job.number);
    if (waitQueue?.waiting.delete(attempt.task)) {
      attempt.startedTime = time;
      waitQueue.started.set(attempt.task, attempt);
    }
    return attempt;
  }

  find({ worker, job, task }: AttemptLocation): Attempt | undefined {
    const waitQueue = this.#waitQueueOf(worker, job);
    return waitQueue?.started.get(task) ?? waitQueue?.waiting.get(task);
  }

  /** The attempts of a job that wait on a worker, the next one first. */
  waiting(worker: number, job: number): Iterable<Attempt> {
    return this.#waitQueueOf(worker, job)?.waiting.values() ?? [];
  }

  /** All attempts on one worker, or on all of them. */
  all(worker?: number): Attempt[] {
    const found =
      worker === undefined ? [...this.#waitQueues.values()] : [this.#waitQueues.get(worker)];
    return found
      .flatMap((waitQueues) => [...(waitQueues?.values() ?? [])])
      .flatMap(({ started, waiting }) => [...started.values(), ...waiting.values()]);
  }

  remove({ worker, job, task }: Attempt): void {
    const waitQueue = this.#waitQueueOf(worker, job.number);
    if (!waitQueue) return;
    if (!waitQueue.started.delete(task)) waitQueue.waiting.delete(task);
    if (waitQueue.started.size + waitQueue.waiting.size === 0)
      this.#waitQueues.get(worker)?.delete(job.number);
  }

  #waitQueueOf(worker: number, job: number): WaitQueue | undefined {
    return this.#waitQueues.get(worker)?.get(job);
  }
}
