// Which worker has which blob. Only the leader knows this, and workers tell each new leader again (B4).
//
// A Map copies all of its entries when it grows, which would stall the loop with a million blobs. So the
// table is split by the first two digits of the hash. Most blobs have two copies, which need no array.

import type { Keeper } from "./keeper.ts";

interface Row {
  readonly size: number;
  /** The blob stays until this second of the leader's clock, even if nothing uses it. */
  keptUntil: number;
  first: Keeper | undefined;
  second: Keeper | undefined;
  more: Keeper[] | undefined;
}

export class Holders {
  readonly #shards = new Map<number, Map<string, Row>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  sizeOf(hash: string): number | undefined {
    return this.#rowOf(hash)?.size;
  }

  /** The keepers that have listed the blob, whatever their standing. */
  of(hash: string): Keeper[] {
    const row = this.#rowOf(hash);
    return row ? keepersOf(row) : [];
  }

  /** Returns false if the copy does not count. */
  add(keeper: Keeper, hash: string, size: number): boolean {
    const row = this.#rowOf(hash) ?? this.#create(hash, size);
    const keepers = keepersOf(row);
    if (keepers.includes(keeper)) return true;
    // A hash has one size, so the shorter of two files is taken for damaged.
    if (size < row.size && keepers.length > 0) return false;
    if (size !== row.size) return this.#replace(keeper, hash, size);
    setKeepers(row, [...keepers, keeper]);
    keeper.stored.blobs++;
    keeper.stored.bytes += size;
    return true;
  }

  /** The earlier copies were cut short. */
  #replace(keeper: Keeper, hash: string, size: number): boolean {
    const keptUntil = this.#rowOf(hash)?.keptUntil ?? 0;
    for (const holder of this.of(hash)) this.remove(holder, hash);
    this.tidy(hash);
    this.#create(hash, size).keptUntil = keptUntil;
    return this.add(keeper, hash, size);
  }

  remove(keeper: Keeper, hash: string): void {
    const row = this.#rowOf(hash);
    const keepers = row ? keepersOf(row) : [];
    if (!row || !keepers.includes(keeper)) return;
    setKeepers(row, keepers.toSpliced(keepers.indexOf(keeper), 1));
    keeper.stored.blobs--;
    keeper.stored.bytes -= row.size;
    this.tidy(hash);
  }

  /** Forgets a blob that has no holder left. */
  tidy(hash: string): void {
    if (this.of(hash).length > 0) return;
    if (this.#shards.get(shardOf(hash))?.delete(hash)) this.#count--;
  }

  keepUntil(hash: string, at: number): void {
    const row = this.#rowOf(hash);
    // Whole seconds fit into the row itself, while a fraction would be an object of its own.
    if (row) row.keptUntil = Math.max(row.keptUntil, Math.ceil(at / 1_000));
  }

  isKept(hash: string, now: number): boolean {
    return now < (this.#rowOf(hash)?.keptUntil ?? 0) * 1_000;
  }

  /** The table may change during the iteration. */
  *hashes(): Generator<string> {
    for (const shard of this.#shards.values()) yield* shard.keys();
  }

  #rowOf(hash: string): Row | undefined {
    return this.#shards.get(shardOf(hash))?.get(hash);
  }

  #create(hash: string, size: number): Row {
    const row = { size, keptUntil: 0, first: undefined, second: undefined, more: undefined };
    const shard = this.#shards.get(shardOf(hash)) ?? new Map<string, Row>();
    this.#shards.set(shardOf(hash), shard.set(hash, row));
    this.#count++;
    return row;
  }
}

const shardOf = (hash: string): number => (hash.charCodeAt(0) << 8) | hash.charCodeAt(1);

function keepersOf({ first, second, more }: Row): Keeper[] {
  const keepers: Keeper[] = [];
  if (first && !first.isVoid) keepers.push(first);
  if (second && !second.isVoid) keepers.push(second);
  if (more) for (const keeper of more) if (!keeper.isVoid) keepers.push(keeper);
  return keepers;
}

function setKeepers(row: Row, keepers: readonly Keeper[]): void {
  row.first = keepers[0];
  row.second = keepers[1];
  row.more = keepers.length > 2 ? keepers.slice(2) : undefined;
}
