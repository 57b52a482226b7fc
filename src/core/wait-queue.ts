// A sorted list of jobs. It may hold a million, and with tenants or concurrency keys it changes anywhere. So it is kept
// in short blocks, and a change moves only the jobs of one block.
//
// A wait queue is ordered by ticket, and then by age. One that is ordered by age alone gets no tickets. It holds only numbers,
// because most jobs of a long wait queue are packed (A13).

import type { JobNumber } from "../protocol/ids.ts";
import { broken, present } from "./invariants.ts";
import type { Job, WaitQueue, ScannedJob, State } from "./state.ts";

type Ticketed = Pick<Job, "number" | "ticket">;

/** Whether `a` starts before `b`. Without tenants, all tickets are 0. */
export function byTicket(a: Ticketed, b: Ticketed): boolean {
  return a.ticket === b.ticket ? a.number < b.number : a.ticket < b.ticket;
}

const blockJobsMax = 256;

export function makeWaitQueue({ jobs }: Pick<State, "jobs">): WaitQueue {
  return { jobs, blocks: [], tickets: null, size: 0 };
}

export function copyWaitQueue({ jobs, blocks, tickets, size }: WaitQueue): WaitQueue {
  const copyOf = (all: number[][]) => all.map((block) => block.slice());
  return { jobs, blocks: copyOf(blocks), tickets: tickets && copyOf(tickets), size };
}

/** The number of the first job, or 0. */
export function firstOf({ blocks }: WaitQueue): JobNumber {
  return blocks[0]?.[0] ?? 0;
}

export function frontOf(waitQueue: WaitQueue): Job | undefined {
  return waitQueue.size === 0 ? undefined : waitQueue.jobs.get(firstOf(waitQueue));
}

/** Like `frontOf`, without unpacking the job. */
export function peekFront(waitQueue: WaitQueue): ScannedJob | undefined {
  return waitQueue.size === 0 ? undefined : waitQueue.jobs.peek(firstOf(waitQueue));
}

/** The wait queue must not change during any of these iterations. */
export function* numbersIn({ blocks }: WaitQueue): Generator<JobNumber> {
  for (const block of blocks) yield* block;
}

/** The first numbers above `after`, in a wait queue that has no tickets. */
export function numbersAfter(waitQueue: WaitQueue, after: JobNumber, most: number): JobNumber[] {
  const found: JobNumber[] = [];
  for (const block of waitQueue.blocks.slice(blockOf(waitQueue, after + 1, 0))) {
    for (const number of block) if (number > after && found.push(number) === most) return found;
  }
  return found;
}

export function sortedNumbersIn(waitQueues: readonly WaitQueue[]): Float64Array {
  const numbers = new Float64Array(waitQueues.reduce((sum, { size }) => sum + size, 0));
  let at = 0;
  for (const block of waitQueues.flatMap(({ blocks }) => blocks)) {
    numbers.set(block, at);
    at += block.length;
  }
  return numbers.sort();
}

/** The new tickets must keep the wait queue's order. */
export function setTickets(waitQueue: WaitQueue, ticketOf: (number: JobNumber) => number): void {
  waitQueue.tickets = waitQueue.blocks.map((block) => block.map(ticketOf));
}

/** The first jobs, in order. It unpacks each one, so use `scanWaitQueue` unless only a few are taken. */
export function* jobsIn({ jobs, blocks }: WaitQueue, most = Infinity): Generator<Job> {
  let left = most;
  for (const block of blocks) {
    for (const number of block) {
      if (left-- <= 0) return;
      yield present(jobs.get(number), "a job of a wait queue");
    }
  }
}

/** All jobs in order, as they are stored. */
export function* scanWaitQueue({ jobs, blocks }: WaitQueue): Generator<ScannedJob> {
  for (const block of blocks)
    for (const number of block) yield present(jobs.peek(number), "a job of a wait queue");
}

export function* lastToFirst({ jobs, blocks }: WaitQueue): Generator<ScannedJob> {
  for (let at = blocks.length - 1; at >= 0; at--) {
    for (const number of blocks[at]?.toReversed() ?? [])
      yield present(jobs.peek(number), "a job of a wait queue");
  }
}

export function hasJob(waitQueue: WaitQueue, number: JobNumber, ticket = 0): boolean {
  const at = blockOf(waitQueue, number, ticket);
  return waitQueue.blocks[at]?.[positionIn(waitQueue, at, number, ticket)] === number;
}

export function insertJob(waitQueue: WaitQueue, number: JobNumber, ticket = 0): void {
  if (waitQueue.size++ === 0) {
    // An array that grows reserves room for 17 items, and most wait queues of keys have one job.
    waitQueue.blocks = [[number]];
    waitQueue.tickets = ticket === 0 ? null : [[ticket]];
    return;
  }
  if (ticket !== 0) waitQueue.tickets ??= waitQueue.blocks.map((block) => block.map(() => 0));
  const { blocks, tickets } = waitQueue;
  let at = blocks.length - 1;
  let position = blocks[at]?.length ?? 0;
  if (!isBefore(waitQueue, at, position - 1, number, ticket)) {
    at = blockOf(waitQueue, number, ticket);
    position = positionIn(waitQueue, at, number, ticket);
  }
  insertAt(blocks, at, position, number);
  if (tickets) insertAt(tickets, at, position, ticket);
}

function insertAt(blocks: number[][], at: number, position: number, value: number): void {
  const block = blocks[at] ?? broken("no block in the wait queue contains the job");
  if (position === block.length) block.push(value);
  else block.splice(position, 0, value);
  if (block.length <= blockJobsMax) return;
  // A wait queue that grows at its end leaves full blocks. The copies have no spare room.
  const kept = position === blockJobsMax ? position : blockJobsMax / 2;
  blocks.splice(at, 1, block.slice(0, kept), block.slice(kept));
}

export function removeJob(waitQueue: WaitQueue, number: JobNumber, ticket = 0): void {
  const { blocks, tickets } = waitQueue;
  const isFirst = firstOf(waitQueue) === number;
  const at = isFirst ? 0 : blockOf(waitQueue, number, ticket);
  const position = isFirst ? 0 : positionIn(waitQueue, at, number, ticket);
  if (blocks[at]?.[position] !== number)
    broken(`job ${number} is not at its position in its wait queue`);
  removeAt(blocks, at, position);
  if (tickets) removeAt(tickets, at, position);
  waitQueue.size--;
}

function removeAt(blocks: number[][], at: number, position: number): void {
  const block = blocks[at] ?? [];
  if (position === 0) block.shift();
  else block.splice(position, 1);
  if (block.length === 0) blocks.splice(at, 1);
}

/** Whether the job at this position comes before the one with this number and ticket. */
function isBefore(
  waitQueue: WaitQueue,
  at: number,
  position: number,
  number: JobNumber,
  ticket: number,
) {
  const own = waitQueue.tickets?.[at]?.[position] ?? 0;
  return own === ticket ? (waitQueue.blocks[at]?.[position] ?? 0) < number : own < ticket;
}

/** The first block whose last job does not come before this one. */
function blockOf(waitQueue: WaitQueue, number: JobNumber, ticket: number): number {
  let [low, high] = [0, waitQueue.blocks.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const last = (waitQueue.blocks[middle]?.length ?? 0) - 1;
    if (isBefore(waitQueue, middle, last, number, ticket)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The index of the job in a block, or the index at which it would be inserted. */
function positionIn(waitQueue: WaitQueue, at: number, number: JobNumber, ticket: number): number {
  let [low, high] = [0, waitQueue.blocks[at]?.length ?? 0];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(waitQueue, at, middle, number, ticket)) low = middle + 1;
    else high = middle;
  }
  return low;
}
