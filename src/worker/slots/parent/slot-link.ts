// The interfaces between a shared slot (shared-slot.ts) and the environment in which its attempts run. That environment
// is either a dedicated process (process-link.ts), or the application's process around a hosted worker. Only the first
// can be killed, so the link decides what happens when an attempt misbehaves.

import type { ReadonlyTransientMap } from "../../../lib/transient-map.ts";
import type { SlotHandlers, SlotOutcome } from "../executor.ts";
import type { FromSlot, SharedNews, ToSlot } from "../common/wire.ts";
import type { SentAttempt, Verdict } from "./attempt-queue.ts";
import type { ServiceHandlers, SlotServices } from "./slot-services.ts";

export interface SlotLink {
  readonly services: SlotServices;
  readonly pid: number | undefined;
  readonly ownBytes: number | undefined;
  /** It takes no more attempts, permanently. */
  readonly isRetiring: boolean;
  /** The worker has stopped reading from the slot. */
  readonly isPaused: boolean;
  /**
   * Whether an attempt may be retried apart from the slot's other attempts, to find which one blocked the event loop
   * (H4).
   */
  readonly canIsolate: boolean;
  send(message: ToSlot): void;
  /** How long an aborted attempt has to settle before `overdue` is called. */
  graceMsOf(verdict: Verdict): number;
  overdue(entry: SentAttempt, verdict: Verdict): void;
  /** Stops waiting for an aborted attempt that the link cannot kill. */
  abandon?(entry: SentAttempt): void;
  /** Called when the agent cancels an attempt. */
  cancelled?(code: number, graceMs: number): void;
  /** Called when an aborted attempt has ended. */
  settled?(entry: SentAttempt): void;
  /** Called when a module or a `setup` has timed out. */
  hung?(why: string): void;
  /** Called at each tick while a ping is unanswered. */
  silent(forMs: number, isPreparing: boolean): void;
  handOver(on: boolean): void;
  stop(force: boolean): void;
  stopAfterRecording?(): void;
}

/** The side of the slot that a link calls. */
export interface LinkedSlot
  extends ServiceHandlers, Pick<SlotHandlers, "onReady" | "onOverdue" | "onExit"> {
  /** The attempts that have not ended, by their numbers. */
  readonly open: ReadonlyTransientMap<number, SentAttempt>;
  readonly givenCount: () => number;
  readonly isLoading: () => boolean;
  readonly onMessage: (message: FromSlot | SharedNews) => void;
  /** Ends an attempt that has not settled. `itemOf` gets the time since it was given. */
  readonly giveUp: (entry: SentAttempt, itemOf: (micros: number) => SlotOutcome) => void;
  /** Delivers the outcomes of the preceding calls. */
  readonly flush: () => void;
  readonly onRetiring: () => void;
  /** Call this when all attempts have ended, and no message can follow. */
  readonly onGone: () => void;
}
