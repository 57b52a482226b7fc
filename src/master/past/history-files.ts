// Reads the files of a history that a running master goes on writing. It changes nothing.

import { join } from "node:path";
import { decodeBatch } from "../../journal/batch.ts";
import type { StoredBatch } from "../../journal/journal.ts";
import { listSegments } from "../history/history-folder.ts";
import { readSegment, type HistoryRecord, type Segment } from "../history/segment.ts";

export class HistoryFiles {
  readonly #dir: string;
  #segments: readonly Segment[] = [];
  /** The segment that was read last. Consecutive questions mostly need it again. */
  #read: { readonly segment: Segment; readonly records: readonly HistoryRecord[] } | undefined;

  constructor(masterDir: string) {
    this.#dir = join(masterDir, "history");
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  async list(): Promise<void> {
    this.#segments = await listSegments(this.#dir);
  }

  /** Whether the files hold every batch from `first` to `last`. */
  covers(first: number, last: number): boolean {
    let next = first;
    for (const segment of this.#segments) {
      if (segment.first <= next) next = Math.max(next, segment.last + 1);
    }
    return next > last;
  }

  /** The last batch at or before a time. If the clock was set back, the later batch counts (X8). */
  async indexAt(wall: number): Promise<number | undefined> {
    const segment = this.#segments.findLast(({ wallMin }) => wallMin <= wall);
    if (!segment || segment.wallMax <= wall) return segment?.last;
    const records = await this.#recordsWith(segment.first);
    return records?.findLast((record) => record.wall <= wall)?.index;
  }

  async batch(index: number): Promise<StoredBatch | undefined> {
    for await (const [batch] of this.runs(index, index)) return batch;
    return undefined;
  }

  /** Yields the batches from `first` to `last`, segment by segment. It ends early at one that is missing. */
  async *runs(first: number, last: number): AsyncGenerator<Iterable<StoredBatch>> {
    for (let next = first; next <= last;) {
      const records = await this.#recordsWith(next);
      const start = records?.[0]?.index;
      if (!records || start === undefined) return;
      const run = records.slice(next - start, last - start + 1);
      yield decoded(run);
      next += run.length;
    }
  }

  async #recordsWith(index: number): Promise<readonly HistoryRecord[] | undefined> {
    const holds = ({ first, last }: Segment) => first <= index && index <= last;
    for (let tries = 0; tries < 2; tries++) {
      const segment = this.#segments.find(holds);
      if (!segment) return undefined;
      const known = this.#read;
      if (known?.segment.file === segment.file && known.segment.last === segment.last) {
        return known.records;
      }
      const records = await readSegment(segment).catch(() => undefined);
      if (records) return (this.#read = { segment, records }).records;
      // The master may have sealed or deleted the file since it was listed.
      await this.list();
    }
    return undefined;
  }
}

function* decoded(records: readonly HistoryRecord[]): Generator<StoredBatch> {
  for (const { bytes } of records) yield decodeBatch(bytes);
}
