// Says when what earlier tasks left in a slot's process leaves too little memory for the next one: the slot is then
// replaced between two tasks, so that none pays for others.
//
// Only what outlives a collection of garbage counts. A collection holds the process up, so one is made only when the
// process has grown past the line, and not again before it has grown by much more. What the first task keeps is taken
// for what all need (a model, a cache): the line is then drawn through the rest.

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { limits } from "../../protocol/limits.ts";

/** Garbage is collected again when the process has grown by this share of the limit. */
const growthShare = 1 / 8;

/** Bytes: what the process has, and what of it is in use after a collection. */
export interface Memory {
  resident(): number;
  kept(): number;
}

export class MemoryRoom {
  readonly #limit: number;
  readonly #memory: Memory;
  #line: number;
  #collectAt: number;
  #isFirst = true;

  constructor(limit: number, memory: Memory = processMemory) {
    this.#limit = limit;
    this.#memory = memory;
    this.#line = limit * limits.leftBehindShare;
    this.#collectAt = this.#line;
  }

  /** To be asked between two tasks. */
  isUsedUp(): boolean {
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    if (this.#memory.resident() <= this.#collectAt) return false;
    const kept = this.#memory.kept();
    if (isFirst && kept > this.#line) {
      this.#line = kept + Math.max(0, this.#limit - kept) * limits.leftBehindShare;
    }
    const grown = this.#memory.resident() + this.#limit * growthShare;
    this.#collectAt = Math.max(this.#line, grown);
    return kept > this.#line;
  }
}

const processMemory: Memory = {
  resident: () => process.memoryUsage.rss(),
  kept: () => {
    const before = getHeapStatistics();
    // Memory of native code is in neither of the two. Pages that V8 gives back are free only a little later.
    const native = process.memoryUsage.rss() - before.total_physical_size - before.external_memory;
    collectGarbage();
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
    return Math.max(0, native) + heap + buffers;
  },
};

let collect: (() => void) | undefined;

function collectGarbage(): void {
  if (!collect) {
    // For this one function only: a task must not find a `gc` that it has nowhere else.
    setFlagsFromString("--expose-gc");
    collect = runInNewContext("gc") as () => void;
    setFlagsFromString("--no-expose-gc");
  }
  collect();
}
