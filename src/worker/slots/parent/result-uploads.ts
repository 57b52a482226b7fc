// Tracks a slot's result uploads. Cancelling an attempt aborts its upload. Otherwise the attempt would hold the
// worker's resources for as long as no master can store the result. The upload of a command's files is aborted only
// while they cannot be stored.

import { endReasons } from "../../../protocol/model.ts";
import type { SlotAttempt, SlotOutcome } from "../executor.ts";
import type { SentAttempt } from "./attempt-queue.ts";
import type { FileAnswers } from "./file-answers.ts";
import { commandItem } from "./command-items.ts";
import { storedItem } from "./outcome-items.ts";
import type { SlotSupport } from "./slot-support.ts";
import type { SlotOutputs, SlotValue } from "../common/wire.ts";

export type UploadSupport = Pick<
  SlotSupport,
  "log" | "workerId" | "storeResult" | "forgetResults" | "onUnstored"
>;

export interface UploadHandlers {
  /** The slot's folder. */
  readonly folder: string;
  readonly files: FileAnswers;
  /** The slot is stopped by force. */
  readonly isForced: () => boolean;
  readonly onCopying?: ((given: SlotAttempt) => void) | undefined;
  readonly onDone: (item: SlotOutcome) => void;
}

interface Stored {
  readonly entry: SentAttempt;
  readonly ending: AbortController;
  done: Promise<void>;
  /** The leader responded that it cannot store the result. */
  waits: boolean;
  isStalled?: boolean;
  /** These are a command's files, which its job keeps after a cancel too. */
  readonly isKept: boolean;
  /** A drain's deadline has passed. */
  isOverdue?: boolean;
  code: number | undefined;
}

/** The minimum retry period, even if the run timeout has almost expired. */
const retryForMsMin = 10_000;

export class ResultUploads {
  readonly #support: UploadSupport;
  readonly #handlers: UploadHandlers;
  readonly #all = new Map<SlotAttempt, Stored>();

  constructor(support: UploadSupport, handlers: UploadHandlers) {
    this.#support = support;
    this.#handlers = handlers;
  }

  get size(): number {
    return this.#all.size;
  }

  begin(entry: SentAttempt, said: SlotValue | SlotOutputs): void {
    const { onUnstored } = this.#support;
    const { folder, files } = this.#handlers;
    const { task, attempt } = entry.given;
    const at = { job: entry.job.number, task, attempt };
    const ending = new AbortController();
    const done = Promise.resolve();
    const isKept = said.kind === "outputs";
    const stored: Stored = { entry, ending, done, isKept, waits: false, code: undefined };
    this.#all.set(entry.given, stored);
    const context = {
      ...this.#support,
      folder,
      files: () => files.filesOf(entry),
      isForced: this.#handlers.isForced,
      cancelled: () => stored.code,
      wishes: {
        signal: ending.signal,
        retryForMs: retryTimeOf(entry, said.micros),
        scratch: entry.job.scratch === true,
        onCopying: () => this.#handlers.onCopying?.(entry.given),
        onWaits: (why: string) => {
          stored.waits = true;
          onUnstored(at, why);
        },
      },
    };
    const item =
      said.kind === "value" ? storedItem(entry, said, context) : commandItem(entry, said, context);
    stored.done = item.then((ended) => {
      this.#all.delete(entry.given);
      files.ended(entry);
      if (stored.waits) onUnstored(at, undefined);
      this.#handlers.onDone(ended);
    });
  }

  /** Aborts one upload. A drain aborts only uploads that the leader has failed to store. */
  cancel(given: SlotAttempt, code: number): void {
    const stored = this.#all.get(given);
    if (!stored) return;
    if ((code === endReasons.drained.code || stored.isKept) && !stored.waits && !stored.isStalled) {
      stored.isOverdue = true;
      return;
    }
    stored.code ??= code;
    stored.ending.abort(new Error("the result is no longer needed"));
  }

  stall(given: SlotAttempt, on: boolean): void {
    const stored = this.#all.get(given);
    if (!stored) return;
    stored.isStalled = on;
    // A task that was told to stop may still have returned a result.
    const code = stored.isOverdue ? endReasons.drained.code : stored.entry.verdict?.code;
    if (on && code !== undefined) this.cancel(given, code);
  }

  async settled(): Promise<void> {
    await Promise.all([...this.#all.values()].map(({ done }) => done));
  }
}

/** The run timeout limits retries after storage failures. It does not limit an upload in progress. */
function retryTimeOf({ job }: SentAttempt, micros: number): number {
  const { runMs } = job.timeouts;
  return runMs === 0 ? Infinity : Math.max(retryForMsMin, runMs - micros / 1_000);
}
