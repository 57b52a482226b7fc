// Places the tasks of jobs that read or return blobs (N1). Other jobs never come here.
//
// It pairs one of the first tasks of a class with one of the workers that have room. A pair's "extra" is the
// number of bytes that this worker must fetch beyond what the best worker would, busy or not. The pair with the
// smallest extra wins, and then the older task. A free worker always gets a task. A busy one gets a task with
// an extra only if the nearer workers are far behind, because sending ahead would otherwise scatter the tasks.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { fitCount, slotCount } from "../accounting.ts";
import { firstReady, readyRun } from "../columns.ts";
import { isSuspect } from "../hosted/suspects.ts";
import { present } from "../invariants.ts";
import { isShared } from "../sharing.ts";
import type { Job, State, TaskClass, Worker } from "../state.ts";
import {
  aheadDepth,
  givesWay,
  inputsAheadMax,
  isTiny,
  mayAssignAhead,
  roomForOneAhead,
} from "./ahead.ts";
import { chooseWorker, emptiness, hasRoom, preferredCount, roomAhead, shapeOf } from "./choose.ts";
import type { Choice, PlacementCapacity } from "./choose.ts";
import { isEligible, isKept } from "./filters.ts";
import type { LocalBytes, DataLocality } from "./data-locality.ts";
import { byTicket, jobsIn } from "../wait-queue.ts";
import { retryOf } from "../retries/groups.ts";

interface Task {
  readonly job: Job;
  readonly task: number;
}

/** The first ready task of a class, and the context needed to place that task or a later one. */
export interface Head extends Task {
  readonly room: PlacementCapacity;
  readonly nearness: DataLocality;
  readonly own: TaskClass;
  readonly stuck: readonly TaskClass[];
}

/** The workers that can take tasks, by number and best first, with how many each can take. */
type EligibleWorkers = ReadonlyMap<number, Choice>;

interface Pair extends Task {
  readonly taker: Choice;
  readonly extra: number;
}

/** Whether the task is placed here. Tiny tasks that have only returned a blob once keep going out in bulk. */
export function goesNear(job: Job, task: number): boolean {
  if (job.data === null || isShared(job) || job.deaths.has(task)) return false;
  if (isSuspect(job, task)) return false;
  return job.data.namesBlobs || job.spec.after.length > 0 || !isTiny(job);
}

export function chooseNear(head: Head): (Choice & Task) | undefined {
  const { room, job, own, task, stuck } = head;
  const plain = chooseWorker(room, job, own, task, stuck);
  const isFree = plain !== undefined && hasRoom(plain.worker, job);
  if (!isFree && (!mayAssignAhead(room.state, job) || hasHistory(job, task))) return undefined;
  if (!plain && aheadDepth(room.state, job) > 0) return undefined;
  const near = nearTaker(head, isFree ? plain.worker : undefined);
  return near
    ? { ...near, job, task, count: runFrom(head, head, near.count) }
    : search(head, isFree);
}

/** A fast path that avoids checking all workers: a worker that is nearest to the first task's data can take that task. */
function nearTaker(head: Head, bestFree: Worker | undefined): Choice | undefined {
  const { room, nearness, job, task, own } = head;
  if (hasHistory(job, task)) return undefined;
  const local = nearness.of(job, task);
  const most = mostAmong(local, nearness.open);
  const nearest = most === 0 && bestFree ? [bestFree] : [];
  room.checks -= 4 * local.size;
  for (const [number, bytes] of local) {
    const worker = bytes === most ? nearness.open.get(number) : undefined;
    if (worker && isEligible(room.state, job, own, worker)) nearest.push(worker);
  }
  if (!bestFree) return busyTakers(head, nearest)[0];
  const labels = preferredCount(job, bestFree);
  return freeTakers(head, nearest).find(({ worker }) => preferredCount(job, worker) === labels);
}

function search(head: Head, isFree: boolean): (Choice & Task) | undefined {
  const { room, job, own } = head;
  const workers = shapeOf(room, job, own).suitable.filter((one) => !isKept(room.state, own, one));
  room.checks -= 4 * workers.length;
  const choices = isFree ? freeTakers(head, workers) : busyTakers(head, workers);
  if (choices.length === 0) return undefined;
  const takers = new Map(choices.map((choice) => [choice.worker.number, choice]));
  const eligible = new Set(workers.map(({ number }) => number));
  // How many short tasks may go ahead depends on their own job's run time.
  const tasks = firstTasks(head, isFree || aheadDepth(room.state, job) === 0);
  const { pair, nearer } = bestPair(head, tasks, takers, eligible);
  let { count } = pair.taker;
  if (!isFree && pair.extra > 0) {
    const { worker } = pair.taker;
    const slots = workers.reduce(
      (sum, one) => sum + (nearer.has(one.number) ? slotsOf(one, job) : 0),
      0,
    );
    count = Math.min(count, slotsOf(worker, job) - worker.aheadCount);
    if (count <= 0 || own.ready <= backlogPerSlot * slots) return undefined;
  }
  return { ...pair.taker, job: pair.job, task: pair.task, count: runFrom(head, pair, count) };
}

/** With more ready tasks than this for each of their slots, the nearer workers will need help anyway. */
const backlogPerSlot = 2;

function slotsOf(worker: Worker, job: Job): number {
  return slotCount(worker, job.amounts, 1_000_000);
}

/** A task that avoids a worker is placed by itself, when its turn has come, and is never sent ahead. */
function hasHistory(job: Job, task: number): boolean {
  if (retryOf(job, task)) return true;
  return job.deaths.has(task) || isSuspect(job, task) || job.data?.lacks.has(task) === true;
}

/** The free workers with the most preferred labels, the emptiest first. */
function freeTakers({ room, job, task, own }: Head, workers: readonly Worker[]): Choice[] {
  const free = workers.filter((worker) => hasRoom(worker, job));
  // A worker without room for the input is always the emptiest, so it would get the task again and again.
  const failedOn = job.data?.lacks.get(task)?.worker;
  const others = free.length > 1 ? free.filter(({ number }) => number !== failedOn) : free;
  const labels = others.reduce((most, one) => Math.max(most, preferredCount(job, one)), 0);
  const share = Math.ceil(own.ready / shapeOf(room, job, own).suitable.length);
  return others
    .filter((worker) => preferredCount(job, worker) === labels)
    .toSorted((a, b) => emptiness(job, b) - emptiness(job, a))
    .map((worker) => ({ worker, count: fitCount(worker, job, share), ahead: false }));
}

/** The workers that can take attempts ahead, those with the most room first. */
function busyTakers({ room, job, task, stuck }: Head, workers: readonly Worker[]): Choice[] {
  const window = { perSlot: aheadDepth(room.state, job), perWorker: inputsAheadMax(job, task) };
  const countOf = (worker: Worker) => {
    if (window.perSlot === 0) return roomForOneAhead(room.state, job, worker);
    const count = roomAhead(room, worker, job, window);
    return count > 0 && givesWay(room.state, job, worker, stuck) ? 0 : count;
  };
  return workers
    .map((worker) => ({ worker, count: countOf(worker), ahead: true }))
    .filter(({ count }) => count > 0)
    .toSorted((a, b) => b.count - a.count);
}

/** A task or job can be overtaken only by those whose number is higher by less than this, so that none starves. */
const passedMax = 1_024;

/** The head, and the ready tasks that may overtake it. */
function* firstTasks(head: Head, ofOtherJobs: boolean): Generator<Task> {
  if (hasHistory(head.job, head.task)) return yield head;
  let left: number = limits.headTasksMax;
  for (const job of ofOtherJobs ? firstJobs(head.room.state, head) : [head.job]) {
    const first = job === head.job ? head.task : firstReady(job.tasks);
    const states = job.tasks.state.subarray(0, first + passedMax);
    for (let task = first; task >= 0; task = states.indexOf(taskState.ready, task + 1)) {
      if (!hasHistory(job, task)) yield { job, task };
      if (--left === 0) return;
    }
  }
}

function* firstJobs(state: State, { job, own }: Head): Generator<Job> {
  yield job;
  for (const other of jobsIn(own.open, limits.headTasksMax)) {
    const behind = job.ticket > 0 ? other.ticket - job.ticket : other.number - job.number;
    if (!byTicket(job, other) || behind >= passedMax) continue;
    if (other.data !== null && other.stopping === null && mayAssignAhead(state, other)) yield other;
  }
}

/** The search for one pair ends after this many checks. */
const checksPerPair = 50_000;

/** `nearer` are the best workers of the tasks that were looked at. */
function bestPair(
  { room, nearness }: Head,
  tasks: Iterable<Task>,
  takers: EligibleWorkers,
  eligible: ReadonlySet<number>,
): { pair: Pair; nearer: Set<number> } {
  const nearer = new Set<number>();
  const seen = new Set<LocalBytes>();
  const checksLeft = room.checks - checksPerPair;
  let best: Pair | undefined;
  for (const { job, task } of tasks) {
    const local = nearness.of(job, task);
    if (seen.has(local)) continue;
    seen.add(local);
    room.checks -= local.size;
    const most = mostAmong(local, eligible);
    const here = mostAmong(local, takers);
    for (const [worker, bytes] of local) if (bytes === most) nearer.add(worker);
    if (!best || most - here < best.extra) {
      const taker = [...takers.values()].find(
        ({ worker }) => (local.get(worker.number) ?? 0) === here,
      );
      best = { job, task, taker: present(taker, "nearest eligible worker"), extra: most - here };
    }
    if (best.extra === 0 || room.checks < checksLeft) break;
  }
  return { pair: present(best, "first task of a class"), nearer };
}

function mostAmong(local: LocalBytes, workers: Pick<ReadonlySet<number>, "has">): number {
  let most = 0;
  for (const [worker, bytes] of local) if (bytes > most && workers.has(worker)) most = bytes;
  return most;
}

/**
 * Tasks that return blobs are assigned in short runs, so that every worker has the data for some early tasks of a
 * paired job.
 */
const makersPerRun = 2;

/** How many tasks go along with the pair's, because their data is in the same locations. */
function runFrom({ room, nearness }: Head, { job, task }: Task, most: number): number {
  const makesBlobs = job.data?.lastBlob !== "" && !isTiny(job);
  const ready = readyRun(job.tasks, task, makesBlobs ? Math.min(most, makersPerRun) : most);
  const local = nearness.of(job, task);
  let count = 1;
  for (; count < ready && room.checks > 0; count++) {
    if (hasHistory(job, task + count) || nearness.of(job, task + count) !== local) break;
  }
  return count;
}
