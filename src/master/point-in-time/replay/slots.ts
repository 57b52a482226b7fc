// Follows which attempts hold a slot, and which wait in a worker's line. The core counts only how many of a job
// are active on a worker. They start in the order sent (W8), so that number says which ones they are.
// The history and the replays are both read this way, so a run time means the same in both.

import { attemptOf, sinceOf } from "../../../core/columns.ts";
import { tasksOn } from "../../../core/on-worker.ts";
import type { Job, State } from "../../../core/state.ts";

export interface Attempt {
  readonly job: Job;
  readonly task: number;
  readonly number: number;
  readonly worker: number;
  readonly assignedTime: number;
  /** Undefined while it waits in the line. */
  startedTime: number | undefined;
}

/** The attempts of one job on one worker, by task. */
interface Line {
  readonly waiting: Map<number, Attempt>;
  readonly started: Map<number, Attempt>;
}

type AttemptLocation = Pick<Attempt, "worker" | "task"> & { readonly job: number };

export class Slots {
  readonly #state: State;
  /** Worker → job → line. */
  readonly #lines = new Map<number, Map<number, Line>>();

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
    const lines = this.#lines.get(attempt.worker) ?? new Map<number, Line>();
    const line = lines.get(attempt.job.number) ?? { waiting: new Map(), started: new Map() };
    line.waiting.set(attempt.task, attempt);
    this.#lines.set(attempt.worker, lines.set(attempt.job.number, line));
  }

  /** Starts the attempts that the core has made active. Call it after each batch. */
  startAll(time: number): Attempt[] {
    const started: Attempt[] = [];
    for (const [worker, lines] of this.#lines) {
      for (const [job, line] of lines) {
        if (line.waiting.size === 0) continue;
        const active = this.#state.workers.get(worker)?.active.get(job) ?? 0;
        for (const attempt of line.waiting.values()) {
          if (line.started.size >= active) break;
          started.push(this.start(attempt, time));
        }
      }
    }
    return started;
  }

  start(attempt: Attempt, time: number): Attempt {
    const line = this.#lineOf(attempt.worker, attempt.job.number);
    if (line?.waiting.delete(attempt.task)) {
      attempt.startedTime = time;
      line.started.set(attempt.task, attempt);
    }
    return attempt;
  }

  find({ worker, job, task }: AttemptLocation): Attempt | undefined {
    const line = this.#lineOf(worker, job);
    return line?.started.get(task) ?? line?.waiting.get(task);
  }

  /** The attempts of a job that wait on a worker, the next one first. */
  waiting(worker: number, job: number): Iterable<Attempt> {
    return this.#lineOf(worker, job)?.waiting.values() ?? [];
  }

  /** All attempts on one worker, or on all of them. */
  all(worker?: number): Attempt[] {
    const found = worker === undefined ? [...this.#lines.values()] : [this.#lines.get(worker)];
    return found
      .flatMap((lines) => [...(lines?.values() ?? [])])
      .flatMap(({ started, waiting }) => [...started.values(), ...waiting.values()]);
  }

  remove({ worker, job, task }: Attempt): void {
    const line = this.#lineOf(worker, job.number);
    if (!line) return;
    if (!line.started.delete(task)) line.waiting.delete(task);
    if (line.started.size + line.waiting.size === 0) this.#lines.get(worker)?.delete(job.number);
  }

  #lineOf(worker: number, job: number): Line | undefined {
    return this.#lines.get(worker)?.get(job);
  }
}
