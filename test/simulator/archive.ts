// One master's archive on its disk: what was added, and how much of it is fsynced. A crash loses the rest.

import { isDeepStrictEqual } from "node:util";
import type {
  Archive,
  ArchiveEvent,
  IndexRange,
} from "../../src/master/storage/archive/archive.ts";
import { isNewIndex } from "../../src/master/storage/archive/archive.ts";
import { MemoryArchive } from "../../src/master/storage/archive/memory-archive.fixture.ts";
import { endReason } from "../../src/protocol/model.ts";
import { decodeOutcomes, outcomeItem, storedBit } from "../../src/protocol/outcome-block.ts";
import type { OutcomeItem } from "../../src/protocol/outcome-block.ts";
import type { World } from "./world.ts";

interface Added {
  readonly index: number;
  readonly wall: number;
  readonly events: readonly ArchiveEvent[];
}

export class SimArchive implements Pick<Archive, "add"> {
  added = 0;
  watermark = 0;
  /** The batches that were trimmed before they were added here. */
  missing: readonly IndexRange[] = [];
  /** When `missing` last changed. */
  changedAt: number;
  #log: Added[] = [];
  #life = 0;
  #readable: { readonly life: number; readonly archive: MemoryArchive; fed: number } | undefined;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    this.changedAt = world.timeline.now;
  }

  get lacks(): boolean {
    return this.missing.length > 0;
  }

  #setMissing(missing: readonly IndexRange[]): void {
    this.missing = missing;
    this.changedAt = this.#world.timeline.now;
  }

  add(index: number, wall: number, events: readonly ArchiveEvent[]): void {
    if (!isNewIndex(this.added, index)) return;
    this.added = index;
    this.#log.push({ index, wall, events: structuredClone(events) });
    const life = this.#life;
    const { timeline, random } = this.#world;
    timeline.after(random.disk.float() * 300, "archive fsync", () => {
      if (life === this.#life) this.watermark = Math.max(this.watermark, index);
    });
  }

  /** Fsyncs up to an index. Returns false if the archive does not reach it. */
  flush(index: number): boolean {
    this.watermark = Math.max(this.watermark, Math.min(index, this.added));
    return this.watermark >= index;
  }

  /** Skips batches that were trimmed before they were added. */
  skipTo(index: number): void {
    if (index <= this.added) return;
    this.#setMissing([...this.missing, { first: this.added + 1, last: index }]);
    this.added = index;
    this.watermark = index;
  }

  /** Copies the fsynced part of another master's archive. */
  copy(other: SimArchive): void {
    this.#life++;
    this.#log = other.#log.filter(({ index }) => index <= other.watermark);
    this.added = this.watermark = other.watermark;
    this.#setMissing(other.missing);
  }

  /** Becomes `own` with all that the others have of its gaps. Returns false unless that closes one. */
  replay(own: SimArchive, others: readonly SimArchive[]): boolean {
    const log = [...own.#log];
    const missing = own.missing.filter(({ first, last }) => {
      const found = others.flatMap((other) => other.#log);
      const inGap = found.filter(({ index }) => first <= index && index <= last);
      const batches = new Map(inGap.map((added) => [added.index, added]));
      if (batches.size <= last - first) return true;
      log.push(...batches.values());
      return false;
    });
    this.#log = log.sort((a, b) => a.index - b.index);
    this.added = this.watermark = own.added;
    this.#setMissing(missing);
    return missing.length < own.missing.length;
  }

  /** Saves the fsynced content, and returns a function that restores it. */
  copied(): () => void {
    const { watermark, missing } = this;
    const log = this.#log.filter(({ index }) => index <= watermark);
    return () => {
      this.#life++;
      this.#log = [...log];
      this.added = this.watermark = watermark;
      this.#setMissing(missing);
    };
  }

  /** Loses everything that was not fsynced. */
  crash(): void {
    this.#life++;
    this.#log = this.#log.filter(({ index }) => index <= this.watermark);
    this.added = this.watermark;
  }

  /** What was added, in the reference archive, which answers the API's reads. */
  readable(): Archive {
    const life = this.#life;
    if (this.#readable?.life !== life)
      this.#readable = { life, archive: new MemoryArchive(), fed: 0 };
    const { archive, fed } = this.#readable;
    for (const { index, wall, events } of this.#log.slice(fed)) {
      archive.skipTo(index - 1);
      archive.add(index, wall, events);
    }
    archive.skipTo(this.added);
    this.#readable.fed = this.#log.length;
    return archive;
  }

  /** The first index at which two complete archives differ. */
  differsAt(other: SimArchive): number | undefined {
    const differs = (added: Added, at: number) => {
      const theirs = other.#log[at];
      return theirs !== undefined && !isDeepStrictEqual(added, theirs);
    };
    return this.#log.find(differs)?.index;
  }

  *events(): Generator<ArchiveEvent> {
    for (const { events } of this.#log) yield* events;
  }

  /** The final state of each ended job, by number. */
  ends(): Map<number, string> {
    const ends = new Map<number, string>();
    for (const event of this.events()) {
      if (event.kind === "jobEnded") ends.set(event.job, event.state);
    }
    return ends;
  }

  /** The same by job id, for dependencies that have left the state. */
  endsById(): Map<string, string> {
    const ids = new Map<number, string>();
    const ends = new Map<string, string>();
    for (const event of this.events()) {
      if (event.kind === "job") ids.set(event.job, event.facts.id);
      else if (event.kind === "jobEnded") ends.set(ids.get(event.job) ?? "", event.state);
    }
    return ends;
  }

  outcomes(): Map<string, OutcomeItem> {
    const found = new Map<string, OutcomeItem>();
    for (const event of this.events()) {
      if (event.kind !== "outcomes") continue;
      const columns = decodeOutcomes(event.block);
      for (let i = 0; i < columns.count; i++) {
        const item = outcomeItem(columns, i);
        const key = `${event.job}/${item.task}`;
        this.#world.check(!found.has(key), `one outcome: the archive has two outcomes of ${key}`);
        found.set(key, item);
      }
    }
    return found;
  }

  /** The leader reads these only to warn about unread events, which the simulator does not check. */
  async steps(): Promise<never[]> {
    return [];
  }
}

export function stateOfCode(code: number): "succeeded" | "failed" | "cancelled" {
  return endReason(code & ~storedBit).state;
}
