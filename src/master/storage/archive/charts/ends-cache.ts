// Caches the ends of a job's attempts as columns, and draws charts from them. A job's rows are append-only,
// so redrawing a chart reads only the new rows.
//
// - The cache must equal a fresh read. Call `drop` when rows are deleted or a transaction is rolled back.
// - The cache holds the first `rowsMax` ends of a job, and about twice that for all jobs together. Later ends
//   are read again for each chart.
// - Drawing yields to other work every few milliseconds.

import type { Position } from "../../../../protocol/outcome-stream.ts";
import type { Ends, ChartBuilder } from "./ends.ts";
import { EndColumns } from "./ends.ts";

export interface EndsCursor {
  block: Position;
  attempt: number;
  /** True if the last read found nothing after this cursor. */
  isEnd: boolean;
}

export interface EndsReader {
  /**
   * Reads about `ends` outcomes and as many attempt rows after `cursor`, and advances `cursor` past them. Skips
   * the outcomes of workers that `wants` rejects.
   */
  endsAfter(
    job: number,
    cursor: EndsCursor,
    ends: number,
    wants?: ChartBuilder<unknown>["wants"],
  ): Ends;
}

/** Columns grow by doubling. This nearly fills 2^20 rows, and leaves room for one more read. */
export const rowsMax = 1_000_000;
/** The limit on the total column capacity of all jobs. */
const keptRowsMax = 2 * 2 ** 20;
/** Each of these steps takes a few milliseconds. */
const readAtOnce = 8_192;
const shownAtOnce = 65_536;

interface CacheEntry {
  readonly columns: EndColumns;
  /** Where the next read continues. */
  readonly cursor: EndsCursor;
}

export class EndsCache {
  readonly #reader: EndsReader;
  readonly #pause: () => Promise<void>;
  /** Ordered from least to most recently used. */
  readonly #kept = new Map<number, CacheEntry>();
  readonly #drawing = new Map<number, Promise<unknown>>();

  /** `pause` yields to other work. It rejects if the archive can no longer be read. */
  constructor(reader: EndsReader, pause: () => Promise<void>) {
    this.#reader = reader;
    this.#pause = pause;
  }

  /** Draws everything that was recorded before the call. Calls `begin` again if rows are deleted meanwhile. */
  async draw<T>(job: number, begin: () => ChartBuilder<T>): Promise<T> {
    for (let other = this.#drawing.get(job); other; other = this.#drawing.get(job)) {
      // oxlint-disable-next-line no-await-in-loop -- one drawing at a time; its own caller gets its error
      await other.catch(() => {});
    }
    const drawing = this.#draw(job, begin);
    this.#drawing.set(job, drawing);
    try {
      return await drawing;
    } catch (error) {
      // A failed read leaves the columns in an unknown state.
      this.#kept.delete(job);
      throw error;
    } finally {
      this.#drawing.delete(job);
      this.#shrink();
    }
  }

  async #draw<T>(job: number, begin: () => ChartBuilder<T>): Promise<T> {
    for (;;) {
      const chart = begin();
      // oxlint-disable-next-line no-await-in-loop -- repeats only if the chart went stale
      if (await this.#show(job, chart)) return chart.done();
    }
  }

  /** Feeds the job's ends to a chart. Returns false if a `drop` made the chart stale. */
  async #show(job: number, { take, wants }: ChartBuilder<unknown>): Promise<boolean> {
    const kept = this.#kept.get(job) ?? { columns: new EndColumns(), cursor: beginning() };
    this.#kept.delete(job);
    this.#kept.set(job, kept);
    const { columns } = kept;
    const isOngoing = async () => {
      await this.#pause();
      return this.#kept.get(job) === kept;
    };
    kept.cursor.isEnd = false;
    while (!kept.cursor.isEnd && columns.count < rowsMax) {
      this.#reader.endsAfter(job, kept.cursor, readAtOnce).each(columns.add);
      if (!kept.cursor.isEnd && !(await isOngoing())) return false;
    }
    for (let at = 0; at < columns.count; at += shownAtOnce) {
      if (at > 0 && !(await isOngoing())) return false;
      columns.each(take, at, Math.min(at + shownAtOnce, columns.count));
    }
    const cursor = { ...kept.cursor };
    while (!cursor.isEnd) {
      if (!(await isOngoing())) return false;
      this.#reader.endsAfter(job, cursor, readAtOnce, wants).each(take);
    }
    return true;
  }

  drop(job?: number): void {
    if (job === undefined) this.#kept.clear();
    else this.#kept.delete(job);
  }

  /** Evicts the least recently used jobs. A job that is being drawn stays, or its drawing would restart. */
  #shrink(): void {
    let rows = 0;
    for (const { columns } of this.#kept.values()) rows += columns.capacity;
    for (const [job, { columns }] of this.#kept) {
      if (rows <= keptRowsMax) return;
      if (this.#drawing.has(job)) continue;
      this.#kept.delete(job);
      rows -= columns.capacity;
    }
  }
}

const beginning = (): EndsCursor => ({ block: { index: 0, n: 0 }, attempt: 0, isEnd: false });
