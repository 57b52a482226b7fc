// Pages of jobs with exact totals. Only flushed rows are visible here.
//
// A filter on state, queue, task, submitter and `child` is answered by the groups: their counts are the total, and
// a page is one short scan for each group and state. Any other filter is counted span by span, and yields to
// other work in between. Old spans rarely change, so their counts are remembered, and a list that is asked for
// again costs only the newest span.

import type { StatementSync } from "node:sqlite";
import { dropOldest } from "../../../../lib/drop-oldest.ts";
import { fieldIs, type Term } from "../../../../protocol/filter.ts";
import type { JobsQuery } from "../archive.ts";
import type { FailedJob, JobCounts } from "../summary-reads.ts";
import type { TenantJobs, TenantJobsQuery } from "../tenant-jobs.ts";
import type { ArchiveConnection } from "./connection.ts";
import { isCancelledLate, JobFilter } from "./job-filter.ts";
import {
  hashOfValue,
  inHashes,
  numberOfKey,
  spanJobs,
  type JobHashes,
  type Span,
} from "./job-hashes.ts";
import { storedStates } from "./job-row.ts";

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly total: number;
}

type Read<Item> = (numbers: readonly number[]) => readonly Item[];

/** By stored state. */
type Counts = readonly number[];

const sliceMs = 5;
/** The number of filters whose counts a span remembers. */
const rememberedMax = 32;
/** Preparing a count or a short page takes longer than running it. Filters of one shape share a statement. */
const preparedMax = 32;
const sums = "total(n0), total(n1), total(n2), total(n3)";
const byState = storedStates.map((_, state) => `total(state = ${state})`).join(", ");

export class JobLists {
  readonly #connection: ArchiveConnection;
  readonly #hashes: JobHashes;
  readonly #pause: () => Promise<void>;
  readonly #prepared = new Map<string, StatementSync>();

  /** `pause` yields to other work. It rejects if the archive can no longer be read. */
  constructor(connection: ArchiveConnection, hashes: JobHashes, pause: () => Promise<void>) {
    this.#connection = connection;
    this.#hashes = hashes;
    this.#pause = pause;
  }

  /**
   * `read` receives jobs as soon as they are found. After a pause they might have been pruned, and callers treat a short
   * page as the last page.
   */
  async page<Item>(query: JobsQuery, read: Read<Item>): Promise<Page<Item>> {
    const { limit, order, terms } = query;
    const { filter, totalOf, select, isPassed } = this.#search(query);
    if (filter.inSpan === undefined) {
      const total = totalOf(this.#ofGroups(filter));
      return { items: total > 0 ? read(select({ $limit: limit })) : [], total };
    }
    let items: Item[] = [];
    let total = 0;
    await this.#eachSpan(terms, order === "newest", (span) => {
      const matches = totalOf(this.#countsIn(span, terms, filter));
      total += matches;
      if (matches === 0 || isPassed(span) || items.length >= limit) return;
      items = [...items, ...read(select({ $span: span.span, $limit: limit - items.length }))];
    });
    return { items, total };
  }

  /** Like `page`, without the total. Each part of a bulk operation would invalidate the cached counts. */
  async items<Item>(query: JobsQuery, read: Read<Item>): Promise<readonly Item[]> {
    const { limit, order, terms, beyond } = query;
    const { filter, totalOf, select, isPassed } = this.#search(query);
    if (filter.inSpan === undefined) return read(select({ $limit: limit }));
    let items: Item[] = [];
    await this.#eachSpan(terms, order === "newest", (span) => {
      if (isPassed(span) || items.length >= limit) return;
      // A search that is repeated must not scan the quiet spans again.
      const isBegun = beyond && Math.floor(beyond / spanJobs) === span.span;
      if (!isBegun && totalOf(this.#countsIn(span, terms, filter)) === 0) return;
      items = [...items, ...read(select({ $span: span.span, $limit: limit - items.length }))];
    });
    return items;
  }

  #search({ order, beyond, states, terms }: JobsQuery) {
    const filter = new JobFilter(terms);
    const wanted = [...new Set(states ?? storedStates)].map((state) => storedStates.indexOf(state));
    const isNewest = order === "newest";
    const from = beyond ?? (isNewest ? Number.MAX_SAFE_INTEGER : -1);
    const ofGroups = `job_rows INDEXED BY job_rows_listed WHERE job_group IN (SELECT id FROM job_groups WHERE ${filter.groups})`;
    const numbers = this.#query<[number]>(
      `SELECT number FROM ${filter.inSpan ?? ofGroups} AND state IN (${wanted.join()}) ` +
        `AND number ${isNewest ? "<" : ">"} $from ORDER BY number ${isNewest ? "DESC" : "ASC"} LIMIT $limit`,
      filter,
    );
    return {
      filter,
      totalOf: (counts: Counts) => wanted.reduce((sum, state) => sum + (counts[state] ?? 0), 0),
      select: (more: JobFilter["parameters"]) => numbers({ $from: from, ...more }).flat(),
      isPassed: ({ span }: Span) =>
        isNewest ? span * spanJobs >= from : (span + 1) * spanJobs <= from,
    };
  }

  /** A page has jobs of only one span. */
  async ofTenant({ tenant, app, window, beyond, limit }: TenantJobsQuery): Promise<TenantJobs> {
    const terms = [fieldIs("tenant", tenant), ...(app === undefined ? [] : [fieldIs("app", app)])];
    const filter = new JobFilter(terms);
    const entries =
      `SELECT ${numberOfKey} AS job FROM hashes WHERE ${inHashes("$span", "$hash")} ` +
      "AND key >= ($span << 43) | ($hash << 16) | $offset ORDER BY key LIMIT $limit";
    const select = this.#query<[number, number | null, number | null]>(
      `SELECT job, created, ended_index FROM (${entries}) LEFT JOIN job_rows ON number = job ` +
        `AND (state = 0 OR ended >= $wall OR ended_index > $index) AND ${filter.onRow?.sql} ORDER BY job`,
      filter.onRow,
    );
    const given = { $hash: hashOfValue(tenant), $wall: window.wall, $index: window.index };
    const spans = this.#hashes.spans();
    for (const span of spans) {
      const offset = Math.max(0, beyond + 1 - span.span * spanJobs);
      if (offset >= spanJobs) continue;
      // Most of a tenant's history is in spans that have long been quiet, and whose counts are remembered.
      const isQuiet = span.times.ended[1] < window.wall && span !== spans.at(-1);
      if (isQuiet && offset <= 1 && !this.#countsIn(span, terms, filter)[0]) {
        await this.#pause();
        continue;
      }
      const rows = select({ ...given, $span: span.span, $offset: offset, $limit: limit });
      if (rows.length === 0) continue;
      const jobs = rows.flatMap(([number, created, endedIndex]) =>
        created === null ? [] : [{ number, created, endedIndex }],
      );
      return { jobs, next: rows.at(-1)?.[0] };
    }
    return { jobs: [], next: undefined };
  }

  async counts(terms: readonly Term[]): Promise<JobCounts> {
    const filter = new JobFilter(terms);
    if (filter.inSpan === undefined) return named(this.#ofGroups(filter));
    let all = [0, 0, 0, 0];
    await this.#eachSpan(terms, true, (span) => {
      const counts = this.#countsIn(span, terms, filter);
      all = all.map((sum, state) => sum + (counts[state] ?? 0));
    });
    return named(all);
  }

  countsByQueue(): Map<string, JobCounts> {
    const sql = `SELECT text ->> 0, ${sums} FROM job_groups GROUP BY 1`;
    const rows = this.#query<[string, ...number[]]>(sql)();
    return new Map(rows.map(([queue, ...counts]) => [queue, named(counts)]));
  }

  /** The errors of these failed jobs, newest first. */
  errors(numbers: readonly number[]): FailedJob[] {
    const rows = this.#query<[number, string, number, string | null, number]>(
      `SELECT number, id, ended, error, ${isCancelledLate} FROM job_rows ` +
        "WHERE number IN (SELECT value FROM json_each($numbers)) ORDER BY number DESC",
    )({ $numbers: JSON.stringify(numbers) });
    return rows.map(([number, id, ended, error, cancelled]) => {
      return { number, id, ended, error, isCancelled: cancelled === 1 };
    });
  }

  #ofGroups(filter: JobFilter): Counts {
    const sql = `SELECT ${sums} FROM job_groups WHERE ${filter.groups}`;
    return this.#query<number[]>(sql, filter)()[0] ?? [];
  }

  /** Visits each span that can have matches. */
  async #eachSpan(
    terms: readonly Term[],
    isNewest: boolean,
    visit: (span: Span) => void,
  ): Promise<void> {
    const spans = this.#hashes.spans();
    let until = performance.now() + sliceMs;
    for (const span of isNewest ? spans.toReversed() : spans) {
      if (terms.some((term) => excludes(term, span))) continue;
      visit(span);
      if (performance.now() < until) continue;
      await this.#pause();
      until = performance.now() + sliceMs;
    }
  }

  #countsIn(span: Span, terms: readonly Term[], filter: JobFilter): Counts {
    const key = JSON.stringify(terms.map((term) => within(span, term)));
    const counts =
      span.counts.get(key) ??
      this.#query<number[]>(
        `SELECT ${byState} FROM ${filter.inSpan}`,
        filter,
      )({ $span: span.span })[0] ??
      [];
    remember(span, key, counts);
    return counts;
  }

  /** Prepares a query whose rows come as arrays. */
  #query<Values>(sql: string, filter?: Pick<JobFilter, "parameters">) {
    const prepare = () => this.#connection.db.prepare(sql, { returnArrays: true });
    const statement = this.#prepared.get(sql) ?? prepare();
    dropOldest(this.#prepared.set(sql, statement), preparedMax);
    return (more: JobFilter["parameters"] = {}) =>
      statement.all({ ...filter?.parameters, ...more }) as Values[];
  }
}

function named([unfinished = 0, succeeded = 0, failed = 0, cancelled = 0]: Counts): JobCounts {
  return { unfinished, succeeded, failed, cancelled };
}

function boundsOf({ times }: Span, { field }: Term): readonly [number, number] {
  return field === "created" ? times.created : times.ended;
}

/** Whether a term on time rules out every job of a span. */
function excludes(term: Term, span: Span): boolean {
  if (term.kind === "is" || term.not) return false;
  const [first, last] = boundsOf(span, term);
  return term.kind === "after" ? last <= term.at : first >= term.at;
}

/**
 * Clamps a time term to the span, because all times before its jobs give the same counts, as do all times after them.
 * This keeps the counts cacheable for a term such as `created>2h`, whose time changes with each request.
 */
function within(span: Span, term: Term): Term {
  if (term.kind === "is") return term;
  const [first, last] = boundsOf(span, term);
  return { ...term, at: Math.min(Math.max(term.at, first - 1), last + 1) };
}

/** The map is ordered from least to most recently used. */
function remember({ counts: remembered }: Span, key: string, counts: Counts): void {
  remembered.delete(key);
  remembered.set(key, counts);
  dropOldest(remembered, rememberedMax);
}
