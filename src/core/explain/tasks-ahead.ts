// Counts the tasks that go before a ready task: higher-priority, deeper, and earlier tasks in its queue that compete
// for the same workers. Placement itself never uses this count.
//
// A million jobs may be ahead. The counts are exact, and come from the numbers and tickets in the wait queues that placement
// serves. Only a sample of those jobs is read.

import type { JobNumber } from "../../protocol/ids.ts";
import { taskState } from "../../protocol/model.ts";
import { keyOfClass } from "../classes.ts";
import { stateOf } from "../columns.ts";
import { hasEnoughAsleep } from "../flows/crowds.ts";
import { competeOn } from "../hosted/permits.ts";
import { couldEverRun } from "../placement/filters.ts";
import type {
  Job,
  WaitQueue,
  KeyWaitQueue,
  ScannedJob,
  State,
  TaskClass,
  Worker,
} from "../state.ts";
import { present } from "../invariants.ts";
import { byTicket, firstOf, frontOf } from "../wait-queue.ts";

/** Ready tasks that go first. In a long wait queue, `job` also stands for its neighbors in the same class. */
export interface Before {
  readonly job: ScannedJob;
  readonly tasks: number;
}

export interface TasksAhead {
  readonly before: readonly Before[];
  readonly tasks: number;
  /** The number of other jobs that these tasks belong to. */
  readonly jobs: number;
  /** Whether any belong to the task's own job. */
  readonly hasOwn: boolean;
}

/** About this many jobs with one ready task are read. */
const samplesMax = 2_000;

/** The budget of worker checks per call. Once it is spent, the remaining classes are assumed to compete. */
const checksMax = 20_000;

export function tasksAhead(
  state: State,
  job: Job,
  task: number,
  takers: readonly Worker[],
): TasksAhead {
  const before: Before[] = [];
  const older = readyBelow(job, task);
  const rivals = rivalsOf(state, job, takers);
  const stride = Math.ceil(rivals.reduce((sum, { size }) => sum + size, 0) / samplesMax);
  const walk = new Walk(state, job);
  const add = (number: JobNumber, tasks: number) =>
    before.push({ job: present(state.jobs.peek(number), "a job of a wait queue"), tasks });
  let jobs = 0;
  for (const own of rivals) {
    const leads = leadOf(own, job) > 0;
    const roomOf = (other: Position) => (leads ? Infinity : ticketsBefore(other, job, older));
    // A key's rate counts only that key's tasks, so no sample mixes them with others.
    for (const sharesKey of [true, false]) {
      let [last, unread] = [0, 0];
      walk.visit(
        own,
        sharesKey,
        (other) => roomOf(other) > 0,
        (other) => {
          jobs++;
          const tasks = Math.min(readyIn(state, other.number), roomOf(other));
          if (tasks > 1) return void add(other.number, tasks);
          last = other.number;
          if (++unread < stride) return;
          add(last, unread);
          unread = 0;
        },
      );
      if (unread > 0) add(last, unread);
    }
  }
  if (older > 0) before.push({ job, tasks: older });
  return {
    before,
    tasks: before.reduce((sum, one) => sum + one.tasks, 0),
    jobs,
    hasOwn: older > 0,
  };
}

function rivalsOf(state: State, job: Job, takers: readonly Worker[]): TaskClass[] {
  let checks = checksMax;
  return [...state.classes.values()].filter((own) => {
    if (own.queue !== job.spec.queue || leadOf(own, job) < 0) return false;
    if (own.key === keyOfClass(job) || checks <= 0) return true;
    checks -= takers.length;
    return wantsOneOf(state, own, job, takers);
  });
}

function leadOf({ priority, depth }: TaskClass, { spec }: Job): number {
  return priority - spec.priority || depth - (spec.childOf?.depth ?? 0);
}

/** The maximum number of `other`'s tasks that precede the job's ready task at index `position`. */
function ticketsBefore(other: Position, job: Job, position: number): number {
  const isOlder = other.number < job.number;
  if (job.ticket === 0) return isOlder ? Infinity : 0;
  return job.ticket + position - other.ticket + Number(isOlder);
}

function readyIn({ jobs }: State, number: JobNumber): number {
  return jobs.isPacked(number) ? 1 : (jobs.get(number)?.tasks.counts[taskState.ready] ?? 0);
}

/** The sentence about the job's position among those of its class. */
export function orderText(state: State, own: TaskClass, job: Job): string {
  let before = 0;
  const walk = new Walk(state, job);
  for (const sharesKey of [true, false])
    walk.visit(
      own,
      sharesKey,
      (other) => byTicket(other, job),
      () => before++,
    );
  const queue = `queue "${job.spec.queue}"`;
  if (before === 0) return `It is next in ${queue}.`;
  const [jobs, are] = before === 1 ? ["job", "is"] : ["jobs", "are"];
  const first = `${jobs} in ${queue} with the same needs ${are} ahead of it`;
  return job.ticket === 0
    ? `${before} older ${first}.`
    : `Tenants are served round-robin, and ${before} ${first}.`;
}

type Position = Pick<Job, "number" | "ticket">;

/** Visits the other jobs that are ahead of one job. It overtakes those that wait for another key which is full. */
class Walk {
  readonly #state: State;
  readonly #job: Job;
  readonly #ownWaitQueues: readonly KeyWaitQueue[];
  readonly #byBatchFront = new Map<JobNumber, WaitQueue>();
  #byFront: Map<JobNumber, KeyWaitQueue> | undefined;

  constructor(state: State, job: Job) {
    const { concurrency } = job.spec;
    this.#state = state;
    this.#job = job;
    for (const waitQueue of state.batching.waitQueues.values())
      this.#byBatchFront.set(waitQueue.shown, waitQueue);
    this.#ownWaitQueues = [
      ...((concurrency && state.keyWaitQueues.get(concurrency.key))?.values() ?? []),
    ];
  }

  /** Visits either the jobs of the class that have the job's key, or the rest. */
  visit(
    own: TaskClass,
    sharesKey: boolean,
    isAhead: (other: Position) => boolean,
    onJob: (other: Position) => void,
  ): void {
    const visitJob = (other: Position) => other.number !== this.#job.number && onJob(other);
    // The other wait queues contain only the first job of a batch's wait queue, so the rest are reached through that job.
    const visitOther = (other: Position) => {
      const batched = this.#byBatchFront.get(other.number);
      return batched ? visitWhile(batched, isAhead, visitJob) : visitJob(other);
    };
    const ownWaitQueues = this.#ownWaitQueues.filter((waitQueue) => waitQueue.own === own);
    if (sharesKey) {
      for (const waitQueue of ownWaitQueues) visitWhile(waitQueue, isAhead, visitOther);
      return;
    }
    const ownFronts = ownWaitQueues.map(firstOf);
    visitWhile(own.open, isAhead, (front) => {
      if (ownFronts.includes(front.number)) return;
      const behind = own.open.size < own.size && this.#waitQueueBehind(front.number);
      if (behind) visitWhile(behind, isAhead, visitOther);
      else visitOther(front);
    });
  }

  /** A key with room has only its first job in `open`. */
  #waitQueueBehind(front: JobNumber): KeyWaitQueue | undefined {
    if (!this.#byFront) {
      this.#byFront = new Map();
      for (const waitQueues of this.#state.keyWaitQueues.values()) {
        for (const waitQueue of waitQueues.values())
          if (waitQueue.shown !== 0 && waitQueue.size > 1)
            this.#byFront.set(waitQueue.shown, waitQueue);
      }
    }
    return this.#byFront.get(front);
  }
}

function visitWhile(
  { blocks, tickets }: WaitQueue,
  isAhead: (other: Position) => boolean,
  onJob: (other: Position) => void,
): void {
  for (const [at, block] of blocks.entries()) {
    const own = tickets?.[at];
    for (let i = 0; i < block.length; i++) {
      const position = { number: block[i] ?? 0, ticket: own?.[i] ?? 0 };
      if (!isAhead(position)) return;
      onJob(position);
    }
  }
}

function wantsOneOf(state: State, own: TaskClass, job: Job, takers: readonly Worker[]): boolean {
  const first = frontOf(own);
  if (!first) return false;
  return takers.some(
    (worker) =>
      competeOn(worker, job, first) &&
      couldEverRun(state, first, worker) &&
      !hasEnoughAsleep(state, first, worker),
  );
}

function readyBelow(job: Job, task: number): number {
  let found = 0;
  for (let other = job.tasks.readyFrom; other < task; other++) {
    if (stateOf(job.tasks, other) === taskState.ready) found++;
  }
  return found;
}
