// Decides whose turn it is (S3). Queues are ordered by their current share of the cluster, and the classes in
// a queue by priority, depth, turn and age. This code runs for each of up to 10,000 queues per turn, so it must be cheap.

import { servicesQueue } from "../../protocol/model/services.ts";
import { byText } from "../classes.ts";
import { byTicket, frontOf } from "../wait-queue.ts";
import { amountEach } from "../sharing.ts";
import type { Job, Queue, State, TaskClass, Worker } from "../state.ts";
import { queueRoom, runningOf } from "./filters.ts";
import { Heap } from "./heap.ts";

/** The sum of each amount over all workers. */
export type TotalAmounts = ReadonlyMap<string, number>;

export interface QueueCursor {
  readonly queue: Queue;
  /** The queue's most urgent class. `others` holds the rest, if any. */
  first: TaskClass;
  readonly others: Heap<TaskClass> | null;
  /** Some of its classes are split, so their jobs must be merged back into one order. */
  readonly hasSplit: boolean;
  share: number;
  /** The time since which `first` has waited. It is cached, like `share`, so that sorting stays cheap. */
  since: number;
}

/** The queues that have room, each with its classes that pass `isCandidate` (all of them if it is null). */
export function queueCursors(
  state: State,
  totals: TotalAmounts,
  isCandidate: ((own: TaskClass) => boolean) | null,
): Heap<QueueCursor> {
  const cursors: QueueCursor[] = [];
  for (const [queue, all] of state.classesOf) {
    // Replicas have had their turn already (services/room.ts).
    if (queueRoom(queue) === 0 || queue.name === servicesQueue) continue;
    let first: TaskClass | undefined;
    let some: TaskClass[] | undefined;
    for (const own of all) {
      if (isCandidate !== null && !isCandidate(own)) continue;
      if (first === undefined) first = own;
      else if (some === undefined) some = [first, own];
      else some.push(own);
    }
    if (first === undefined) continue;
    const hasSplit = some !== undefined && some.some(isSplit);
    const others =
      some === undefined ? null : new Heap(some, hasSplit ? isNextSooner : isMoreUrgent);
    if (others !== null) first = others.pop() ?? first;
    const share = shareOf(totals, queue);
    cursors.push({ queue, first, others, hasSplit, share, since: first.headSince });
  }
  return new Heap(cursors, goesBefore);
}

/** Puts the queue's cursor back into the heap. With `isDone`, its most urgent class is removed first. */
export function requeue(
  cursors: Heap<QueueCursor>,
  totals: TotalAmounts,
  cursor: QueueCursor,
  isDone: boolean,
): void {
  // Another class may have the next tenant's job, or the next oldest one.
  const yields =
    !isDone && (cursor.queue.tickets !== null || cursor.hasSplit) && cursor.others !== null;
  if (yields) cursor.others?.push(cursor.first);
  const first = isDone || yields ? cursor.others?.pop() : cursor.first;
  if (!first) return;
  cursor.first = first;
  cursor.since = first.headSince;
  cursor.share = shareOf(totals, cursor.queue);
  cursors.push(cursor);
}

function isSplit({ splitFrom }: TaskClass): boolean {
  return splitFrom !== null;
}

/**
 * Compares classes by their first open jobs. Otherwise an old job that waits for its key would let newer jobs of its
 * class overtake the split-off jobs with the same keys.
 */
function isNextSooner(a: TaskClass, b: TaskClass): boolean {
  return isMoreUrgent(a, b, (own) => frontOf(own.open) ?? frontOf(own));
}

function isMoreUrgent(a: TaskClass, b: TaskClass, head = headOf): boolean {
  if (a.priority !== b.priority) return a.priority > b.priority;
  // Children go first, because their parents keep processes and memory until they have ended (F8).
  if (a.depth !== b.depth) return a.depth > b.depth;
  const headA = head(a);
  const headB = head(b);
  return headA && headB ? byTicket(headA, headB) : byText(a.key, b.key) < 0;
}

/**
 * The job by which a class is ranked. With tenants, a job that waits for its key must not give precedence to the other
 * jobs of its class.
 */
function headOf(own: TaskClass): Job | undefined {
  const oldest = frontOf(own);
  return oldest?.ticket === 0 ? oldest : (frontOf(own.open) ?? oldest);
}

/** The queue with the smaller share goes first. On a tie, the one that has waited longer does. */
function goesBefore(cursor: QueueCursor, other: QueueCursor): boolean {
  if (cursor.share !== other.share) return cursor.share < other.share;
  if (cursor.since !== other.since) return cursor.since < other.since;
  return byText(cursor.queue.name, other.queue.name) < 0;
}

export function totalAmounts(workers: readonly Worker[]): TotalAmounts {
  const totals = new Map<string, number>();
  for (const worker of workers) {
    for (const [name, amount] of worker.total) totals.set(name, (totals.get(name) ?? 0) + amount);
  }
  return totals;
}

/** Millionths of the cluster's scarcest amount that the queue uses, divided by its weight. */
function shareOf(totals: TotalAmounts, queue: Queue): number {
  if (runningOf(queue) === 0) return 0;
  let dominant = 0;
  for (const [name, used] of queue.used) {
    const total = totals.get(name) ?? 0;
    if (total > 0) dominant = Math.max(dominant, Math.floor((used * 1_000_000) / total));
  }
  return Math.floor((dominant * 1000) / queue.settings.weight);
}

/** Queues alternate in steps of this share of the cluster, in millionths. Finer steps would cost more. */
const turnShare = 1_000_000 / 64;

/** How many tasks the queue may get at once without overtaking the next queue by more than `turnShare`. */
export function fairCount(
  totals: TotalAmounts,
  cursor: QueueCursor,
  job: Job,
  next: QueueCursor | undefined,
): number {
  if (!next) return Number.MAX_SAFE_INTEGER;
  let each = 0;
  for (const [name, amount] of job.amounts) {
    const total = totals.get(name) ?? 0;
    if (total > 0) each = Math.max(each, Math.floor((amountEach(job, amount) * 1_000_000) / total));
  }
  each = Math.floor((each * 1000) / cursor.queue.settings.weight);
  if (each === 0) return Number.MAX_SAFE_INTEGER;
  return Math.max(1, Math.ceil((next.share + turnShare - cursor.share) / each));
}
