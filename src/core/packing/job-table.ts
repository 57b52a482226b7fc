// The jobs of the state, by number. A job is either an object or a packed row of bytes (A13), and this table is the
// only way to reach either. rows.ts defines the rows, and pack.ts decides when a job becomes one.
//
// - `get` returns an object, so most code never meets a row. It stays the job's only object until the next repack,
//   which happens only between batches.
// - A page lists the jobs of a range of numbers in order. Neither a page nor a row's bytes ever change, so a scan
//   may look up other jobs as it goes.
// - Unpacking cuts the row out of its run. No run therefore contains a row of a job that has changed or was deleted.

import type { JobNumber } from "../../protocol/ids.ts";

/** Unpacking one job makes its page due for a repack, which copies the rows of all the others. */
export const jobsPerPage = 128;

interface Numbered {
  readonly number: JobNumber;
}

interface Row<Job> extends Numbered {
  /** Builds a new object each time. */
  toJob(): Job;
}

/** The adjacent rows of one page. `number` is that of the first job. */
export interface Run<Packed> extends Numbered {
  readonly rows: Uint8Array;
  /** Whether the rows are read on demand instead of being held in memory. */
  readonly isExternal: boolean;
  /** What it may contain. A scan skips a run that has nothing for it, without reading the rows. */
  readonly mayHave: PackedChoice;
  jobs(choice?: PackedChoice): Packed[];
  find(number: JobNumber): Packed | undefined;
  /** The runs before and after one of its jobs, as far as they exist. */
  around(number: JobNumber): [before: Run<Packed>[], after: Run<Packed>[]];
}

export type Page<Job, Packed> = readonly (Job | Run<Packed>)[];

export function isRun<Packed>(item: Numbered | Run<Packed>): item is Run<Packed> {
  return "rows" in item;
}

export interface PackedChoice {
  readonly delayed: boolean;
  readonly suspended: boolean;
}

export interface ScanOrder {
  readonly newestFirst?: boolean;
  /** The scan begins after this number. */
  readonly beyond?: JobNumber | undefined;
  /** The packed jobs to include. By default, all are. */
  readonly packed?: PackedChoice;
}

export function isBeyond({ number }: Numbered, { newestFirst, beyond }: ScanOrder): boolean {
  return beyond === undefined || (newestFirst ? number < beyond : number > beyond);
}

/** The types are parameters only because state.ts, which defines them, imports this file. */
export class JobTable<Job extends Numbered, Packed extends Row<Job>> {
  readonly #objects = new Map<JobNumber, Job>();
  /** Jobs are added in the order of their numbers, so the pages are in that order too. */
  readonly #pages = new Map<number, Page<Job, Packed>>();
  readonly #duePages = new Set<number>();
  #packedCount = 0;
  #isReading = false;

  get size(): number {
    return this.#objects.size + this.#packedCount;
  }

  get packedCount(): number {
    return this.#packedCount;
  }

  /** Unpacks the job if it is packed. During `read`, it returns a copy instead. */
  get(number: JobNumber): Job | undefined {
    return this.#objects.get(number) ?? this.#unpack(number);
  }

  /** Returns the job as it is stored. */
  peek(number: JobNumber): Job | Packed | undefined {
    return this.#objects.get(number) ?? this.#runAt(number)?.find(number);
  }

  has(number: JobNumber): boolean {
    return this.peek(number) !== undefined;
  }

  /** Calls a function that changes nothing, and keeps its look-ups from unpacking jobs. */
  read<T, Args extends unknown[]>(look: (...args: Args) => T, ...args: Args): T {
    const wasReading = this.#isReading;
    this.#isReading = true;
    try {
      return look(...args);
    } finally {
      this.#isReading = wasReading;
    }
  }

  /** The job's number must be the highest so far. */
  add(job: Job): void {
    this.#objects.set(job.number, job);
    this.#append(job);
  }

  delete(number: JobNumber): void {
    const job = this.get(number);
    if (!job) return;
    this.#objects.delete(number);
    const key = pageOf(number);
    const page = this.#page(key);
    if (page.length > 1) return void this.#pages.set(key, page.toSpliced(page.indexOf(job), 1));
    this.#pages.delete(key);
    this.#duePages.delete(key);
  }

  // ── scans, oldest first ────────────────────────────────────────────────────────────────

  /** All jobs as they are stored. A packed one decodes only the fields that are read. */
  *scan(order: ScanOrder = {}): Generator<Job | Packed> {
    const { newestFirst, beyond, packed } = order;
    for (const [key, page] of newestFirst ? [...this.#pages].reverse() : this.#pages) {
      if (beyond !== undefined && (newestFirst ? key > pageOf(beyond) : key < pageOf(beyond)))
        continue;
      const jobs: (Job | Packed)[] = [];
      for (const item of page) {
        if (!isRun(item)) jobs.push(item);
        else jobs.push(...item.jobs(packed));
      }
      for (const job of newestFirst ? jobs.reverse() : jobs) if (isBeyond(job, order)) yield job;
    }
  }

  /** The jobs that are not packed. Use it to find jobs with a property that `mayPack` rules out. */
  *unpacked(): Generator<Job> {
    for (const item of this.items()) if (!isRun(item)) yield item;
  }

  /** All jobs, with a copy of each packed one. A million copies take seconds, so a master's loop uses `scan`. */
  *values(): Generator<Job> {
    for (const item of this.items()) {
      if (isRun(item)) for (const job of item.jobs()) yield job.toJob();
      else yield item;
    }
  }

  *keys(): Generator<JobNumber> {
    for (const { number } of this.scan()) yield number;
  }

  *items(): Generator<Job | Run<Packed>> {
    for (const page of this.#pages.values()) for (const item of page) yield item;
  }

  /** Like `items`, with the adjacent runs of each page in one list. */
  *grouped(): Generator<Job | Run<Packed>[]> {
    for (const page of this.#pages.values()) {
      const groups: (Job | Run<Packed>[])[] = [];
      for (const item of page) {
        const last = groups.at(-1);
        if (!isRun(item)) groups.push(item);
        else if (Array.isArray(last)) last.push(item);
        else groups.push([item]);
      }
      yield* groups;
    }
  }

  // ── packing ────────────────────────────────────────────────────────────────────────────

  /** The pages that may have a job to pack or unused bytes, in the order in which they became due. */
  get duePages(): ReadonlySet<number> {
    return this.#duePages;
  }

  markDue(number: JobNumber): void {
    this.#duePages.add(pageOf(number));
  }

  /** Like `add`, for rows from a snapshot. */
  addRun(run: Run<Packed>, count: number): void {
    this.#packedCount += count;
    // Each loaded run has a buffer of its own until the page is repacked.
    if (this.#append(run).length > 1) this.markDue(run.number);
  }

  /** `pack` returns the same jobs in the same order, with rows in place of some of the objects. */
  repack(key: number, pack: (page: Page<Job, Packed>) => Page<Job, Packed>): void {
    const before = this.#page(key);
    const after = pack(before);
    this.#pages.set(key, after);
    this.#duePages.delete(key);
    const kept = new Set(after);
    for (const item of before) {
      if (isRun(item) || kept.has(item)) continue;
      this.#objects.delete(item.number);
      this.#packedCount++;
    }
  }

  #unpack(number: JobNumber): Job | undefined {
    const run = this.#runAt(number);
    const job = run?.find(number)?.toJob();
    if (!run || !job || this.#isReading) return job;
    const key = pageOf(number);
    const page = this.#page(key);
    const [before, after] = run.around(number);
    this.#pages.set(key, page.toSpliced(page.indexOf(run), 1, ...before, job, ...after));
    this.#objects.set(number, job);
    this.#packedCount--;
    this.#duePages.add(key);
    return job;
  }

  #runAt(number: JobNumber): Run<Packed> | undefined {
    if (this.#packedCount === 0) return undefined;
    const item = this.#page(pageOf(number)).findLast((one) => one.number <= number);
    return item && isRun(item) ? item : undefined;
  }

  #append(item: Job | Run<Packed>): Page<Job, Packed> {
    const key = pageOf(item.number);
    const page = this.#page(key).concat([item]);
    this.#pages.set(key, page);
    return page;
  }

  #page(key: number): Page<Job, Packed> {
    return this.#pages.get(key) ?? [];
  }
}

function pageOf(number: JobNumber): number {
  return Math.floor(number / jobsPerPage);
}
