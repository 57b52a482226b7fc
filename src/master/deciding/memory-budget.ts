// Knows the memory of this master and its standbys, against which the core admits work (P7). It also guards the
// other large uses of memory: requests, the write buffers, and the copy of the state that a snapshot needs.

import { fitsTwice, type MasterMemory } from "../../core/footprint.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import type { Archive } from "../storage/archive/archive.ts";
import type { History } from "../storage/history/history.ts";
import type { Loop } from "./loop/loop.ts";

export interface MemoryBudgetOptions {
  readonly own: MasterMemory;
  readonly loop: Pick<Loop, "peek" | "poke" | "inboxBytes">;
  readonly archive: Pick<Archive, "queuedBytes">;
  readonly history: Pick<History, "queuedBytes" | "failure">;
  readonly clock: Clock;
}

const dispatchRetryMs = 50;
/** The state may take about as much (`stateHeapShare`), and the rest is for code and garbage. */
const parsedHeapShare = 0.4;

export class MemoryBudget {
  readonly own: MasterMemory;
  readonly #options: MemoryBudgetOptions;
  readonly #bufferBytesMax: number;
  readonly #standbys = new Map<string, MasterMemory>();
  #cancelRetry: CancelTimer | undefined;

  constructor(options: MemoryBudgetOptions) {
    this.own = options.own;
    this.#options = options;
    this.#bufferBytesMax = options.own.bytes * limits.writeBufferShare;
  }

  /** The memory for the bodies of all requests. The largest one must fit on any master. */
  get bodyBytesMax(): number {
    return Math.max(this.own.bytes * limits.bodiesShare, 2 * limits.enqueueBytesMax);
  }

  /** The heap that one request may take once it is parsed. */
  get parsedBytesMax(): number {
    const { bytes, heapBytes } = this.own;
    // A master always uses at least its reserve, even if it was configured with less memory.
    const share = Math.max(bytes, limits.masterReserveBytes) * limits.parsedShare;
    return Math.floor(Math.min(share, heapBytes * parsedHeapShare));
  }

  heard(standby: MasterMemory): void {
    this.#standbys.set(standby.master, standby);
  }

  /** A standby counts until the cluster forgets it, because one that is restarting must be able to catch up. */
  masters(): MasterMemory[] {
    for (const id of this.#standbys.keys())
      if (!this.#options.loop.peek(({ masters }) => masters.has(id))) this.#standbys.delete(id);
    return [this.own, ...this.#standbys.values()];
  }

  /** Whether new work must wait for the journal, the archive and the history to catch up. */
  isCongested(): boolean {
    const { loop, archive, history } = this.#options;
    // No guarantee depends on the history, so a failing one must not hold up work.
    const forHistory = history.failure ? 0 : history.queuedBytes;
    return loop.inboxBytes + archive.queuedBytes + forHistory >= this.#bufferBytesMax;
  }

  /** Results cannot be refused, so no task starts while they pile up. The loop is woken to ask again. */
  mayDispatch(): boolean {
    const { loop, archive, clock } = this.#options;
    if (archive.queuedBytes < this.#bufferBytesMax) return true;
    this.#cancelRetry ??= clock.after(dispatchRetryMs, () => {
      this.#cancelRetry = undefined;
      loop.poke();
    });
    return false;
  }

  /** False for a state far above the limit, such as one from before a move to a smaller machine. A snapshot would then kill this master at every start. */
  fitsSnapshot(): boolean {
    return this.#options.loop.peek((state) => fitsTwice(state, this.own.bytes));
  }

  stop(): void {
    this.#cancelRetry?.();
  }
}
