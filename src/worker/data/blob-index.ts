// The blobs on a worker's disk, in the order of their last use.

import type { Clock } from "../../lib/clock.ts";
import { blockHashesMax } from "../../protocol/data/hash-block.ts";
import type { BlobRef } from "./ports.ts";

interface Entry {
  readonly size: number;
  readonly usedAt: number;
}

export class BlobIndex {
  readonly #clock: Pick<Clock, "now">;
  readonly #blobs = new Map<string, Entry>();
  #cursor: Iterator<[string, Entry]> | undefined;
  #bytes = 0;

  constructor(clock: Pick<Clock, "now">, found: readonly BlobRef[]) {
    this.#clock = clock;
    for (const blob of found) this.add(blob);
  }

  get count(): number {
    return this.#blobs.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  hashes(): string[] {
    return [...this.#blobs.keys()];
  }

  sizeOf(hash: string): number | undefined {
    return this.#blobs.get(hash)?.size;
  }

  add({ hash, size }: BlobRef): void {
    this.delete(hash);
    this.#blobs.set(hash, { size, usedAt: this.#clock.now() });
    this.#bytes += size;
  }

  touch(hash: string): void {
    const size = this.sizeOf(hash);
    if (size !== undefined) this.add({ hash, size });
  }

  delete(hash: string): boolean {
    this.#bytes -= this.sizeOf(hash) ?? 0;
    return this.#blobs.delete(hash);
  }

  /**
   * Returns one message's worth of blobs that were not used for `ageMs`. Each call resumes where the last one
   * stopped, so that old blobs which must stay do not hide the others.
   */
  nextOldest(
    ageMs: number,
    accepts: (hash: string) => boolean,
  ): { readonly hashes: readonly string[]; readonly isLast: boolean } {
    const before = this.#clock.now() - ageMs;
    const hashes: string[] = [];
    const cursor = (this.#cursor ??= this.#blobs.entries());
    while (hashes.length < blockHashesMax) {
      const next = cursor.next();
      if (next.done || next.value[1].usedAt > before) {
        this.rewind();
        return { hashes, isLast: true };
      }
      if (accepts(next.value[0])) hashes.push(next.value[0]);
    }
    return { hashes, isLast: false };
  }

  /** Makes `nextOldest` begin with the oldest blob again. */
  rewind(): void {
    this.#cursor = undefined;
  }
}
