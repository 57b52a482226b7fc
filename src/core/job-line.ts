// A sorted list of jobs. It may hold a million, and with tenants or concurrency keys it changes anywhere. So it is kept
// in short blocks, and a change moves only the jobs of one block.
//
// A line is ordered by ticket, and then by age. One that is ordered by age alone gets no tickets. It holds only numbers,
// because most jobs of a long line are packed (A13).

import type { JobNumber } from "../protocol/ids.ts";
import { broken, present } from "./invariants.ts";
import type { Job, JobLine, ScannedJob, State } from "./state.ts";

type Ticketed = Pick<Job, "number" | "ticket">;

/** Whether `a` starts before `b`. Without tenants, all tickets are 0. */
export function byTicket(a: Ticketed, b: Ticketed): boolean {
  return a.ticket === b.ticket ? a.number < b.number : a.ticket < b.ticket;
}

const blockJobsMax = 256;

export function makeLine({ jobs }: Pick<State, "jobs">): JobLine {
  return { jobs, blocks: [], tickets: null, size: 0 };
}

export function copyOfLine({ jobs, blocks, tickets, size }: JobLine): JobLine {
  const copyOf = (all: number[][]) => all.map((block) => block.slice());
  return { jobs, blocks: copyOf(blocks), tickets: tickets && copyOf(tickets), size };
}

/** The number of the first job, or 0. */
export function firstOf({ blocks }: JobLine): JobNumber {
  return blocks[0]?.[0] ?? 0;
}

export function frontOf(line: JobLine): Job | undefined {
  return line.size === 0 ? undefined : line.jobs.get(firstOf(line));
}

/** Like `frontOf`, without unpacking the job. */
export function peekFront(line: JobLine): ScannedJob | undefined {
  return line.size === 0 ? undefined : line.jobs.peek(firstOf(line));
}

/** The line must not change during any of these iterations. */
export function* numbersIn({ blocks }: JobLine): Generator<JobNumber> {
  for (const block of blocks) yield* block;
}

/** The first numbers above `after`, in a line that has no tickets. */
export function numbersAfter(line: JobLine, after: JobNumber, most: number): JobNumber[] {
  const found: JobNumber[] = [];
  for (const block of line.blocks.slice(blockOf(line, after + 1, 0))) {
    for (const number of block) if (number > after && found.push(number) === most) return found;
  }
  return found;
}

export function sortedNumbersIn(lines: readonly JobLine[]): Float64Array {
  const numbers = new Float64Array(lines.reduce((sum, { size }) => sum + size, 0));
  let at = 0;
  for (const block of lines.flatMap(({ blocks }) => blocks)) {
    numbers.set(block, at);
    at += block.length;
  }
  return numbers.sort();
}

/** The new tickets must keep the line's order. */
export function setTickets(line: JobLine, ticketOf: (number: JobNumber) => number): void {
  line.tickets = line.blocks.map((block) => block.map(ticketOf));
}

/** The first jobs, in order. It unpacks each one, so use `scanLine` unless only a few are taken. */
export function* jobsIn({ jobs, blocks }: JobLine, most = Infinity): Generator<Job> {
  let left = most;
  for (const block of blocks) {
    for (const number of block) {
      if (left-- <= 0) return;
      yield present(jobs.get(number), "a job of a line");
    }
  }
}

/** All jobs in order, as they are stored. */
export function* scanLine({ jobs, blocks }: JobLine): Generator<ScannedJob> {
  for (const block of blocks)
    for (const number of block) yield present(jobs.peek(number), "a job of a line");
}

export function* lastToFirst({ jobs, blocks }: JobLine): Generator<ScannedJob> {
  for (let at = blocks.length - 1; at >= 0; at--) {
    for (const number of blocks[at]?.toReversed() ?? [])
      yield present(jobs.peek(number), "a job of a line");
  }
}

export function hasJob(line: JobLine, number: JobNumber, ticket = 0): boolean {
  const at = blockOf(line, number, ticket);
  return line.blocks[at]?.[positionIn(line, at, number, ticket)] === number;
}

export function insertJob(line: JobLine, number: JobNumber, ticket = 0): void {
  if (line.size++ === 0) {
    // An array that grows reserves room for 17 items, and most lines of keys have one job.
    line.blocks = [[number]];
    line.tickets = ticket === 0 ? null : [[ticket]];
    return;
  }
  if (ticket !== 0) line.tickets ??= line.blocks.map((block) => block.map(() => 0));
  const { blocks, tickets } = line;
  let at = blocks.length - 1;
  let position = blocks[at]?.length ?? 0;
  if (!isBefore(line, at, position - 1, number, ticket)) {
    at = blockOf(line, number, ticket);
    position = positionIn(line, at, number, ticket);
  }
  insertAt(blocks, at, position, number);
  if (tickets) insertAt(tickets, at, position, ticket);
}

function insertAt(blocks: number[][], at: number, position: number, value: number): void {
  const block = blocks[at] ?? broken("no block in the job line contains the job");
  if (position === block.length) block.push(value);
  else block.splice(position, 0, value);
  if (block.length <= blockJobsMax) return;
  // A line that grows at its end leaves full blocks. The copies have no spare room.
  const kept = position === blockJobsMax ? position : blockJobsMax / 2;
  blocks.splice(at, 1, block.slice(0, kept), block.slice(kept));
}

export function removeJob(line: JobLine, number: JobNumber, ticket = 0): void {
  const { blocks, tickets } = line;
  const isFirst = firstOf(line) === number;
  const at = isFirst ? 0 : blockOf(line, number, ticket);
  const position = isFirst ? 0 : positionIn(line, at, number, ticket);
  if (blocks[at]?.[position] !== number) broken(`job ${number} is not at its position in its line`);
  removeAt(blocks, at, position);
  if (tickets) removeAt(tickets, at, position);
  line.size--;
}

function removeAt(blocks: number[][], at: number, position: number): void {
  const block = blocks[at] ?? [];
  if (position === 0) block.shift();
  else block.splice(position, 1);
  if (block.length === 0) blocks.splice(at, 1);
}

/** Whether the job at this position comes before the one with this number and ticket. */
function isBefore(line: JobLine, at: number, position: number, number: JobNumber, ticket: number) {
  const own = line.tickets?.[at]?.[position] ?? 0;
  return own === ticket ? (line.blocks[at]?.[position] ?? 0) < number : own < ticket;
}

/** The first block whose last job does not come before this one. */
function blockOf(line: JobLine, number: JobNumber, ticket: number): number {
  let [low, high] = [0, line.blocks.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const last = (line.blocks[middle]?.length ?? 0) - 1;
    if (isBefore(line, middle, last, number, ticket)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The index of the job in a block, or the index at which it would be inserted. */
function positionIn(line: JobLine, at: number, number: JobNumber, ticket: number): number {
  let [low, high] = [0, line.blocks[at]?.length ?? 0];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(line, at, middle, number, ticket)) low = middle + 1;
    else high = middle;
  }
  return low;
}
