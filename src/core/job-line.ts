// A sorted list of jobs. It may hold a million, and with tenants or concurrency keys it changes anywhere. So it
// is kept in short blocks, and a change moves only the jobs of one block.

import type { JobNumber } from "../protocol/ids.ts";
import { broken } from "./invariants.ts";
import type { Job, JobLine } from "./state.ts";

/** Whether `a` comes before `b`. Every change of one line must use the same order. */
export type Order = (a: Job, b: Job) => boolean;

export const byAge: Order = (a, b) => a.number < b.number;

/** The order in which jobs start. Without tenants, all tickets are 0. */
export const byTicket: Order = (a, b) =>
  a.ticket === b.ticket ? a.number < b.number : a.ticket < b.ticket;

const blockJobsMax = 256;

export function makeLine(): JobLine {
  return { blocks: [], size: 0 };
}

export function frontOf({ blocks }: JobLine): Job | undefined {
  return blocks[0]?.[0];
}

/** The number of the first job, or 0. */
export function firstOf(line: JobLine): JobNumber {
  return frontOf(line)?.number ?? 0;
}

/** The first jobs, in order. The line must not change meanwhile. */
export function* jobsIn({ blocks }: JobLine, most = Infinity): Generator<Job> {
  let left = most;
  for (const block of blocks) {
    for (const job of block) {
      if (left-- <= 0) return;
      yield job;
    }
  }
}

export function* lastToFirst({ blocks }: JobLine): Generator<Job> {
  for (let at = blocks.length - 1; at >= 0; at--) yield* blocks[at]?.toReversed() ?? [];
}

export function hasJob({ blocks }: JobLine, job: Job, order: Order): boolean {
  const block = blocks[blockOf(blocks, job, order)];
  return block?.[placeIn(block, job, order)] === job;
}

export function insertJob(line: JobLine, job: Job, order: Order): void {
  const { blocks } = line;
  line.size++;
  const tail = blocks[blocks.length - 1];
  const last = tail?.[tail.length - 1];
  // An array that grows reserves room for 17 items, and most lines of keys have one job.
  if (!tail || !last) line.blocks = [[job]];
  else if (!order(last, job)) insertInside(blocks, job, order);
  else if (tail.length < blockJobsMax) tail.push(job);
  else blocks.push([job]);
}

function insertInside(blocks: Job[][], job: Job, order: Order): void {
  const at = blockOf(blocks, job, order);
  const block = blocks[at] ?? broken("no block in the job line contains the job");
  block.splice(placeIn(block, job, order), 0, job);
  if (block.length > blockJobsMax) blocks.splice(at + 1, 0, block.splice(blockJobsMax / 2));
}

export function removeJob(line: JobLine, job: Job, order: Order): void {
  const { blocks } = line;
  const at = frontOf(line) === job ? 0 : blockOf(blocks, job, order);
  const block = blocks[at] ?? broken(`job ${job.id} is not in its line`);
  if (block[0] === job) block.shift();
  else if (block.splice(placeIn(block, job, order), 1)[0] !== job)
    broken(`job ${job.id} is out of order in its line`);
  if (block.length === 0) blocks.splice(at, 1);
  line.size--;
}

/** The first block whose last job does not come before this one. */
function blockOf(blocks: readonly Job[][], job: Job, order: Order): number {
  let [low, high] = [0, blocks.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (order(blocks[middle]?.at(-1) ?? job, job)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The index of the job, or the index at which it would be inserted. */
function placeIn(block: readonly Job[], job: Job, order: Order): number {
  let [low, high] = [0, block.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (order(block[middle] ?? job, job)) low = middle + 1;
    else high = middle;
  }
  return low;
}
