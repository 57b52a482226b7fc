// The jobs of the state, by number. A job is either an object or a packed row of bytes (A13), and this table is the
// only way to reach either. row-page.ts stores the rows, and pack.ts decides when a job becomes one.
//
// - `get` returns an object, so most code never meets a row. It stays the job's only object until the job is packed,
//   which happens only between batches. Whatever outlasts a batch must therefore refer to a waiting job by its number.
// - `peek` and `scan` unpack nothing. Use them to visit many jobs, because a backlog does not fit in memory as objects.
// - A row is valid only until its job is unpacked.

import type { JobNumber } from "../../protocol/ids.ts";
import type { JobPhase } from "../../protocol/model.ts";

/** Packing one job rewrites the rows of all the others in its page. */
export const jobsPerPage = 128;

interface Numbered {
  readonly number: JobNumber;
}

interface Row<Job> extends Numbered {
  /** Builds a new object each time. */
  toJob(): Job;
  toCopy(): Job;
}

/** The packed jobs of one page. */
export interface PageRows<Job, Packed> {
  readonly size: number;
  has(number: JobNumber): boolean;
  find(number: JobNumber): Packed | undefined;
  /** In the order of their numbers. */
  jobs(phases?: readonly JobPhase[]): Packed[];
  mayHave(hints: RowHints): boolean;
  /** Removes the job's row, and returns the job as an object. */
  unpack(number: JobNumber): Job;
  /** Packs those objects of the same page that are `wanted` and allow it. */
  repack(wanted: (job: Job) => boolean): void;
  /** Replaces these rows with ones that have their first tickets. A job for which `ticketOf` returns 0 stays as it is. */
  giveTickets(ticketOf: (number: JobNumber) => number): void;
}

interface Page<Job, Packed> {
  objects: number;
  rows: PageRows<Job, Packed> | undefined;
}

/** Filters a scan by page. The scan skips the rows of pages without a match, and returns all rows of the other pages. */
export interface RowHints {
  /** Jobs for which `hasStarted` is true. */
  readonly started?: boolean;
  /** The union of `bitOfKind`. */
  readonly kinds?: number;
}

export function bitOfKind({ number }: { readonly number: number }): number {
  return 1 << (number % 30);
}

export interface ScanOrder extends RowHints {
  readonly newestFirst?: boolean;
  /** The scan begins after this number. */
  readonly beyond?: JobNumber | undefined;
  /** The phases of the packed jobs to include. By default, all are. A page without any such job is not read. */
  readonly packed?: readonly JobPhase[];
}

export function isBeyond({ number }: Numbered, { newestFirst, beyond }: ScanOrder): boolean {
  return beyond === undefined || (newestFirst ? number < beyond : number > beyond);
}

export function pageOf(number: JobNumber): number {
  return Math.floor(number / jobsPerPage);
}

/** The types are parameters only because state.ts, which defines them, imports this file. */
export class JobTable<Job extends Numbered, Packed extends Row<Job>> {
  readonly #objects = new Map<JobNumber, Job>();
  /** Pages are added in the order of their numbers. */
  readonly #pages = new Map<number, Page<Job, Packed>>();
  readonly #duePages = new Set<number>();
  #packedCount = 0;
  #packedPages = 0;
  #isReading = false;
  /** The copies of packed jobs during a `read`. Each job has only one, because callers compare jobs by identity. */
  readonly #copies = new Map<JobNumber, Job>();

  get size(): number {
    return this.#objects.size + this.#packedCount;
  }

  get packedCount(): number {
    return this.#packedCount;
  }

  get packedPages(): number {
    return this.#packedPages;
  }

  /** Unpacks the job if it is packed. During `read`, it returns a copy instead. */
  get(number: JobNumber): Job | undefined {
    return this.#objects.get(number) ?? this.#unpack(number);
  }

  /** Returns the job as it is stored. */
  peek(number: JobNumber): Job | Packed | undefined {
    return this.#objects.get(number) ?? this.#rowsOf(number)?.find(number);
  }

  /** Returns undefined for a packed job too. Use it to look for a property that `mayPack` rules out. */
  ifUnpacked(number: JobNumber): Job | undefined {
    return this.#objects.get(number);
  }

  has(number: JobNumber): boolean {
    return this.#objects.has(number) || this.isPacked(number);
  }

  isPacked(number: JobNumber): boolean {
    return this.#rowsOf(number)?.has(number) ?? false;
  }

  /** Calls a function that changes nothing, and keeps its look-ups from unpacking jobs. */
  read<T, Args extends unknown[]>(select: (...args: Args) => T, ...args: Args): T {
    const wasReading = this.#isReading;
    this.#isReading = true;
    try {
      return select(...args);
    } finally {
      this.#isReading = wasReading;
      if (!wasReading && this.#copies.size > 0) this.#copies.clear();
    }
  }

  /**
   * Changes any number of jobs, given in ascending order, in bounded memory. A job that was packed is packed again as
   * soon as its page is done. That is safe within a batch, because nobody else has seen its object.
   */
  update(numbers: Iterable<JobNumber>, change: (job: Job) => void): void {
    const unpacked = new Set<JobNumber>();
    let [key, rows]: [number, PageRows<Job, Packed> | undefined] = [-1, undefined];
    const repack = () => {
      if (unpacked.size > 0) rows?.repack(({ number }) => unpacked.has(number));
      unpacked.clear();
    };
    for (const number of numbers) {
      if (pageOf(number) !== key) {
        repack();
        [key, rows] = [pageOf(number), this.#rowsOf(number)];
      }
      if (rows?.has(number)) unpacked.add(number);
      const job = this.get(number);
      if (job) change(job);
    }
    repack();
  }

  /** Gives the packed ones among these jobs, which are in ascending order, their first tickets without unpacking them. */
  giveTickets(numbers: Iterable<JobNumber>, ticketOf: (number: JobNumber) => number): void {
    let key = -1;
    for (const number of numbers) {
      if (pageOf(number) === key || !this.isPacked(number)) continue;
      key = pageOf(number);
      this.rowsIn(key)?.giveTickets(ticketOf);
    }
  }

  /** No later page may have a job yet. */
  add(job: Job): void {
    this.#objects.set(job.number, job);
    this.#pageAt(pageOf(job.number)).objects++;
  }

  delete(number: JobNumber): void {
    if (!this.get(number)) return;
    this.#objects.delete(number);
    const key = pageOf(number);
    const page = this.#pageAt(key);
    if (--page.objects > 0 || page.rows) return;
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
      const { rows } = page;
      const jobs: (Job | Packed)[] = rows?.mayHave(order) ? rows.jobs(packed) : [];
      if (page.objects > 0) {
        const isMixed = jobs.length > 0;
        jobs.push(...this.objectsIn(key));
        if (isMixed) jobs.sort((a, b) => a.number - b.number);
      }
      for (const job of newestFirst ? jobs.reverse() : jobs) {
        // The caller may have unpacked, packed or deleted it meanwhile.
        const now = rows === page.rows && rows?.has(job.number) ? job : this.peek(job.number);
        if (now && isBeyond(now, order)) yield now;
      }
    }
  }

  /** The jobs that are not packed. Use it to find jobs with a property that `mayPack` rules out. */
  *unpacked(): Generator<Job> {
    for (const key of this.#pages.keys()) yield* this.objectsIn(key);
  }

  /** All jobs, with a copy of each packed one. That reads all inputs from disk, so a master's loop uses `scan`. */
  *values(): Generator<Job> {
    for (const job of this.scan()) yield "toJob" in job ? job.toJob() : job;
  }

  *keys(): Generator<JobNumber> {
    for (const { number } of this.scan()) yield number;
  }

  // ── packing ────────────────────────────────────────────────────────────────────────────

  /** The pages that may have a job to pack, in the order in which they became due. */
  get duePages(): Set<number> {
    return this.#duePages;
  }

  markDue(number: JobNumber): void {
    if (this.#objects.has(number)) this.#duePages.add(pageOf(number));
  }

  /** Marks the next pages that have objects. Returns the last of them, or -1 if no page is left. */
  markDueAfter(after: number, pages: number): number {
    let left = pages;
    for (const [key, { objects }] of this.#pages) {
      if (key <= after || objects === 0) continue;
      this.#duePages.add(key);
      if (--left === 0) return key;
    }
    return -1;
  }

  objectsIn(key: number): Job[] {
    const count = this.#pages.get(key)?.objects ?? 0;
    const jobs: Job[] = [];
    for (let number = key * jobsPerPage; jobs.length < count; number++) {
      const job = this.#objects.get(number);
      if (job) jobs.push(job);
    }
    return jobs;
  }

  rowsIn(key: number): PageRows<Job, Packed> | undefined {
    return this.#pages.get(key)?.rows;
  }

  /** `rows` has all of the page's packed jobs, and takes the place of the objects in `replaced`. */
  setRows(key: number, rows: PageRows<Job, Packed>, replaced: readonly Job[] = []): void {
    const page = this.#pageAt(key);
    this.#packedCount += rows.size - (page.rows?.size ?? 0);
    if (!page.rows) this.#packedPages++;
    page.rows = rows;
    page.objects -= replaced.length;
    for (const { number } of replaced) this.#objects.delete(number);
  }

  #unpack(number: JobNumber): Job | undefined {
    const rows = this.#rowsOf(number);
    if (!rows?.has(number)) return undefined;
    if (this.#isReading) return this.#copyOf(rows, number);
    const job = rows.unpack(number);
    this.add(job);
    this.markDue(number);
    this.#packedCount--;
    if (rows.size > 0) return job;
    this.#pageAt(pageOf(number)).rows = undefined;
    this.#packedPages--;
    return job;
  }

  #copyOf(rows: PageRows<Job, Packed>, number: JobNumber): Job | undefined {
    const copy = this.#copies.get(number) ?? rows.find(number)?.toCopy();
    if (copy) this.#copies.set(number, copy);
    return copy;
  }

  #rowsOf(number: JobNumber): PageRows<Job, Packed> | undefined {
    return this.#packedCount === 0 ? undefined : this.rowsIn(pageOf(number));
  }

  #pageAt(key: number): Page<Job, Packed> {
    let page = this.#pages.get(key);
    if (!page) this.#pages.set(key, (page = { objects: 0, rows: undefined }));
    return page;
  }
}
