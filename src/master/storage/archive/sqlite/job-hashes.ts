// The index that finds jobs by id, by the value of a label, or by a trait. An entry is one integer:
//
//     span (20 bits)   hash (27 bits)   the job's offset in its span (16 bits)
//
// An ordinary B-tree index on random values has no write locality: once it is large, each insert rewrites a different
// page. This index is therefore partitioned into spans of 65,536 consecutive job numbers, with the span in the key's
// high bits. Inserts touch only the newest pages and pruning only the oldest, however large the archive grows. The
// cost is that a lookup needs one range scan per span.
//
// - An entry is only a hint. Hashes collide, and entries outlive their jobs, so a reader must check the row.
// - The entries of deleted jobs are swept out of a span when they far outnumber the others.
// - The hash functions are part of the on-disk format. Changing one would invalidate existing indexes.

import type { Labels } from "../../../../protocol/model.ts";
import { ownTraits, retryOfIn } from "../job-traits.ts";
import { begin, type ArchiveConnection } from "./connection.ts";
import type { Row } from "./job-row.ts";

export const spanJobs = 65_536;

export interface Span {
  readonly span: number;
  jobs: number;
  /** The number of deleted jobs that still have entries. */
  stale: number;
  /** No job of the span has a time outside these bounds, so a filter on time can skip the span. */
  readonly times: Record<"created" | "ended", [first: number, last: number]>;
  /** Counts by state for recent filters (job-lists.ts). They are cleared when a job of the span changes. */
  readonly counts: Map<string, readonly number[]>;
}

const hashCount = 2 ** 27;

/** Ids are random, so their first bits serve as the hash, and the ids with one prefix are a range. */
export function hashOfId(id: string): number {
  return Number.parseInt(id.slice(0, 7), 16) >>> 2;
}

/** FNV-1a, mapped to the upper half of the hash space. A label's name is not hashed, so a value alone can be found. */
export function hashOfValue(value: string): number {
  let hash = 0x81_1c_9d_c5;
  for (let i = 0; i < value.length; i++)
    hash = Math.imul(hash ^ value.charCodeAt(i), 0x01_00_01_93);
  return hashCount / 2 + ((hash ^ (hash >>> 26)) & (hashCount / 2 - 1));
}

/** The prefix avoids a collision with a label of the same value, which thousands of jobs may have. */
export function hashOfCallerId(id: string): number {
  return hashOfValue(`\n${id}`);
}

/** An SQL condition that matches a span's entries with hashes from `first` to `last`, inclusive. */
export function inHashes(span: string, first: string, last = first): string {
  return `key BETWEEN (${span} << 43) | (${first} << 16) AND (${span} << 43) | (${last} << 16) | 65535`;
}

/** SQL for the job's number in an entry. */
export const numberOfKey = "(((key >> 43) << 16) | (key & 65535))";

/** A slice of a sweep covers this many hashes, which are a few thousand entries. */
const sweptAtOnce = hashCount / 64;

export class JobHashes {
  readonly #connection: ArchiveConnection;
  readonly #statements: ReturnType<typeof prepareAll>;
  readonly #spans = new Map<number, Span>();
  /** The spans that have changed since the last flush, with their new entries. */
  readonly #changed = new Map<Span, number[]>();
  /** The ids that the jobs added since the last flush link to. */
  #newLinks = new Set<string>();
  #sweep: { readonly span: Span; readonly stale: number; from: number } | undefined;

  constructor(connection: ArchiveConnection) {
    this.#connection = connection;
    this.#statements = prepareAll(connection);
  }

  /** Oldest first. */
  spans(): Span[] {
    return [...this.#spans.values()].sort((a, b) => a.span - b.span);
  }

  add({ number, id, labels, own, created }: Row): void {
    const span = this.#spanOf(number);
    const entries = this.#touch(span);
    const index = number % spanJobs;
    entries.push(hashOfId(id) * spanJobs + index);
    // The feed wrote this JSON.
    for (const value of Object.values(JSON.parse(labels) as Labels)) {
      entries.push(hashOfValue(value) * spanJobs + index);
    }
    const { callerId, parent, undoOf, unique, tenant, schedule } = ownTraits(own);
    const retryOf = retryOfIn(own);
    for (const value of [parent, undoOf, unique, tenant, schedule, retryOf]) {
      if (value !== undefined) entries.push(hashOfValue(value) * spanJobs + index);
    }
    for (const link of [parent, undoOf, retryOf]) if (link !== undefined) this.#newLinks.add(link);
    if (callerId !== undefined) entries.push(hashOfCallerId(callerId) * spanJobs + index);
    span.jobs++;
    widen(span.times.created, created);
  }

  /** Call this whenever a job's state has changed. */
  changed({ number, ended }: Row): void {
    const span = this.#spanOf(number);
    this.#touch(span);
    if (ended !== null) widen(span.times.ended, ended);
  }

  remove(number: number): void {
    const span = this.#spanOf(number);
    this.#touch(span);
    span.jobs--;
    span.stale++;
  }

  /** The newest job below this number that may have the value, or 0. Sees only flushed rows. */
  previous(value: string, below: number): number {
    const found = this.#statements.previous.get({ $hash: hashOfValue(value), $below: below });
    return (found as Pick<Row, "number"> | undefined)?.number ?? 0;
  }

  /** Whether a job may have a child, an undo or a retry. It needs no flush, for which a bulk retry would have to wait. */
  mayBeLinked(job: number, id: string): boolean {
    return this.#newLinks.has(id) || this.#statements.later.get(hashOfValue(id), job) !== undefined;
  }

  flush(): void {
    const { insert, setSpan } = this.#statements;
    for (const [{ span, jobs, stale, times, counts }, entries] of this.#changed) {
      // A bulk insert is much cheaper than one statement per entry, and sorted keys fill the pages sequentially.
      if (entries.length > 0) insert.run(span, `[${Float64Array.from(entries).sort().join()}]`);
      setSpan.run(span, jobs, stale, JSON.stringify(times));
      counts.clear();
    }
    this.#changed.clear();
    if (this.#newLinks.size > 0) this.#newLinks = new Set();
  }

  /** Discards the uncommitted changes, and reloads the spans from the database. */
  drop(): void {
    this.#spans.clear();
    this.#changed.clear();
    this.#newLinks = new Set();
    this.#sweep = undefined;
    type Stored = Pick<Span, "span" | "jobs" | "stale"> & { readonly times: string };
    for (const { span, jobs, stale, times: json } of this.#statements.spans.all() as Stored[]) {
      const times = JSON.parse(json) as Span["times"];
      this.#spans.set(span, { span, jobs, stale, times, counts: new Map() });
    }
  }

  /** Deletes some entries of deleted jobs. Returns false when no span is worth sweeping. */
  sweepSlice(): boolean {
    if (!this.#sweep) {
      const span = this.spans().find(({ jobs, stale }) => stale > 3 * jobs);
      if (!span) return false;
      this.#sweep = { span, stale: span.stale, from: 0 };
    }
    const { span, stale, from } = this.#sweep;
    const { removeAll, removeStale, removeSpan } = this.#statements;
    begin(this.#connection);
    const slice = { $span: span.span, $first: from, $last: from + sweptAtOnce - 1 };
    (span.jobs === 0 ? removeAll : removeStale).run(slice);
    this.#sweep.from += sweptAtOnce;
    if (this.#sweep.from < hashCount) return true;
    this.#sweep = undefined;
    span.stale -= stale;
    this.#touch(span);
    if (span.jobs + span.stale > 0) return true;
    removeSpan.run(span.span);
    this.#spans.delete(span.span);
    this.#changed.delete(span);
    return true;
  }

  #spanOf(job: number): Span {
    const span = Math.floor(job / spanJobs);
    const known = this.#spans.get(span);
    if (known) return known;
    const none = Number.MAX_SAFE_INTEGER;
    const times: Span["times"] = { created: [none, 0], ended: [none, 0] };
    const made = { span, jobs: 0, stale: 0, times, counts: new Map() };
    this.#spans.set(span, made);
    return made;
  }

  #touch(span: Span): number[] {
    let entries = this.#changed.get(span);
    if (!entries) this.#changed.set(span, (entries = []));
    return entries;
  }
}

function widen(bounds: [number, number], time: number): void {
  if (time < bounds[0]) bounds[0] = time;
  if (time > bounds[1]) bounds[1] = time;
}

function prepareAll({ db }: ArchiveConnection) {
  const remove = `DELETE FROM hashes WHERE ${inHashes("$span", "$first", "$last")}`;
  return {
    insert: db.prepare("INSERT OR IGNORE INTO hashes SELECT (? << 43) | value FROM json_each(?)"),
    spans: db.prepare("SELECT * FROM spans"),
    previous: db.prepare(
      "SELECT number FROM spans CROSS JOIN hashes ON key BETWEEN (span << 43) | ($hash << 16) " +
        "AND (span << 43) | ($hash << 16) | min(65535, $below - 1 - (span << 16)) " +
        `CROSS JOIN job_rows ON number = ${numberOfKey} ` +
        "WHERE span <= ($below - 1) >> 16 ORDER BY span DESC, key DESC LIMIT 1",
    ),
    later: db.prepare(
      `SELECT 1 FROM spans CROSS JOIN hashes ON ${inHashes("span", "?1")} ` +
        `CROSS JOIN job_rows ON number = ${numberOfKey} WHERE span >= ?2 >> 16 AND number > ?2`,
    ),
    setSpan: db.prepare("REPLACE INTO spans VALUES (?, ?, ?, ?)"),
    removeSpan: db.prepare("DELETE FROM spans WHERE span = ?"),
    removeAll: db.prepare(remove),
    removeStale: db.prepare(
      `${remove} AND NOT EXISTS (SELECT 1 FROM job_rows WHERE number = ${numberOfKey})`,
    ),
  };
}
