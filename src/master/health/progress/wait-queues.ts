// Finds the wait queues. A wait queue is all the work that waits for the same thing: the workers of one queue and
// priority, a concurrency key, a limit on calls, a unique name, a child, a dependency or a schedule's run. Only its head
// is examined, so its length costs nothing.
//
// There can be millions of keys and dependencies, so their wait queues are found from the jobs that have made no
// progress. A slow scan covers a job whose backoff began before its wait queue formed or this leader was elected.

import { firstLane, lanesBehind } from "../../../core/call-limits/lanes.ts";
import { bucketsHeldBy } from "../../../core/call-limits/ledger.ts";
import { keyOfClass } from "../../../core/classes.ts";
import { attemptOf } from "../../../core/columns.ts";
import { namesakesOf, unfinishedNamesakesOf, uniqueKeyOf } from "../../../core/flows/unique.ts";
import { frontOf, jobsIn } from "../../../core/wait-queue.ts";
import { keyLimitRoom } from "../../../core/placement/filters.ts";
import { oldestUnfinishedRun } from "../../../core/schedules/progress.ts";
import { waitQueueNameOf, turnOf } from "../../../core/settling/ordered-keys.ts";
import { jobAbove, jobsAbove } from "../../../core/settling/settled.ts";
import type { Job, JobSettings, ScannedJob, State } from "../../../core/state.ts";
import { taskState } from "../../../protocol/model.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { capacityKey, limitGroup, uniqueGroup, type RecentProgress } from "./recent-progress.ts";
import { firstFew, type Attempt } from "./inactivity.ts";
import type { WaitsFor, WorkNode } from "./waits-for.ts";

export interface WaitQueue {
  /** An attempt is a wait queue of its own, so that one that hangs with nothing behind it is found too. */
  readonly kind:
    | "queue"
    | "key"
    | "limit"
    | "unique"
    | "parent"
    | "dependent"
    | "schedule"
    | "attempt";
  readonly name: string;
  /** Returns undefined while nothing waits. A wait queue outlives a state, so it refers to jobs by number. */
  readonly head: (graph: WaitsFor) => Head | undefined;
}

export interface Head {
  readonly node: WorkNode;
  /** The number of tasks that wait. */
  readonly size: number;
}

/** The entries of each index that one poll scans. */
const scannedMax = 100;
const replacedMax = 1_000;

export class WaitQueueFinder {
  readonly #ordered = new Scan<string | number>();
  readonly #paused = new Scan<string>();
  readonly #limits = new Scan<string>();
  readonly #read = new Scan<string>();
  /** The unique names whose jobs were replaced after one had started, and have made no progress since. */
  readonly #replaced = new Map<string, JobSettings>();

  /** Whether every scan has reached its end. */
  get isIdle(): boolean {
    return [this.#ordered, this.#paused, this.#limits, this.#read].every((one) => one.isComplete);
  }

  /** A job's timers are discarded when the job is replaced, so its unique name needs a timer of its own. */
  noteReplaced(state: State, job: Job): void {
    if (job.spec.unique === undefined || this.#replaced.size >= replacedMax) return;
    const namesakes = [job, ...unfinishedNamesakesOf(state, job.spec)];
    if (namesakes.some(({ startedWall }) => startedWall))
      this.#replaced.set(uniqueKeyOf(job.spec), job.spec);
  }

  forgetProgressed(state: State, { groups }: RecentProgress): void {
    for (const [key, spec] of this.#replaced) {
      if (groups.has(uniqueGroup(key)) || unfinishedNamesakesOf(state, spec).length === 0)
        this.#replaced.delete(key);
    }
  }

  /** May return a wait queue more than once. `suspects` have lost an attempt, or have ended without progress. */
  *find(
    state: State,
    inactive: readonly Attempt[],
    suspects: Iterable<number>,
  ): Generator<WaitQueue> {
    for (const { key, queue } of state.classes.values())
      if (queue !== drillQueue) yield classWaitQueue(key);
    const read = this.#read.next(state.readers).map((id) => state.jobNumbers.get(id) ?? 0);
    const retrying = read.filter((number) => isInBackoff(state.jobs.peek(number)));
    for (const number of new Set([
      ...inactive.map(({ job }) => job.number),
      ...suspects,
      ...retrying,
    ])) {
      const job = state.jobs.get(number);
      if (job) yield* waitQueuesBehind(state, job);
    }
    for (const name of this.#ordered.next(state.orderedKeys)) {
      const holder = state.jobs.get(state.orderedKeys.get(name)?.holder ?? 0);
      if (holder?.startedWall) yield* waitQueuesBehind(state, holder);
    }
    for (const spec of this.#replaced.values()) yield uniqueWaitQueue(spec);
    for (const key of this.#paused.next(state.keyPauses)) yield* keyWaitQueues(state, key);
    const held = inactive.flatMap(({ job, task }) => bucketsHeldBy(state.ledger, job.number, task));
    for (const bucket of new Set([...held, ...this.#limits.next(state.waiters.waitQueues)]))
      if (state.waiters.waitQueues.has(bucket)) yield limitWaitQueue(bucket);
    for (const [name, { outstanding, paused }] of state.schedules)
      if (paused === null && outstanding && outstanding.times > 1) yield scheduleWaitQueue(name);
  }
}

/** The wait queues in which this work may be waiting. */
export function waitQueuesOf(state: State, node: WorkNode): WaitQueue[] {
  const { spec } = node.job;
  const waitQueues = ownWaitQueuesOf(state, node);
  return spec.unique === undefined ? waitQueues : [uniqueWaitQueue(spec), ...waitQueues];
}

function ownWaitQueuesOf(state: State, node: WorkNode): WaitQueue[] {
  const { job } = node;
  if (node.kind === "attempt") return [attemptWaitQueue(node.attempt)];
  if (node.kind === "limit") return [limitWaitQueue(node.bucket)];
  if (node.kind === "ready")
    return [isKeyFull(state, job) ? keyWaitQueue(job) : classWaitQueue(keyOfClass(job))];
  const held = waitingIn(job) > 0 ? waitQueueNameOf(state, job) : undefined;
  const own = [parentWaitQueue(job.number, 0), dependentWaitQueue(job.number)];
  return held === undefined ? own : [orderedKeyWaitQueue(held), ...own];
}

function* waitQueuesBehind(state: State, job: Job): Generator<WaitQueue> {
  const parent = job.spec.childOf && job.ended === "" && jobAbove(state, job.spec);
  if (parent) yield parentWaitQueue(parent.number, job.number);
  for (const one of [job, ...jobsAbove(state, job.spec)]) {
    if (one.spec.concurrency) yield* keyWaitQueues(state, one.spec.concurrency.key);
    const held = waitQueueNameOf(state, one);
    if (held !== undefined) yield orderedKeyWaitQueue(held);
    yield* firstFew(one.dependents).map(dependentWaitQueue);
  }
}

function classWaitQueue(key: string): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const own = graph.state.classes.get(key);
    const job = own && frontOf(own.open);
    return job && !job.spec.serves ? { node: graph.ready(job), size: own.ready } : undefined;
  };
  return { kind: "queue", name: `class ${key}`, head };
}

/** The attempts that were sent ahead for the same permits form one wait queue. */
export function attemptWaitQueue({ job, task, worker, isQueued }: Attempt): WaitQueue {
  const [number, attempt] = [job.number, attemptOf(job.tasks, task)];
  const permits = capacityKey(worker, job.spec);
  const head: WaitQueue["head"] = (graph) => {
    const all = graph.attemptsIn(isQueued ? `queued ${permits}` : `attempt ${number}/${task}`);
    const [first] = all;
    const isSame = isQueued || (!first?.isQueued && first?.inactivity?.attempt === attempt);
    return first && isSame ? { node: graph.attempt(first), size: all.length } : undefined;
  };
  return isQueued
    ? { kind: "queue", name: `queued ${permits}`, head }
    : { kind: "attempt", name: `attempt ${number}/${task}/${attempt}`, head };
}

function keyWaitQueues(state: State, key: string): WaitQueue[] {
  return [...(state.keyWaitQueues.get(key)?.values() ?? [])]
    .flatMap((one) => frontOf(one) ?? [])
    .map(keyWaitQueue);
}

function keyWaitQueue({ spec: { concurrency, queue, priority } }: Job): WaitQueue {
  const key = concurrency?.key ?? "";
  const head: WaitQueue["head"] = (graph) => {
    const { state } = graph;
    const parts = [...(state.keyWaitQueues.get(key)?.values() ?? [])].filter(
      ({ own }) => own.queue === queue && own.priority === priority,
    );
    const job = parts.map(frontOf).find((one) => one && isKeyFull(state, one));
    if (!job) return undefined;
    const others = parts.reduce((sum, { size }) => sum + size, -1);
    return { node: graph.ready(job), size: others + (job.tasks.counts[taskState.ready] ?? 0) };
  };
  return { kind: "key", name: `key ${queue} ${priority} ${key}`, head };
}

function limitWaitQueue(bucket: string): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const { state } = graph;
    const waitQueue = state.waiters.waitQueues.get(bucket);
    const lane = waitQueue && firstLane(waitQueue);
    const job = lane && frontOf(lane.members);
    if (!job) return undefined;
    return {
      node: graph.limit(job, bucket),
      // There is a lane for each tenant, so they are counted only for a report.
      get size() {
        const jobs = lanesBehind(state, bucket).reduce((sum, one) => sum + one.members.size, 0);
        return jobs + Math.max(0, (job.tasks.counts[taskState.ready] ?? 0) - 1);
      },
    };
  };
  return { kind: "limit", name: limitGroup(bucket), head };
}

function orderedKeyWaitQueue(name: string | number): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const waitQueue = graph.state.orderedKeys.get(name);
    if (!waitQueue) return undefined;
    // The first jobs behind the holder may be delayed.
    for (const job of jobsIn(waitQueue, scannedMax)) {
      if (job !== turnOf(waitQueue) && waitingIn(job) > 0 && job.wakeTime <= graph.time)
        return { node: graph.job(job), size: waitQueue.size - 1 };
    }
    return undefined;
  };
  return { kind: "key", name: `held ${JSON.stringify(name)}`, head };
}

function uniqueWaitQueue(spec: JobSettings): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const [oldest] = namesakesOf(graph.state, spec);
    return oldest && { node: graph.job(oldest), size: 1 };
  };
  return { kind: "unique", name: uniqueGroup(uniqueKeyOf(spec)), head };
}

function parentWaitQueue(number: number, child: number): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const { jobs } = graph.state;
    const job = jobs.peek(child)?.ended === "" ? jobs.get(number) : undefined;
    return job?.ended === "" ? { node: graph.job(job), size: 1 } : undefined;
  };
  return { kind: "parent", name: `parent ${number}`, head };
}

function dependentWaitQueue(number: number): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const job = graph.state.jobs.get(number);
    return job && waitingIn(job) > 0 ? { node: graph.job(job), size: waitingIn(job) } : undefined;
  };
  return { kind: "dependent", name: `dependent ${number}`, head };
}

export function scheduleWaitQueue(name: string): WaitQueue {
  const head: WaitQueue["head"] = (graph) => {
    const { state } = graph;
    const schedule = state.schedules.get(name);
    const run = schedule?.outstanding && oldestUnfinishedRun(state, schedule);
    const job = run && state.jobs.get(run.number);
    return job && { node: graph.job(job), size: 1 };
  };
  return { kind: "schedule", name: `schedule ${name}`, head };
}

/** This includes a job that is suspended, whose child may be the one that fails. */
function isInBackoff(job: ScannedJob | undefined): boolean {
  return (job?.tasks.counts[taskState.backoff] ?? 0) > 0;
}

function isKeyFull(state: State, job: Job): boolean {
  return job.spec.concurrency !== null && keyLimitRoom(state, job) === 0;
}

function waitingIn({ tasks }: Job): number {
  return tasks.counts[taskState.waiting] ?? 0;
}

/** Cycles through the keys of a map that changes meanwhile. */
class Scan<Key> {
  #map: ReadonlyMap<Key, unknown> | undefined;
  #keys: Iterator<Key> | undefined;

  get isComplete(): boolean {
    return this.#keys === undefined;
  }

  next(map: ReadonlyMap<Key, unknown>): Key[] {
    const keys = (map === this.#map && this.#keys) || map.keys();
    const found: Key[] = [];
    for (let next = keys.next(); !next.done; next = keys.next())
      if (found.push(next.value) === scannedMax) break;
    [this.#map, this.#keys] = [map, found.length === scannedMax ? keys : undefined];
    return found;
  }
}
