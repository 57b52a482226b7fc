// The table of which worker has which blob. Only the leader has it, and workers resend their lists to each new leader
// (B4).
//
// A Map copies all of its entries when it grows, which would stall the loop with a million blobs. So the
// table is split by the first two digits of the hash. Most blobs have two copies, which need no array.

import type { Holder } from "./holder.ts";

interface Row {
  readonly size: number;
  /** The blob stays until this second of the leader's clock, even if nothing uses it. */
  keptUntil: number;
  first: Holder | undefined;
  second: Holder | undefined;
  more: Holder[] | undefined;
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

  /** The holders that have listed the blob, whatever their status. */
  of(hash: string): Holder[] {
    const row = this.#rowOf(hash);
    return row ? holdersOf(row) : [];
  }

  /** Returns false if the copy does not count. */
  add(holder: Holder, hash: string, size: number): boolean {
    const row = this.#rowOf(hash) ?? this.#create(hash, size);
    const holders = holdersOf(row);
    if (holders.includes(holder)) return true;
    // A hash has only one size, so the shorter of two files is assumed to be damaged.
    if (size < row.size && holders.length > 0) return false;
    if (size !== row.size) return this.#replace(holder, hash, size);
    setHolders(row, [...holders, holder]);
    holder.stored.blobs++;
    holder.stored.bytes += size;
    return true;
  }

  /** Replaces any earlier copies, which must have been truncated. */
  #replace(holder: Holder, hash: string, size: number): boolean {
    const keptUntil = this.#rowOf(hash)?.keptUntil ?? 0;
    for (const holder of this.of(hash)) this.remove(holder, hash);
    this.tidy(hash);
    this.#create(hash, size).keptUntil = keptUntil;
    return this.add(holder, hash, size);
  }

  remove(holder: Holder, hash: string): void {
    const row = this.#rowOf(hash);
    const holders = row ? holdersOf(row) : [];
    if (!row || !holders.includes(holder)) return;
    setHolders(row, holders.toSpliced(holders.indexOf(holder), 1));
    holder.stored.blobs--;
    holder.stored.bytes -= row.size;
    this.tidy(hash);
  }

  /** Forgets a blob that has no holder left. */
  tidy(hash: string): void {
    if (this.of(hash).length > 0) return;
    if (this.#shards.get(shardOf(hash))?.delete(hash)) this.#count--;
  }

  keepUntil(hash: string, at: number): void {
    const row = this.#rowOf(hash);
    // V8 stores an integer inline in the row, whereas a fraction would be a separate heap object.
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

function holdersOf({ first, second, more }: Row): Holder[] {
  const holders: Holder[] = [];
  if (first && !first.isVoid) holders.push(first);
  if (second && !second.isVoid) holders.push(second);
  if (more) for (const holder of more) if (!holder.isVoid) holders.push(holder);
  return holders;
}

function setHolders(row: Row, holders: readonly Holder[]): void {
  row.first = holders[0];
  row.second = holders[1];
  row.more = holders.length > 2 ? holders.slice(2) : undefined;
}
