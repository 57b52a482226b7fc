// When each running attempt last showed progress that only its worker can see: `ctx.progress`, output, CPU use, or
// a transfer or build on its behalf. The leader's rule of progress reads this. Nothing here is journaled.
//
// - An entry belongs to one attempt. It says nothing about the task's next attempt, or about another worker's.
// - Unlike a hint, an entry is never evicted while its attempt runs, because that would raise a false alarm. The
//   entries of ended attempts are swept when their worker next reports, or dropped with the worker.
// - Workers before 0.10.0 report neither CPU use nor output, so an attempt in its own process always counts as
//   progressing there. In a shared slot, it has `ctx.progress`, its pushed logs, and the time of its builds.

import type { State } from "../../core/state.ts";
import { attemptOf, workerOf } from "../../core/columns.ts";
import { isCurrent } from "../../core/tasks.ts";
import type { Clock } from "../../lib/clock.ts";
import type { LogPiece } from "../../protocol/log-push.ts";
import type { WorkerProgress, WorkerRegister } from "../../protocol/messages.ts";
import type { Loop } from "../deciding/loop/loop.ts";

/** A busy worker sends ten messages per second, and a sweep visits all of its entries. */
const sweepMs = 5_000;

interface Entry {
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
  readonly at: number;
}

interface WorkerActivity {
  readonly reportsActivity: boolean;
  readonly entries: Map<string, Entry>;
  sweptAt: number;
  isBuilding: boolean;
}

interface ActivityReport extends Pick<WorkerProgress, "tasks" | "active"> {
  readonly load?: Pick<WorkerProgress["load"], "preparing">;
}

export interface ActivityPorts {
  readonly clock: Pick<Clock, "now">;
  readonly loop: Pick<Loop, "peek">;
}

export class Activity {
  readonly #ports: ActivityPorts;
  readonly #workers = new Map<number, WorkerActivity>();

  constructor(ports: ActivityPorts) {
    this.#ports = ports;
  }

  /** When the task's current attempt last showed progress, or undefined if this leader has seen none. */
  lastAt(worker: number, job: number, task: number): number | undefined {
    const own = this.#workers.get(worker);
    if (!own) return undefined;
    const entry = own.entries.get(keyOf(job, task));
    if (!entry && own.reportsActivity) return undefined;
    return this.#ports.loop.peek((state) => {
      if (!own.reportsActivity && isUnobserved(state, worker, { job, task }, own))
        return this.#ports.clock.now();
      return entry && isRunning(state, worker, entry) ? entry.at : undefined;
    });
  }

  /** The number of attempts with an entry. */
  get size(): number {
    return [...this.#workers.values()].reduce((sum, { entries }) => sum + entries.size, 0);
  }

  /** A worker that reconnects keeps its entries, because its attempts continue. */
  registered(worker: number, { reportsActivity }: Pick<WorkerRegister, "reportsActivity">): void {
    const entries = this.#workers.get(worker)?.entries ?? new Map<string, Entry>();
    const fresh = { sweptAt: -Infinity, isBuilding: false };
    this.#workers.set(worker, { reportsActivity: reportsActivity === true, entries, ...fresh });
  }

  take(worker: number, { tasks, active = [], load }: ActivityReport): void {
    const own = this.#workers.get(worker);
    if (own) own.isBuilding = load?.preparing !== undefined;
    if (!own || own.entries.size + tasks.length + active.length === 0) return;
    const at = this.#ports.clock.now();
    this.#ports.loop.peek((state) => {
      const note = (entry: Entry): void => {
        if (isRunning(state, worker, entry)) own.entries.set(keyOf(entry.job, entry.task), entry);
      };
      for (const { job, task, attempt } of tasks) note({ job, task, attempt, at });
      for (const { job, first, count, attempt } of active) {
        for (let task = first; task < first + count; task++) note({ job, task, attempt, at });
      }
      if (at - own.sweptAt < sweepMs) return;
      own.sweptAt = at;
      for (const [key, entry] of own.entries) {
        if (!isRunning(state, worker, entry)) own.entries.delete(key);
      }
    });
  }

  /** Takes the output that a worker has pushed. It is read only if a worker does not report its activity. */
  takeOutput(pieces: Iterable<Pick<LogPiece, "job" | "task" | "attempt">>): void {
    if ([...this.#workers.values()].every(({ reportsActivity }) => reportsActivity)) return;
    const at = this.#ports.clock.now();
    this.#ports.loop.peek((state) => {
      for (const { job: id, task, attempt } of pieces) {
        const job = state.jobs.get(state.jobNumbers.get(id) ?? 0);
        if (!job || task >= job.tasks.count) continue;
        const [worker, entry] = [workerOf(job.tasks, task), { job: job.number, task, attempt, at }];
        if (isRunning(state, worker, entry))
          this.#workers.get(worker)?.entries.set(keyOf(job.number, task), entry);
      }
    });
  }

  forget(worker: number): void {
    this.#workers.delete(worker);
  }

  clear(): void {
    this.#workers.clear();
  }
}

function keyOf(job: number, task: number): string {
  return `${job}/${task}`;
}

function isRunning(state: State, worker: number, entry: Omit<Entry, "at">): boolean {
  const job = state.jobs.get(entry.job);
  if (!job || job.ended !== "" || entry.task >= job.tasks.count) return false;
  return isCurrent(job, entry.task, entry.attempt, worker);
}

/** Whether the attempt may progress in a way that a worker before 0.10.0 does not report. */
function isUnobserved(
  state: State,
  worker: number,
  of: Pick<Entry, "job" | "task">,
  { isBuilding }: WorkerActivity,
): boolean {
  const job = state.jobs.get(of.job);
  if (!job || state.workers.get(worker)?.info.hosted) return false;
  if (job.spec.perSlot && !(isBuilding && job.spec.environment)) return false;
  return isRunning(state, worker, { ...of, attempt: attemptOf(job.tasks, of.task) });
}
