// What all slots of a worker share.

import type { Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { AttemptLogs } from "./attempt-logs.ts";
import type { MemoryWatch } from "./memory-watch.ts";
import type { RealPipes } from "./real-pipes.ts";
import type { SlotCode } from "./wire.ts";

export type StoreSource = { readonly file: string } | { readonly bytes: Uint8Array };

/** What may end the storing of a result before it is stored, and who hears why it waits. */
export interface StoreWishes {
  readonly signal?: AbortSignal;
  readonly patienceMs?: number;
  readonly onWaits?: (why: string) => void;
}

/** Keeps a result or output as a payload. A file is the caller's again (to remove) when it resolves. */
export type StoreResult = (
  source: StoreSource,
  encoding: "json" | "bytes",
  wishes: StoreWishes,
) => Promise<{ hash: string; size: number }>;

/** An attempt that ran, and why its result is not stored yet; undefined: it is, or it is not wanted any more. */
export type OnUnstored = (
  attempt: { readonly job: number; readonly task: number; readonly attempt: number },
  why: string | undefined,
) => void;

/** Outcomes that would name these hashes will not be told after all. */
export type ForgetResults = (hashes: readonly string[]) => void;

export interface SlotSupport {
  readonly dataDir: string;
  readonly workerId: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly logs: AttemptLogs;
  readonly memory: MemoryWatch;
  readonly pipes: RealPipes;
  readonly recycleAfter: number;
  /** The worker was told to end. */
  readonly isLeaving: () => boolean;
  readonly storeResult: StoreResult;
  readonly forgetResults: ForgetResults;
  readonly onUnstored: OnUnstored;
  /**
   * Rejects when the code cannot be had now, through no fault of the task. What a command reads on stdin is put into
   * the slot's folder, and goes with it.
   */
  codeOf(job: JobDescriptor, folder: string): Promise<SlotCode>;
}
