// Finds a job's number by a string, such as its id. A `Map` would keep a million strings in the heap, although the
// packed jobs have them too. This hash table stores only each key's hash, and asks the job for the key itself.
//
// It uses linear probing. It cannot be iterated, so the order of its slots never affects a decision. An index is filled
// either by `set`, with one job for each key, or by `add`, with any number.

import type { JobNumber } from "../../protocol/ids.ts";
import { allocate } from "../arrays.ts";

const slotsMin = 16;
const loadMax = 0.75;

export class JobIndex {
  readonly seed: number;
  size = 0;
  #hashes = new Int32Array(slotsMin);
  /** No job has the number 0, so it marks a free slot. The numbers take four bytes each for as long as they fit. */
  #numbers: Uint32Array | Float64Array = new Uint32Array(slotsMin);
  readonly #keyOf: (number: JobNumber) => string | undefined;

  /** Callers choose their ids, so `salt` makes the keys that collide differ between clusters. */
  constructor(salt: string, keyOf: (number: JobNumber) => string | undefined) {
    this.seed = hashOf(salt, 0x811c9dc5);
    this.#keyOf = keyOf;
  }

  get(key: string): JobNumber | undefined {
    return this.#numbers[this.#slotOf(hashOf(key, this.seed), key)] || undefined;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** The job must be in the state, and replaces any other that has the key. */
  set(key: string, number: JobNumber): void {
    this.setByHash(hashOf(key, this.seed), number);
  }

  /** Like `set`, with the hash of the key from `seed`. */
  setByHash(hash: number, number: JobNumber): void {
    this.#fill(this.#slotOf(hash, number), hash, number);
  }

  /** Adds a job beside the others that have the key. */
  add(key: string, number: JobNumber): void {
    const [hash, mask] = [hashOf(key, this.seed), this.#numbers.length - 1];
    let slot = hash & mask;
    while (this.#numbers[slot] !== 0) slot = (slot + 1) & mask;
    this.#fill(slot, hash, number);
  }

  /** The jobs that have the key, oldest first. */
  all(key: string): JobNumber[] {
    const [hash, mask] = [hashOf(key, this.seed), this.#numbers.length - 1];
    const found: JobNumber[] = [];
    for (let slot = hash & mask; this.#numbers[slot] !== 0; slot = (slot + 1) & mask) {
      const number = this.#numbers[slot] ?? 0;
      if (this.#hashes[slot] === hash && this.#keyOf(number) === key) found.push(number);
    }
    return found.sort((a, b) => a - b);
  }

  #fill(slot: number, hash: number, number: JobNumber): void {
    if (number > 0xffff_ffff && this.#numbers instanceof Uint32Array)
      this.#numbers = Float64Array.from(this.#numbers);
    if (this.#numbers[slot] === 0) this.size++;
    this.#hashes[slot] = hash;
    this.#numbers[slot] = number;
    if (this.size > loadMax * this.#numbers.length) this.#resize(2 * this.#numbers.length);
  }

  /** Makes room for this many keys in one step. The table shrinks again as keys are deleted. */
  reserve(keys: number): void {
    let slots = this.#numbers.length;
    while (keys > loadMax * slots) slots *= 2;
    if (slots > this.#numbers.length) this.#resize(slots);
  }

  /** Removes the key if this job has it. The job may have left the state already. */
  delete(key: string, number: JobNumber): void {
    const [hashes, numbers] = [this.#hashes, this.#numbers];
    const mask = numbers.length - 1;
    let free = hashOf(key, this.seed) & mask;
    for (; numbers[free] !== number; free = (free + 1) & mask) if (numbers[free] === 0) return;
    // A search stops at a free slot, so the entries that were displaced past this one move up.
    for (let slot = (free + 1) & mask; numbers[slot] !== 0; slot = (slot + 1) & mask) {
      const hash = hashes[slot] ?? 0;
      if (((slot - hash) & mask) < ((slot - free) & mask)) continue;
      hashes[free] = hash;
      numbers[free] = numbers[slot] ?? 0;
      free = slot;
    }
    numbers[free] = 0;
    if (--this.size < numbers.length / 8 && numbers.length > slotsMin)
      this.#resize(numbers.length / 2);
  }

  /** The slot that has the key, or else the free one where it belongs. A job's number stands for its key. */
  #slotOf(hash: number, key: string | JobNumber): number {
    const mask = this.#numbers.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const number = this.#numbers[slot] ?? 0;
      if (number === 0) return slot;
      if (this.#hashes[slot] !== hash) continue;
      if (this.#keyOf(number) === (typeof key === "string" ? key : this.#keyOf(key))) return slot;
    }
  }

  #resize(slots: number): void {
    const hashes = allocate(Int32Array, slots);
    const isNarrow = this.#numbers instanceof Uint32Array;
    const numbers = isNarrow ? allocate(Uint32Array, slots) : allocate(Float64Array, slots);
    for (let from = 0; from < this.#numbers.length; from++) {
      const number = this.#numbers[from] ?? 0;
      if (number === 0) continue;
      const hash = this.#hashes[from] ?? 0;
      let slot = hash & (slots - 1);
      while (numbers[slot] !== 0) slot = (slot + 1) & (slots - 1);
      hashes[slot] = hash;
      numbers[slot] = number;
    }
    [this.#hashes, this.#numbers] = [hashes, numbers];
  }
}

/** The key of a named job. A task's name contains no newline. */
export function callerKey(task: string, callerId: string): string {
  return `${task}\n${callerId}`;
}

/** The hash of a `callerKey` up to the caller's id. */
export function callerSeed({ seed }: JobIndex, task: string): number {
  return hashOf("\n", hashOf(task, seed));
}

export function hashOf(text: string, seed: number): number {
  let hash = seed;
  for (let i = 0; i < text.length; i++) hash = mixHash(hash, text.charCodeAt(i));
  return hash;
}

export function mixHash(hash: number, codeUnit: number): number {
  const mixed = Math.imul(hash ^ codeUnit, 0x2c1b3c6d);
  return mixed ^ (mixed >>> 15);
}
