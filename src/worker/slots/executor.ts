// The contract between the agent, which decides what runs when, and the slots, which run it.
//
// A slot is a child process that runs attempts one at a time. The agent queues attempts on it, and the slot
// reports outcomes in batches. The contract uses callbacks instead of promises, so the simulator can drive
// the agent with fake slots.
//
// - A slot accepts attempts of any job with the code and needs that it was started for. Both sides identify an
//   attempt by the identity of the object that was passed to `give`.
// - Every attempt given to a slot ends in exactly one outcome or one drop.
// - A slot that dies reports an outcome for the running attempt, drops the rest, and then calls `onExit`
//   once. It is given nothing after that.
// - No process outlives its slot. The process group is killed when the slot exits or the worker dies (W7).
// - The slot of a replica (`JobDescriptor.serves`) is given one attempt, and runs it until it is cancelled or
//   fails.
// - A shared slot (`JobDescriptor.perSlot`) runs all its attempts at once. If it dies, each of them has an outcome.

import type { LongStep } from "../../protocol/model/steps.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { JobDescriptor, Round, ServingReplica } from "../../protocol/messages.ts";
import type { BatchOrder } from "../../protocol/model/batching.ts";
import type { RangeOrigin } from "../../protocol/model.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import type { Devices } from "../../protocol/model/workers.ts";
import type { UnstoredReason } from "../../protocol/compute/cache.ts";

/** One attempt for a slot. `input` is a line of JSON without its line end, references resolved. */
export interface SlotAttempt {
  readonly job: JobDescriptor;
  readonly task: number;
  readonly attempt: number;
  readonly fence: number;
  readonly input: Uint8Array;
  /** Set for a member of a gang. Its slot has no other attempt. */
  readonly round?: Round | undefined;
  /** These three have the same meaning as in `StartRange`. */
  readonly failures?: number | undefined;
  readonly origin?: RangeOrigin | undefined;
  readonly hasHistory?: boolean | undefined;
  /** Set for all attempts of an input batch. */
  readonly batch?: GivenBatch | undefined;
}

/** The slot's methods receive only the head, and then apply to the entire batch. Each attempt has its own outcome. */
export interface GivenBatch {
  readonly order: BatchOrder;
  readonly head: SlotAttempt;
  readonly others: readonly SlotAttempt[];
  /** The end reasons of the attempts whose tasks have been cancelled. */
  readonly cancelled: ReadonlyMap<SlotAttempt, number>;
}

/** Whether the attempt is in a batch whose head is another one. */
export function isBehindHead(given: SlotAttempt): boolean {
  return given.batch !== undefined && given.batch.head !== given;
}

/** A value is JSON, or a stored payload if `storedBit` is set. */
export interface SlotOutcome extends OutcomeItem {
  readonly given: SlotAttempt;
  readonly files?: HeldFiles;
}

/** The worker's own links to a command's stored files. If neither method is called, the next worker keeps them. */
export interface HeldFiles {
  remove(): void;
  /** Moves them to `kept/`. */
  keep(): void;
}

export interface SlotHandlers {
  /** The slot can take attempts. `setup(ctx)` runs with the first one. */
  readonly onReady: () => void;
  /** Outcomes, in order of completion. */
  readonly onOutcomes: (outcomes: readonly SlotOutcome[]) => void;
  /** The attempt has finished, but its outcome is delayed until its result is replicated. The slot can run another. */
  readonly onCopying?: (given: SlotAttempt) => void;
  /** The slot cannot attribute output to its jobs. It requests a `drop`, and then runs one job at a time. */
  readonly onMixedOutput?: () => void;
  /** Attempts that the slot gives back without starting them. */
  readonly onDropped: (attempts: readonly SlotAttempt[]) => void;
  /** Names the running attempt, at most once every 50 ms. Short attempts are not reported. */
  readonly onStarted: (given: SlotAttempt) => void;
  readonly onProgress: (given: SlotAttempt, percent: number, message?: string) => void;
  /** The attempt has printed or used the CPU, or a build for it has advanced. This may be very frequent. */
  readonly onActive?: (given: SlotAttempt, sign: "hasPrinted" | "hasAdvanced") => void;
  /** The attempt begins or ends a wait for the worker to fetch or store data. Such waits may overlap. */
  readonly onTransfer?: (given: SlotAttempt, on: boolean) => void;
  /** Repeated while a step's function runs, from its first second on. */
  readonly onLongStep?: (given: SlotAttempt, step: LongStep) => void;
  /** An attempt that cannot be killed is still running long after it was aborted with this end reason (H8). */
  readonly onOverdue?: (given: SlotAttempt, code: number) => void;
  /** A shared slot stops accepting attempts because it is retiring or blocked, or resumes once it is unblocked. */
  readonly onTaking?: (isTaking: boolean) => void;
  /** Repeated while the inspector of the slot's process is open and its event loop responds. */
  readonly onInspector?: (isOpen: boolean) => void;
  /** The slot begins or ends its wait for the job's environment. */
  readonly onPreparing?: (on: boolean) => void;
  /** The attempt has done something that keeps its result out of the cache. This comes before its outcome. */
  readonly onUncacheable?: (given: SlotAttempt, why: UnstoredReason) => void;
  /** The attempt was told to stop while it ran, so a success may be incomplete. This comes before its outcome. */
  readonly onInterrupted?: (given: SlotAttempt) => void;
  /** A replica has become ready, or its health has changed. */
  readonly onServing?: (serving: Serving) => void;
  /** A replica's recent CPU usage, in thousandths of a core. */
  readonly onLoad?: (cpu: number) => void;
  readonly onExit: (reason: string) => void;
}

export type Serving = Omit<ServingReplica, "job" | "task" | "attempt">;

export interface Slot {
  readonly id: number;
  readonly pid: number | undefined;
  /** The process's private memory. Undefined on platforms where it cannot be read. */
  readonly ownBytes?: number | undefined;
  /** Queues attempts behind those already given. */
  give(attempts: readonly SlotAttempt[]): void;
  /** Gives back all attempts that have not started. Each call gets one `onDropped`, which may be empty. */
  drop(): void;
  /**
   * Cancels one attempt. A waiting attempt ends with `code`. For a running attempt, `ctx.signal` is aborted
   * (a command gets SIGTERM), and the process group is killed after `graceMs`, or once its finished step is recorded.
   */
  cancel(given: SlotAttempt, code: number, graceMs: number): void;
  /** Says that one attempt of a batch will end with `code`. The batch continues. */
  discard?(given: SlotAttempt, code: number): void;
  /** Ends an overdue attempt with the reason of its abort, although its code is still running. */
  abandon?(given: SlotAttempt): void;
  /** Marks the running attempt as waiting for a child, or clears the mark. It does not count as silent meanwhile. */
  sleep?(given: SlotAttempt, on: boolean): void;
  /** Marks the attempt's result as blocked on a failing store. Such a result is abandoned at a drain's deadline. */
  stall?(given: SlotAttempt, on: boolean): void;
  /**
   * Exits once idle, or immediately with `force`, which kills the running attempt. A shared slot waits at most
   * `limits.retireMs`. `onExit` follows.
   */
  stop(force: boolean): void;
  /** Ends the slot as soon as all of its finished steps have been recorded. An app may still clean up. */
  stopAfterRecording?(): void;
}

export interface DeviceLease {
  readonly names: Devices;
  /** For a gang member, the devices of all members on this worker, in rank order. Otherwise the same as `names`. */
  readonly visible: Devices;
  /** Signals that the slot's processes are expected to exit now. */
  ending(): void;
  /** Signals that the processes have exited. `onExit` implies this, but is delayed until the results are stored. */
  release(): void;
}

export interface LeasingJob extends JobDescriptor {
  readonly lease?: DeviceLease;
}

/** Starts slots. One slot serves one job descriptor's code; slots are kept warm by the agent. */
export interface Executor {
  start(job: LeasingJob, id: number, handlers: SlotHandlers): Slot;
}

/** The operations that a drain needs on all slots whose attempts may have steps. */
export interface SteppingSlots {
  /**
   * Starts or stops handing attempts over between two steps. A start also settles all provisional suspensions, and
   * stops each process of the app once it is idle.
   */
  handOver(on: boolean): void;
  readonly owesFollowUps: boolean;
  /** A process of the app has yet to exit. */
  readonly isAppStopping?: boolean;
}

/** The version of an app that the slots run now. */
export interface AppOffer {
  readonly manifest: Manifest;
  /** Only the name of the task counts, so that an app keeps its jobs when it is renamed. */
  offers(task: string): boolean;
}

/** A slot starts nothing while this many results wait to be stored. More could fill the disk. */
export const uploadsMax = 4;
