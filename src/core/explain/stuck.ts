// Ready tasks that time alone will not start: somebody has to do something. Placement never asks; it is for people, who
// are told before they ask why. There may be ten thousand classes, so a look is bounded.

import type { Job, State, TaskClass, Worker } from "../state.ts";
import { couldEverRun } from "../placement/filters.ts";
import { present } from "../invariants.ts";

/** Workers that can start nothing, by number, and why. */
type Ailing = ReadonlyMap<number, string>;

/** Ready tasks whose needs are equal, of whatever queue. */
export interface StuckTasks {
  /** The oldest job of them that was met. */
  readonly job: Job;
  readonly jobs: number;
  readonly tasks: number;
}

/** Classes that one look may meet, and looks at a worker that it may cost. */
const classesMax = 50_000;
const looksMax = 50_000;

/** Whether the job's ready tasks wait for more than time: their queue is paused, or no worker will take them. */
export function isStuck(state: State, job: Job, ailing: Ailing): boolean {
  const { paused } = present(state.queues.get(job.spec.queue), "queue");
  return paused || !workersOf(state, ailing).some((worker) => couldEverRun(state, job, worker));
}

/** Of queues that are not paused: those that no worker will take. Most tasks first. */
export function stuckTasks(state: State, ailing: Ailing): readonly StuckTasks[] {
  const workers = workersOf(state, ailing);
  const found = new Map<string, StuckTasks | null>();
  let looks = looksMax;
  let classes = classesMax;
  for (const own of state.classes.values()) {
    if (classes-- === 0) break;
    const job = state.jobs.get(own.jobs[own.head] ?? 0);
    if (!job || state.queues.get(own.queue)?.paused === true) continue;
    const known = found.get(own.shape);
    if (known === null) continue;
    if (known === undefined) {
      if (looks <= 0) continue;
      const isTaken = workers.some((worker) => {
        looks--;
        return couldEverRun(state, job, worker);
      });
      found.set(own.shape, isTaken ? null : countOf(own, job));
    } else found.set(own.shape, sumOf(known, countOf(own, job)));
  }
  return [...found.values()]
    .filter((one) => one !== null)
    .toSorted((a, b) => b.tasks - a.tasks || a.job.number - b.job.number);
}

/** Those that take work, or will in a moment by themselves. */
function workersOf(state: State, ailing: Ailing): Worker[] {
  return [...state.workers.values()].filter(
    ({ state: word, number }) => (word === "active" || word === "suspect") && !ailing.has(number),
  );
}

function countOf({ jobs, head, ready }: TaskClass, job: Job): StuckTasks {
  return { job, jobs: jobs.length - head, tasks: ready };
}

function sumOf(a: StuckTasks, b: StuckTasks): StuckTasks {
  const job = a.job.number < b.job.number ? a.job : b.job;
  return { job, jobs: a.jobs + b.jobs, tasks: a.tasks + b.tasks };
}
