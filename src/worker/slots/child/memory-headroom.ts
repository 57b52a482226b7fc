// Detects that earlier tasks have left too little memory headroom in a slot for the next one. The slot is then
// replaced between tasks, so no task fails because of another's leak.
//
// Only memory that survives garbage collection counts. A collection pauses the process, so it is forced only
// above the threshold, and again only after substantial growth. Memory kept by the first task is assumed to
// be shared (a model or a cache), and the threshold then applies to the remainder.

import { getHeapStatistics } from "node:v8";
import { collectGarbage } from "../../../lib/forced-gc.ts";
import { limits } from "../../../protocol/limits.ts";

/** Garbage is collected again when the process has grown by this share of the limit. */
const growthShare = 1 / 8;
/** The limit applies to resident memory. This share of it is reserved for pages that hold no live data. */
const spareShare = 1 / 16;

/** The process's resident bytes, and the bytes still in use after a collection. */
export interface Memory {
  resident(): number;
  kept(): number;
}

export class MemoryHeadroom {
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

  /** Call this between tasks. */
  isUsedUp(): boolean {
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    if (this.#memory.resident() <= this.#collectAt) return false;
    const kept = this.#memory.kept();
    if (isFirst && kept > this.#line) {
      const remainder = Math.max(0, this.#limit * (1 - spareShare) - kept);
      this.#line = kept + remainder * limits.leftBehindShare;
    }
    const resident = this.#memory.resident();
    const left = this.#limit - resident;
    const usual = this.#limit * growthShare;
    // Near the limit, the usual step would exceed it before the next check. A process that is already above the limit
    // has only a heap limit, so the usual step applies.
    const step = left > 0 ? Math.min(usual, left / 4) : usual;
    this.#collectAt = Math.max(this.#line, resident + step);
    return kept > this.#line;
  }
}

const processMemory: Memory = {
  resident: () => process.memoryUsage.rss(),
  kept: () => {
    const before = getHeapStatistics();
    // Native memory is in neither V8 figure. Measure it first, because V8 releases pages with a delay.
    const native = process.memoryUsage.rss() - before.total_physical_size - before.external_memory;
    collectGarbage();
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
    return Math.max(0, native) + heap + buffers;
  },
};
