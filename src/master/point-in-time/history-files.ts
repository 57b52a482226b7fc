// Reads the batches of a history that a running master is still writing, sealing and pruning. It changes
// nothing. A file that turns out to be damaged or foreign counts as missing until the next question.

import { open } from "node:fs/promises";
import { join } from "node:path";
import { decodeBatch } from "../../journal/batch.ts";
import type { StoredBatch } from "../../journal/journal.ts";
import { namesIn } from "../storage/history/history-folder.ts";
import { reachFrom } from "../storage/history/reach.ts";
import {
  isPlainName,
  readSegment,
  scanRecords,
  sealedSpan,
  spanOf,
} from "../storage/history/segment.ts";
import type { HistoryRecord, Segment } from "../storage/history/segment.ts";
import type { PointInTimeOwner } from "./questions.ts";

interface Loaded {
  readonly segment: Segment;
  readonly records: readonly HistoryRecord[];
}

/** A clock that went back by more than this was wrong, as after a boot without a battery. */
const setBackMsMax = 24 * 3_600_000;
/** A segment can be renamed by sealing and then deleted while a read looks for it, and each needs a new listing. */
const listingsMax = 3;

export class HistoryFiles {
  readonly #dir: string;
  readonly #journalId: string;
  #segments: readonly Segment[] = [];
  /** The unsealed segments, by file. A new query reads only the bytes that were appended since the last one. */
  #plain = new Map<string, Loaded>();
  /** The sealed segment that was read last. Consecutive questions mostly need it again. */
  #sealed: Loaded | undefined;
  readonly #unusable = new Set<string>();
  /** The batches that do not continue the batch before them. */
  readonly #breaks = new Set<number>();

  constructor({ dir, journalId }: PointInTimeOwner) {
    this.#dir = join(dir, "history");
    this.#journalId = journalId;
  }

  /** In order. */
  get segments(): readonly Segment[] {
    return this.#segments;
  }

  /** Forgets all damage, because somebody may have replaced the files. */
  async refresh(): Promise<void> {
    this.#unusable.clear();
    this.#breaks.clear();
    await this.#list();
  }

  async #list(): Promise<void> {
    for (let listings = 1; ; listings++) {
      const names = await namesIn(this.#dir);
      const plain = new Map<string, Loaded>();
      let isWhole = true;
      for (const file of names.filter(isPlainName).map((name) => join(this.#dir, name))) {
        const loaded = await readOn(file, this.#plain.get(file)).catch(
          () => void (isWhole = false),
        );
        if (loaded && this.#isOwn(loaded.records)) plain.set(file, loaded);
      }
      // A plain file that is gone has been sealed, perhaps under a name that this listing lacks.
      if (!isWhole && listings < listingsMax) continue;
      const sealed = names.flatMap((name) => {
        const span = sealedSpan(name);
        return span ? [{ file: join(this.#dir, name), sealed: true, bytes: 0, ...span }] : [];
      });
      this.#plain = plain;
      this.#segments = [...[...plain.values()].map(({ segment }) => segment), ...sealed]
        .filter(({ file }) => !this.#unusable.has(file))
        .sort((a, b) => a.first - b.first);
      return;
    }
  }

  has(index: number): boolean {
    return this.#segmentWith(index) !== undefined;
  }

  /** The last batch that can be reached from the state at `index`, as far as is known. */
  reach(index: number): number {
    const breaks = [...this.#breaks].filter((each) => each > index);
    return Math.min(reachFrom(this.#segments, index), ...breaks.map((each) => each - 1));
  }

  /** Notes that this batch cannot be applied to the state before it. */
  breakAt(index: number): void {
    this.#breaks.add(index);
  }

  /** The last batch at or before a time. If the clock was set back, the later batch counts (X8). */
  async indexAt(wall: number): Promise<number | undefined> {
    const spans = ({ wallMin, wallMax }: Segment) => wallMin <= wall && wall < wallMax;
    const candidates: { readonly index: number; readonly wall: number }[] = [];
    for (const segment of this.#segments.filter(({ wallMin }) => wallMin <= wall)) {
      const records = spans(segment) ? await this.#recordsWith(segment.first) : undefined;
      // If a segment cannot be read, its last batch is used as the candidate, and is later reported as missing.
      if (!records) candidates.push({ index: segment.last, wall: Math.min(wall, segment.wallMax) });
      for (const record of records ?? []) if (record.wall <= wall) candidates.push(record);
    }
    const nearest = candidates.reduce((most, each) => Math.max(most, each.wall), 0);
    return candidates.findLast((each) => each.wall >= nearest - setBackMsMax)?.index;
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
    for (;;) {
      const segment = this.#segmentWith(index);
      if (!segment) return undefined;
      const known = segment.sealed ? this.#sealed : this.#plain.get(segment.file);
      if (known?.segment.file === segment.file) return known.records;
      const records = await readSegment(segment).catch(() => []);
      if (records[0]?.index === segment.first && this.#isOwn(records)) {
        return (this.#sealed = { segment, records }).records;
      }
      this.#unusable.add(segment.file);
      // If the master has pruned this file, it has probably pruned others too.
      await this.#list();
    }
  }

  #segmentWith(index: number): Segment | undefined {
    return this.#segments.find(({ first, last }) => first <= index && index <= last);
  }

  #isOwn([record]: readonly HistoryRecord[]): boolean {
    try {
      return record !== undefined && decodeBatch(record.bytes).journalId === this.#journalId;
    } catch {
      return false; // The record holds no batch.
    }
  }
}

/** Reads the complete records that were appended to an unsealed segment. Returns undefined if it has no records at all. */
async function readOn(file: string, known: Loaded | undefined): Promise<Loaded | undefined> {
  await using handle = await open(file, "r");
  const from = known?.segment.bytes ?? 0;
  const { size } = await handle.stat();
  if (size <= from) return known;
  const raw = Buffer.allocUnsafeSlow(size - from);
  const { bytesRead } = await handle.read(raw, 0, raw.length, from);
  const scan = scanRecords(raw.subarray(0, bytesRead));
  if (known && scan.records[0]?.index !== known.segment.last + 1) return known;
  const records = known ? known.records.concat(scan.records) : scan.records;
  const span = spanOf(records);
  return span && { segment: { file, sealed: false, bytes: from + scan.length, ...span }, records };
}

function* decoded(records: readonly HistoryRecord[]): Generator<StoredBatch> {
  for (const { index, bytes } of records) yield decodeBatch(bytes, index);
}
