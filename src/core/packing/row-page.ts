// Keeps the rows of one page in the spill, and moves jobs between those rows and objects. Only the page's address and
// one bit for each job stay in memory.
//
// The stored bytes never change. Unpacking a job clears its bit, and packing rewrites the page without such rows.

import type { JobNumber } from "../../protocol/ids.ts";
import { jobPhases, type JobPhase } from "../../protocol/model.ts";
import { ByteReader, ByteWriter } from "../../protocol/varint.ts";
import { isDormant } from "../columns.ts";
import { addTicketToSums, settleHash } from "../digest.ts";
import { countJob } from "../footprint.ts";
import { present } from "../invariants.ts";
import { noteUnderway } from "../jobs/underway.ts";
import type { Job, PackedJob, State } from "../state.ts";
import { bitOfKind, jobsPerPage, pageOf, type PageRows, type RowHints } from "./job-table.ts";
import { mayPack } from "./packable.ts";
import { Row, rowsIn, skipRow } from "./rows.ts";
import { countStarted, hasStarted } from "./started.ts";
import { bytesOfWaiting, writeRow } from "./write-row.ts";

/** The jobs that were unpacked last stay objects, up to this much memory. */
const recentBytesMax = 2 * 1024 * 1024;
const bitsPerWord = 32;

/**
 * The offsets of the rows in the page that was last searched from its start, up to the row that was found. A bulk
 * change takes the newest job first, and would otherwise search the page again for each.
 */
const searched = { page: 0, upTo: 0, offsets: new Uint32Array(jobsPerPage) };
let pagesCreated = 0;

export class RowPage implements PageRows<Job, PackedJob> {
  size = 0;
  readonly #serial = ++pagesCreated;
  readonly #state: State;
  readonly #key: number;
  readonly #address: number;
  readonly #length: number;
  readonly #bits = Array.from({ length: jobsPerPage / bitsPerWord }, () => 0);
  /** One bit for each phase that it may have. */
  #phases = 0;
  #kinds = 0;
  #hasStarted = false;
  /** The position and the offset of the row that was found last. Most look-ups go through a page in order. */
  #lastIndex = 0;
  #lastOffset = 0;

  constructor(state: State, key: number, rows: Uint8Array) {
    this.#state = state;
    this.#key = key;
    this.#address = state.packing.spill.put(rows, key);
    this.#length = rows.length;
    for (const row of rowsIn(state, rows)) {
      this.#flip(row.number);
      this.#phases |= bitOf(row.phase);
      this.#kinds |= bitOfKind(row.kind);
      this.#hasStarted ||= hasStarted(row);
      this.size++;
    }
  }

  has(number: JobNumber): boolean {
    const index = number % jobsPerPage;
    return ((this.#bits[Math.floor(index / bitsPerWord)] ?? 0) & (1 << index)) !== 0;
  }

  mayHave({ started, kinds = -1 }: RowHints): boolean {
    return (this.#kinds & kinds) !== 0 && (!started || this.#hasStarted);
  }

  find(number: JobNumber): Row | undefined {
    if (!this.has(number)) return undefined;
    const [rows, index] = [this.#read(), number % jobsPerPage];
    const reader = new ByteReader(
      rows,
      index < this.#lastIndex ? this.#offsetOf(rows, number) : this.#lastOffset,
    );
    let start = reader.offset;
    while (skipRow(reader) < number) start = reader.offset;
    [this.#lastIndex, this.#lastOffset, reader.offset] = [index, start, start];
    return new Row(this.#state, rows, reader);
  }

  #offsetOf(rows: Uint8Array, number: JobNumber): number {
    const { offsets } = searched;
    if (searched.page !== this.#serial || searched.upTo < number) {
      const reader = new ByteReader(rows, 0);
      searched.page = 0;
      for (let found = 0; found < number;) {
        const start = reader.offset;
        found = skipRow(reader);
        offsets[found % jobsPerPage] = start;
      }
      [searched.page, searched.upTo] = [this.#serial, number];
    }
    return offsets[number % jobsPerPage] ?? 0;
  }

  jobs(phases: readonly JobPhase[] = jobPhases): Row[] {
    if (this.size === 0 || !phases.some((one) => (this.#phases & bitOf(one)) !== 0)) return [];
    const rows = rowsIn(this.#state, this.#read());
    return rows.filter(({ number, phase }) => this.has(number) && phases.includes(phase));
  }

  unpack(number: JobNumber): Job {
    const state = this.#state;
    const row = present(this.find(number), "the row of a packed job");
    const job = row.toJob();
    row.freeBody();
    this.#flip(number);
    if (--this.size === 0) this.free();
    state.packing.bytes -= row.bytes;
    if (row.phase === "suspended") state.packing.suspended--;
    countStarted(state, row, -1);
    countJob(state, job, 1);
    noteUnderway(state, job);
    noteRecent(state, number, row.bytes);
    return job;
  }

  repack(wanted: (job: Job) => boolean): void {
    packPage(this.#state, this.#key, wanted);
  }

  giveTickets(ticketOf: (number: JobNumber) => number): void {
    const state = this.#state;
    writer.length = 0;
    for (const row of this.jobs()) {
      const ticket = ticketOf(row.number);
      if (ticket === 0) row.copyTo(writer);
      else {
        row.copyWithTicket(writer, ticket);
        addTicketToSums(state, row, ticket);
      }
    }
    this.free();
    state.jobs.setRows(this.#key, new RowPage(state, this.#key, writer.view()));
  }

  /** The bodies of its rows stay. */
  free(): void {
    this.#state.packing.spill.free(this.#address, this.#length);
  }

  #read(): Uint8Array {
    return this.#state.packing.spill.get(this.#address, this.#length, this.#key);
  }

  #flip(number: JobNumber): void {
    const index = number % jobsPerPage;
    const word = Math.floor(index / bitsPerWord);
    this.#bits[word] = (this.#bits[word] ?? 0) ^ (1 << index);
  }
}

function bitOf(phase: JobPhase): number {
  return 1 << jobPhases.indexOf(phase);
}

function noteRecent({ packing, jobs }: State, number: JobNumber, bytes: number): void {
  const { recent, spill } = packing;
  packing.unpackedBytes += bytes;
  packing.recentBytes += bytes - (recent.get(number) ?? 0);
  recent.set(number, bytes);
  const bytesMax = Math.min(recentBytesMax, spill.objectBytesMax / 2);
  if (packing.recentBytes <= bytesMax) return;
  // Dropping many at once spares the map's iterator a walk over its deleted entries each time.
  for (const [oldest, size] of recent) {
    if (packing.recentBytes <= bytesMax / 2) return;
    recent.delete(oldest);
    packing.recentBytes -= size;
    jobs.markDue(oldest);
  }
}

const writer = new ByteWriter();

/** Packs the objects of a page that are `wanted` and allow it. */
export function packPage(state: State, key: number, wanted: (job: Job) => boolean): void {
  const jobs = state.jobs.objectsIn(key).filter((job) => wanted(job) && mayPack(state, job));
  if (jobs.length === 0) return;
  const before = state.jobs.rowsIn(key) as RowPage | undefined; // no other class stores rows
  const packed: Job[] = [];
  writer.length = 0;
  for (const job of [...(before?.jobs() ?? []), ...jobs].sort((a, b) => a.number - b.number)) {
    if (job instanceof Row) job.copyTo(writer);
    else if (packJob(state, job)) packed.push(job);
  }
  if (packed.length === 0) return;
  before?.free();
  state.jobs.setRows(key, new RowPage(state, key, writer.done()), packed);
}

function packJob(state: State, job: Job): boolean {
  settleHash(state, job);
  if (!writeRow(writer, job, state.packing.spill)) return false;
  state.packing.bytes += bytesOfWaiting(job);
  if (isDormant(job)) state.packing.suspended++;
  countStarted(state, job, 1);
  countJob(state, job, -1);
  state.underway.delete(job);
  return true;
}

/** Collects the rows of a snapshot, one page at a time. */
export class PageLoader {
  readonly #state: State;
  readonly #rows = new ByteWriter();
  #key = 0;

  constructor(state: State) {
    this.#state = state;
  }

  /** `keep` returns an address for a range of `rows`, which the caller may overwrite afterward. */
  add(rows: readonly Row[], keep?: (start: number, length: number) => number): void {
    for (const row of rows) {
      this.#key = pageOf(row.number);
      const bytes = row.bytes || bytesOfWaiting(row.toJob());
      row.spillTo(this.#rows, bytes, keep);
      this.#state.packing.bytes += bytes;
      if (row.phase === "suspended") this.#state.packing.suspended++;
      countStarted(this.#state, row, 1);
    }
  }

  /** Adds the collected rows to the table, and returns them. */
  finish(): Row[] {
    if (this.#rows.length === 0) return [];
    const rows = this.#rows.done();
    this.#rows.length = 0;
    this.#state.jobs.setRows(this.#key, new RowPage(this.#state, this.#key, rows));
    return rowsIn(this.#state, rows);
  }
}
