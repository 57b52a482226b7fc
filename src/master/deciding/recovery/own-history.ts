// Reads and truncates a master's history files at startup, before the history is opened for writing.

import { copyFile, mkdir, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import type { LostCommitsEvidence } from "../../../core/alerts/lost-commits.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { syncFolder, writeWhole } from "../../../lib/files/whole-file.ts";
import { listSegments } from "../../storage/history/history-folder.ts";
import { plainName, readSegment, recordHeader } from "../../storage/history/segment.ts";
import type { HistoryRecord, Segment } from "../../storage/history/segment.ts";

export class OwnHistory {
  readonly #dir: string;
  readonly #segments: readonly Segment[];
  /** Caches the last segment read, because callers ask for neighboring batches. */
  #read: { readonly file: string; readonly records: readonly HistoryRecord[] } | undefined;

  private constructor(dir: string, segments: readonly Segment[]) {
    this.#dir = dir;
    this.#segments = segments;
  }

  static async open(dir: string): Promise<OwnHistory> {
    return new OwnHistory(dir, await listSegments(dir));
  }

  get first(): number {
    return this.#segments[0]?.first ?? 0;
  }

  get last(): number {
    return this.#segments.at(-1)?.last ?? 0;
  }

  /** Undefined if the batch is missing or unreadable. */
  async batch(index: number): Promise<StoredBatch | undefined> {
    const segment = this.#segments.findLast(({ first, last }) => first <= index && index <= last);
    if (!segment) return undefined;
    if (this.#read?.file !== segment.file) {
      const records = await readSegment(segment).catch(() => []);
      this.#read = { file: segment.file, records };
    }
    const record = this.#read.records.find((one) => one.index === index);
    return record && decodeBatch(record.bytes, index);
  }

  /** The position of the last batch, with the time of its election if that is still in the history. */
  async lastPosition(journalId: string): Promise<LostCommitsEvidence | undefined> {
    const last = await this.batch(this.last);
    if (last?.journalId !== journalId) return undefined;
    const { term, index } = last;
    let [low, first] = [this.first - 1, last];
    while (first.index - low > 1) {
      const middle = Math.floor((low + first.index) / 2);
      const batch = await this.batch(middle);
      if (batch?.term === term) first = batch;
      else low = middle;
    }
    const isElection = (await this.batch(low)) !== undefined;
    return { term, index, ...(isElection && { electedWall: first.wall }) };
  }

  /** Moves the batches after `index` aside, splitting a segment if needed. */
  async cutAfter(index: number, aside: string): Promise<void> {
    const later = this.#segments.filter(({ last }) => last > index);
    if (later.length === 0) return;
    await mkdir(aside, { recursive: true });
    // Go from last to first, so that a crash leaves no gap.
    for (const segment of later.toReversed()) {
      const kept = join(aside, basename(segment.file));
      if (segment.first > index) await rename(segment.file, kept);
      else await this.#cut(segment, index, kept);
    }
    await syncFolder(this.#dir);
  }

  async #cut(segment: Segment, index: number, kept: string): Promise<void> {
    const records = (await readSegment(segment)).filter((one) => one.index <= index);
    await copyFile(segment.file, kept);
    const plain = join(this.#dir, plainName(segment.first));
    const bytes = records.flatMap((one) => [recordHeader(one), one.bytes]);
    await writeWhole(plain, Buffer.concat(bytes));
    if (segment.file !== plain) await rm(segment.file);
  }
}
