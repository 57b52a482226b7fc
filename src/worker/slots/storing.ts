// Results that are on their way to a master after their attempts have run. Whoever cancels such an attempt ends that
// way, or it would hold its worker's amounts for as long as no master can store its result.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { Entry } from "./attempt-queue.ts";
import { outputsItem, storedItem } from "./outcome-items.ts";
import type { SlotSupport } from "./slot-support.ts";
import type { SlotOutputs, SlotValue } from "./wire.ts";

export interface StoringHandlers {
  /** The slot is stopped by force. */
  readonly isForced: () => boolean;
  readonly onDone: (item: OutcomeItem) => void;
}

interface Stored {
  readonly entry: Entry;
  readonly ending: AbortController;
  done: Promise<void>;
  /** A master answered that it cannot store it. */
  waits: boolean;
  code: number | undefined;
}

/** With a run timeout that is nearly over a result is still tried for so long. */
const patienceLeastMs = 10_000;

export class Storing {
  readonly #support: SlotSupport;
  readonly #handlers: StoringHandlers;
  readonly #all = new Set<Stored>();

  constructor(support: SlotSupport, handlers: StoringHandlers) {
    this.#support = support;
    this.#handlers = handlers;
  }

  get size(): number {
    return this.#all.size;
  }

  begin(entry: Entry, said: SlotValue | SlotOutputs): void {
    const { onUnstored } = this.#support;
    const { task, attempt } = entry.given;
    const at = { job: entry.job.number, task, attempt };
    const ending = new AbortController();
    const done = Promise.resolve();
    const stored: Stored = { entry, ending, done, waits: false, code: undefined };
    this.#all.add(stored);
    const context = {
      ...this.#support,
      isForced: this.#handlers.isForced,
      cancelled: () => stored.code,
      wishes: {
        signal: ending.signal,
        patienceMs: patienceOf(entry, said.micros),
        onWaits: (why: string) => {
          stored.waits = true;
          onUnstored(at, why);
        },
      },
    };
    const item =
      said.kind === "value" ? storedItem(entry, said, context) : outputsItem(entry, said, context);
    stored.done = item.then((ended) => {
      this.#all.delete(stored);
      if (stored.waits) onUnstored(at, undefined);
      this.#handlers.onDone(ended);
    });
  }

  /** Ends the way of one result. A worker that leaves gives up only those that wait for a master's disk. */
  cancel(task: number, attempt: number, code: number): void {
    for (const stored of this.#all) {
      const { given } = stored.entry;
      if (given.task !== task || given.attempt !== attempt) continue;
      if (code === endReasons.drained.code && !stored.waits) continue;
      stored.code ??= code;
      stored.ending.abort(new Error("the result is not wanted any more"));
    }
  }

  async settled(): Promise<void> {
    await Promise.all([...this.#all].map(({ done }) => done));
  }
}

/** A run timeout bounds the wait for a master that cannot store it, not the way of a result that moves. */
function patienceOf({ job }: Entry, micros: number): number {
  const { runMs } = job.timeouts;
  const left = runMs === 0 ? limits.storePatienceMs : runMs - micros / 1_000;
  return Math.min(limits.storePatienceMs, Math.max(patienceLeastMs, left));
}
