// Describes the current state as a wait-for graph of attempts, jobs, the ready tasks of a job, its calls that wait for
// a limit, and the groups of attempts that exhaust one.
//
// Nodes are created on demand, so a poll visits only what its starting points wait for.

import { isLendable } from "../../../core/accounting.ts";
import { versionFloor } from "../../../core/apps/fallback.ts";
import type { Lane } from "../../../core/call-limits/lanes.ts";
import { bucketsHeldBy } from "../../../core/call-limits/ledger.ts";
import { classFor } from "../../../core/classes.ts";
import { waitQueueOf } from "../../../core/batching/wait-queues.ts";
import { fillingWaitQueueOf } from "../../../core/explain/batching.ts";
import { peekFirstReady, sinceOf } from "../../../core/columns.ts";
import { failedBuildOf } from "../../../core/environments/failed-builds.ts";
import { isStuck } from "../../../core/explain/stuck.ts";
import { awaitsInputs } from "../../../core/flows/children.ts";
import { awaitsRoom, isAsleep } from "../../../core/flows/families.ts";
import { probationLeft } from "../../../core/hosted/suspects.ts";
import { frontsAwaitedBy } from "../../../core/jobs/wait-cycles.ts";
import { frontOf } from "../../../core/wait-queue.ts";
import { parkedIn } from "../../../core/parking/parking.ts";
import { barOf, couldEverRun } from "../../../core/placement/filters.ts";
import { keyLimitRoom, queueLimitRoom, workerFilters } from "../../../core/placement/filters.ts";
import { roomBesideGang } from "../../../core/placement/gang-reservation.ts";
import { keyPaceOf } from "../../../core/rates/rates.ts";
import { awaitsPairedEnd, keyBlockerOf } from "../../../core/settling/ordered-keys.ts";
import { holderAheadOf } from "../../../core/settling/key-sharing.ts";
import { isSettled, outstandingBelow } from "../../../core/settling/settled.ts";
import { awaitedUndoIn } from "../../../core/settling/successors.ts";
import type { Amount, Job, State, Worker } from "../../../core/state.ts";
import { allSteps, suspendedIn } from "../../../core/steps/steps.ts";
import { taskState } from "../../../protocol/model.ts";
import { groupsOf, capacityKey, limitGroup, type RecentProgress } from "./recent-progress.ts";
import { firstFew, type Attempt } from "./inactivity.ts";
import type { Graph, NodeStatus } from "./wait-graph.ts";
import { blockingLoss } from "../../../core/lost-commits/exposure.ts";

export type WorkNode =
  | { readonly kind: "attempt"; readonly job: Job; readonly attempt: Attempt }
  | { readonly kind: "limit"; readonly job: Job; readonly bucket: string }
  | { readonly kind: "job" | "ready"; readonly job: Job };

export type Node =
  | WorkNode
  | { readonly kind: "group"; readonly name: string; readonly isMoving: boolean };

export interface WaitSnapshot {
  readonly state: State;
  readonly time: number;
  readonly attempts: readonly Attempt[];
  readonly recent: RecentProgress;
  /** Workers that cannot start anything: worker number → reason. */
  readonly unhealthy: ReadonlyMap<number, string>;
}

/** A class that has had an assignment this recently is being served. */
const servedMs = 3_000;

const moving = { is: "moving" } as const;
const notDue = { is: "notDue" } as const;

/** The most jobs and workers that one graph visits. Any further job counts as moving. */
const visitsMax = 20_000;

export class WaitsFor implements Graph<Node> {
  readonly #snapshot: WaitSnapshot;
  readonly #nodes = new Map<string, Node>();
  #byGroup: Map<string, Attempt[]> | undefined;
  /** By the name of the task that waits for room. */
  readonly #backlogs = new Map<string, Job[] | undefined>();
  visits = 0;

  constructor(snapshot: WaitSnapshot) {
    this.#snapshot = snapshot;
  }

  get state(): State {
    return this.#snapshot.state;
  }

  get time(): number {
    return this.#snapshot.time;
  }

  attemptsIn(group: string): readonly Attempt[] {
    return (this.#byGroup ??= byGroup(this.#snapshot)).get(group) ?? [];
  }

  attempt(attempt: Attempt): WorkNode {
    const { job, task } = attempt;
    return this.#node(`attempt ${job.number}/${task}`, () => ({ kind: "attempt", job, attempt }));
  }

  job(job: Job): WorkNode {
    return this.#node(`job ${job.number}`, () => ({ kind: "job", job }));
  }

  ready(job: Job): WorkNode {
    return this.#node(`ready ${job.number}`, () => ({ kind: "ready", job }));
  }

  limit(job: Job, bucket: string): WorkNode {
    return this.#node(`limit ${job.number} ${bucket}`, () => ({ kind: "limit", job, bucket }));
  }

  readonly statusOf = (node: Node): NodeStatus<Node> => {
    if ((node.kind === "job" || node.kind === "ready") && this.visits++ >= visitsMax) return moving;
    switch (node.kind) {
      case "attempt":
        return this.#ofAttempt(node.attempt);
      case "job":
        return this.#ofJob(node.job);
      case "ready":
        return this.#ofReady(node.job);
      case "limit":
        return this.#ofLimit(node.bucket);
      case "group":
        if (node.isMoving) return moving;
        return { waitsFor: this.attemptsIn(node.name).map((one) => this.attempt(one)) };
    }
  };

  /** Attempts come before jobs, and the oldest first. */
  readonly compare = (a: Node, b: Node): number => {
    const [[rankA, ageA], [rankB, ageB]] = [orderOf(a), orderOf(b)];
    return rankA - rankB || ageA - ageB;
  };

  #ofAttempt(attempt: Attempt): NodeStatus<Node> {
    const { state, recent } = this.#snapshot;
    const { job, task, worker, isQueued, inactivity } = attempt;
    if (isQueued) return waitingFor(this.#groups(capacityKey(worker, job.spec)));
    if (inactivity?.hasProgressed || (job.gang && recent.jobs.has(job.number))) return moving;
    const awaited = this.#jobs(inactivity?.awaited ?? []);
    if (awaited.length > 0) return { waitsFor: awaited };
    const backlog = awaitsRoom(job, task) ? this.#backlogAwaitedBy(job) : undefined;
    if (backlog) return waitingFor(backlog, backlog.length === 0);
    // It may be polling its children, or waiting for the other members of its gang.
    const family = job.flow?.families.get(task)?.children.keys() ?? [];
    const children = this.#jobs(firstFew(family, (child) => state.jobs.peek(child)?.ended === ""));
    const members = job.gang ? this.#groups(`job ${job.number}`) : [];
    return { is: "stuck", waitsFor: [...children, ...members] };
  }

  #backlogAwaitedBy(job: Job): Node[] | undefined {
    const { task } = job.spec;
    if (!this.#backlogs.has(task)) this.#backlogs.set(task, frontsAwaitedBy(this.state, job));
    return this.#backlogs.get(task)?.map((front) => this.ready(front));
  }

  #ofJob(job: Job): NodeStatus<Node> {
    const { state, recent } = this.#snapshot;
    if (recent.jobs.has(job.number)) return moving;
    const attempts = this.#groups(`job ${job.number}`);
    if (job.ended !== "") {
      if (isSettled(state, job)) return moving;
      const below = firstFew(outstandingBelow(state, job), (one) => !isSettled(state, one));
      return waitingFor([...attempts, ...below.map((one) => this.job(one))]);
    }
    if (job.spec.serves || blockingLoss(state, job)) return notDue;
    const has = (byte: number) => (job.tasks.counts[byte] ?? 0) > 0;
    const parts: NodeStatus<Node>[] = [{ waitsFor: attempts }];
    if (has(taskState.ready)) parts.push({ waitsFor: [this.ready(job)] });
    if (has(taskState.backoff)) parts.push(this.#ofBackoff(job));
    if (has(taskState.waiting)) parts.push(this.#ofWaiting(job));
    if (parts.includes(moving)) return moving;
    const waitsFor = parts.flatMap((part) => part.waitsFor ?? []);
    if (parts.some(({ is }) => is === "retrying")) return { is: "retrying", waitsFor };
    const isExcused = job.open || parts.some(({ is }) => is === "notDue");
    return waitingFor(waitsFor, isExcused);
  }

  /** A wait for a child or a limit is due. A sleep and a wait for an event are not, and a parked task has its own report. */
  #ofBackoff(job: Job): NodeStatus<Node> {
    const waits = firstFew(allSteps(job), (one) => one.isSuspended).flatMap((one) => one.waits);
    const children = waits.flatMap(({ child }) => child || []);
    const lanes = waits.map(({ limit }) => limit && this.state.waiters.steps.get(limit.ticket));
    const due = [...this.#jobs(children), ...lanes.flatMap((lane) => this.#limitOf(job, lane))];
    const isRetrying =
      (job.tasks.counts[taskState.backoff] ?? 0) > suspendedIn(job) + parkedIn(job);
    if (isRetrying || waits.some(({ type }) => type === "backoff"))
      return { is: "retrying", waitsFor: due };
    return waitingFor(due, waits.length === 0 || due.length < waits.length);
  }

  #ofWaiting(job: Job): NodeStatus<Node> {
    const { state, time, recent } = this.#snapshot;
    if (job.wakeTime > time || awaitsInputs(job)) return notDue;
    if (firstFew(job.waitsFor, (number) => recent.jobs.has(number)).length > 0) return moving;
    const blocks = (number: number) => {
      const other = state.jobs.get(number);
      return (
        other !== undefined && (other.ended === "" || Boolean(awaitedUndoIn(state, job, other)))
      );
    };
    const upstream = [job.waitsFor, job.pairedWith].flatMap((all) => firstFew(all, blocks));
    const holder = awaitsPairedEnd(state, job) ? undefined : keyBlockerOf(state, job);
    if (holder && recent.groups.has(`key ${holder.spec.concurrency?.key}`)) return moving;
    return { waitsFor: [...this.#jobs(upstream), ...(holder ? [this.job(holder)] : [])] };
  }

  /** The narrowest limit that is reached decides. Progress elsewhere in a busy queue does not free a key. */
  #ofReady(job: Job): NodeStatus<Node> {
    const { state } = this.#snapshot;
    const { queue: name, concurrency } = job.spec;
    const queue = state.queues.get(name);
    if (!queue || queue.paused || queue.pace?.waits || job.outgrown?.halts) return notDue;
    if (blockingLoss(state, job) ?? fillingWaitQueueOf(state, job)) return notDue;
    if (queue.retryPause) return { is: "stuck", waitsFor: this.#groups(`queue ${name}`) };
    const key = concurrency ? [`key ${concurrency.key}`] : [];
    if (concurrency) {
      if (state.keyPauses.has(concurrency.key))
        return { is: "stuck", waitsFor: this.#groups(...key) };
      if (keyPaceOf(state, job)?.waits) return notDue;
      const holder = holderAheadOf(state, job);
      if (holder) return { waitsFor: [this.job(holder)] };
      if (keyLimitRoom(state, job) === 0) return waitingFor(this.#groups(...key));
    }
    // The first job of a batch waits for the limits of the entire batch.
    const first = (job.spec.batch && waitQueueOf(state, job)?.shown) ?? job.number;
    const lane = state.waiters.jobs.get(first);
    if (lane) return waitingFor(this.#limitOf(job, lane), !lane.position);
    if (queueLimitRoom(queue) === 0) return waitingFor(this.#groups(`queue ${name}`));
    const gang = roomBesideGang(state, job) === 0 && state.jobs.get(state.gangs.reserving);
    if (gang) return { waitsFor: [this.ready(gang)] };
    if (!job.gang) {
      const head = frontOf(classFor(state, job).open) ?? job;
      return head === job ? this.#checkWorkers(job) : { waitsFor: [this.ready(head)] };
    }
    if (isStuck(state, job, this.#snapshot.unhealthy)) return notDue;
    // A gang needs room for all members, so any attempt that shares a limit or a worker with it may be in the way.
    const { is, waitsFor = [] } = this.#checkWorkers(job);
    const isPaced = queue.pace !== null || Boolean(keyPaceOf(state, job));
    const sharing = this.#groups(`queue ${name}`, ...key);
    return waitingFor([...waitsFor, ...sharing], is === "notDue" || isPaced);
  }

  #limitOf(job: Job, lane: Lane | undefined): Node[] {
    return lane?.position ? [this.limit(job, lane.position.waitQueue.id)] : [];
  }

  /** Its concurrency and its pause count like those of a key. A rate makes room by itself. */
  #ofLimit(id: string): NodeStatus<Node> {
    const { state, time } = this.#snapshot;
    const bucket = state.ledger.buckets.get(id);
    if (!bucket) return notDue;
    const holders = this.#groups(limitGroup(id));
    if (bucket.pausedUntil > time) return { is: "stuck", waitsFor: holders };
    const { concurrency = Infinity } = state.ledger.limits.get(bucket.limit)?.limit ?? {};
    return bucket.active >= concurrency && holders.length > 0 ? { waitsFor: holders } : notDue;
  }

  #checkWorkers(job: Job): NodeStatus<Node> {
    const { state, time, unhealthy } = this.#snapshot;
    const own = classFor(state, job);
    const task = peekFirstReady(job.tasks);
    const waitsFor: Node[] = [];
    let [fits, hasBackoff, isAvoiding] = [false, false, false];
    for (const worker of state.workers.values()) {
      this.visits++;
      if (unhealthy.has(worker.number)) continue;
      const filter = workerFilters.find(
        ({ refuses }) => refuses(state, job, own, worker, time, task) !== undefined,
      );
      if (filter && (!filter.passing || filter.name === "state")) continue;
      const barredUntil = this.#barredUntil(job, task, worker, filter?.name);
      if (barredUntil === Infinity) continue;
      fits = true;
      isAvoiding ||= barredUntil > time && filter?.name === "retry";
      if (barredUntil > time) hasBackoff = true;
      else if (filter || job.gang) {
        const blockers = this.#blockersOn(job, worker, filter?.name);
        if (blockers.some((one) => one.kind === "group" && one.isMoving))
          return { waitsFor: blockers };
        waitsFor.push(...blockers);
      } else if (time - own.headSince < servedMs) return notDue;
    }
    // Avoiding the worker of a failed try only extends the backoff, so the timers behind it keep running.
    if (isAvoiding && waitsFor.length > 0) return { is: "retrying", waitsFor };
    // Work that no worker fits has its own report.
    return waitingFor(waitsFor, !fits || hasBackoff);
  }

  /** Some filters keep a task off a worker until a time, as a backoff does, or for as long as another worker exists. */
  #barredUntil(job: Job, task: number, worker: Worker, filter: string | undefined): number {
    const { state, time } = this.#snapshot;
    if (filter === "version") return versionFloor(state, job, time, couldEverRun).until;
    if (filter === "trial") return Infinity;
    if (filter === "retry") return barOf(state, job, task, worker, time)?.until ?? 0;
    if (filter === "environment") return Math.max(time + 1, failedBuildOf(job, worker)?.until ?? 0);
    return time + probationLeft(job, worker, time);
  }

  #blockersOn(job: Job, worker: Worker, filter: string | undefined): Node[] {
    const { state } = this.#snapshot;
    if (filter === "asleep" || filter === "suspects")
      return this.#groups(`worker ${worker.number}`);
    const own = filter === "reserved" && state.reserved.get(worker.number);
    const reserving = own && frontOf(own.open);
    if (reserving) return [this.ready(reserving)];
    // Progress in work that uses the worker's CPUs does not free its GPU.
    const isLacking = ([name, amount]: Amount) =>
      (worker.total.get(name) ?? 0) - (worker.used.get(name) ?? 0) < amount;
    const scarce = job.amounts.find(
      (one) => !worker.hosted && !isLendable(one[0]) && isLacking(one),
    );
    return this.#groups(
      scarce ? `amount ${worker.number} ${scarce[0]}` : capacityKey(worker, job.spec),
    );
  }

  #jobs(numbers: readonly number[]): Node[] {
    const jobs = numbers.flatMap((number) => this.#snapshot.state.jobs.get(number) ?? []);
    return jobs.map((job) => this.job(job));
  }

  /** Leaves out the groups that have no attempt, unless one has just finished. */
  #groups(...names: readonly string[]): Node[] {
    return names.flatMap((name) => {
      const isMoving = this.#snapshot.recent.groups.has(name);
      // While everything moves, a poll need not sort thousands of attempts into their groups.
      if (!isMoving && this.attemptsIn(name).length === 0) return [];
      return this.#node<Node>(`group ${name}`, () => ({ kind: "group", name, isMoving }));
    });
  }

  #node<T extends Node>(key: string, create: () => T): T {
    // A key begins with the kind of its node.
    const node = (this.#nodes.get(key) as T | undefined) ?? create();
    this.#nodes.set(key, node);
    return node;
  }
}

/** Work that is due and is blocked by nothing should have started, so it counts as stuck whatever the reason. */
function waitingFor(waitsFor: readonly Node[], isExcused = false): NodeStatus<Node> {
  if (isExcused) return { is: "notDue", waitsFor };
  return waitsFor.length > 0 ? { waitsFor } : { is: "stuck" };
}

function byGroup({ state, attempts }: WaitSnapshot): Map<string, Attempt[]> {
  const groups = new Map<string, Attempt[]>();
  for (const attempt of attempts) {
    const { job, task, worker, isQueued } = attempt;
    const names = groupsOf(job.spec, worker, { isQueued, isAsleep: isAsleep(job, task) });
    names.push(`job ${job.number}`, `attempt ${job.number}/${task}`);
    names.push(...new Set(bucketsHeldBy(state.ledger, job.number, task).map(limitGroup)));
    if (isQueued) names.push(`queued ${capacityKey(worker, job.spec)}`);
    for (const name of names) {
      const group = groups.get(name);
      if (group) group.push(attempt);
      else groups.set(name, [attempt]);
    }
  }
  return groups;
}

function orderOf(node: Node): [rank: number, age: number] {
  if (node.kind === "group") return [3, 0];
  if (node.kind !== "attempt") return [2, node.job.number];
  return [Number(node.attempt.isQueued), sinceOf(node.job, node.attempt.task)];
}
