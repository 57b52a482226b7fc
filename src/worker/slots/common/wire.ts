// The messages between a worker and a slot on fd 3. A frame is a 4-byte big-endian length and a MessagePack
// array of messages. Attempts are identified by a per-slot sequence number, so neither side looks up tasks.
// Inputs and outcomes are sent as blocks of bytes (W11).
//
// A running worker starts its slots from the files on disk, so either side may be of the previous release. No field
// may move or disappear while that release reads it.

import type { NamedFiles } from "../../../protocol/compute/facts.ts";
import type { LayoutEntry } from "../../../values/layout.ts";
import type { Round } from "../../../protocol/messages.ts";
import type { BatchOrder } from "../../../protocol/model/batching.ts";
import type { readVariables } from "../../../files/variables-file.ts";
import { endReasons } from "../../../protocol/model.ts";
import type {
  Amounts,
  CommandCode,
  Labels,
  RangeOrigin,
  TaskError,
} from "../../../protocol/model.ts";
import type { LongStep } from "../../../protocol/model/steps.ts";
import type { TaskToken, SlotAnswer, SlotQuestion, SlotRead } from "./file-questions.ts";

// ── worker to slot ───────────────────────────────────────────────────────────────────────

export type SlotCode =
  | { readonly kind: "function"; readonly file: string }
  | (Omit<CommandCode, "pieces"> & {
      /** A file that every attempt reads from the start as its stdin. It overrides `stdin`. */
      readonly stdinFile?: string | undefined;
      /** The command builds a layer, so its files go into `cwd`, and it has no result. */
      readonly isBuild?: boolean;
    });

/** The job of the attempts that follow, unless they name their own. It is always sent first. */
export interface SlotJob {
  readonly kind: "job";
  readonly job: string;
  readonly name: string;
  readonly code: SlotCode;
  readonly labels: Labels;
  readonly finalErrors: readonly string[];
  readonly attemptsMax?: number | undefined;
  readonly worker: string;
  /** W3C trace context of the job's submit, if it had one. */
  readonly traceparent?: string | undefined;
  /** The worker answers questions about files. Every supported release says so. */
  readonly answers?: true;
  /**
   * The variables of the job's environment. The process does not start with them, because they would reach the
   * sandbox's programs.
   */
  readonly variables?: Labels;
  /**
   * Set for a command of --here, in which case `code.argv` is ignored. The worker reads the variables for a slot in a
   * sandbox.
   */
  readonly here?: {
    readonly argv: readonly string[];
    readonly saved?: ReturnType<typeof readVariables>;
  };
  /** The command can be resumed, so its successes need a record of the files that it names. */
  readonly recordsFiles?: true;
  /** The full CPUs that a command reserves. */
  readonly cpus?: number;
  /** The value is the same for all jobs of a slot. */
  readonly isCached?: boolean | undefined;
  /** Whether a hook made the job. Like `attemptsMax` and the fields below, it comes with a function's `GivenJob`. */
  readonly isHook?: boolean | undefined;
  /** The cluster's feature level. */
  readonly featureLevel?: number | undefined;
  /** The worker runs 0.11.0, so it passes the end `parked` to any master. */
  readonly predatesParking?: boolean | undefined;
  /** The run timeout of a function, or 0 for none. The worker enforces it. */
  readonly runMs?: number | undefined;
  /** These three are as in `JobDescriptor`. A command has only `queue`. */
  readonly queue?: string | undefined;
  readonly createdWall?: number | undefined;
  readonly callerId?: string | undefined;
  /** It is "" if the job has none, and undefined if the leader or the worker runs 0.11.0. */
  readonly tenant?: string | undefined;
}

/** Attempts first … first + tasks.length - 1, to run in this order. */
export interface SlotGive {
  readonly kind: "give";
  readonly first: number;
  readonly tasks: readonly number[];
  readonly attempts: readonly number[];
  readonly fences: readonly number[];
  /** The counted failures of each task so far. Absent if all are first attempts. */
  readonly failures?: readonly number[];
  /** The origin of each task. Absent if none has one. */
  readonly origins?: readonly (RangeOrigin | null)[];
  /** Whether each task has a history, or null if its order does not say. Absent if all are first attempts without an origin. */
  readonly histories?: readonly (boolean | null)[];
  /** The JSON of the `GivenJob`s that the attempts belong to, in order. All have the code of the last `job`. */
  readonly jobs?: string;
  /** One for each attempt. A function that gets none asks for its task token. */
  readonly passes?: readonly TaskToken[];
  /** Lines of JSON, each ended by a newline, one per attempt. */
  readonly inputs: Uint8Array;
  /** Set for a member of a gang, which comes alone. */
  readonly round?: SlotRound;
  /** The input batches among the attempts, each with the number of its head. Its other attempts follow that one. */
  readonly batches?: readonly (BatchOrder<string> & { readonly seq: number })[];
}

/** The task of one attempt in a batch has been cancelled, so the attempt ends with `code` when the batch does. */
export interface SlotDiscard {
  readonly kind: "discard";
  readonly seq: number;
  readonly code: number;
}

/** A job, and how many of the next attempts belong to it. */
export type GivenJob = readonly [
  count: number,
  id: string,
  name: string,
  labels: Labels,
  finalErrors: readonly string[],
  traceparent: string | null,
  attemptsMax: number,
  isHook: boolean | null,
  stepsVersion: 2,
  queue: string,
  createdWall: number,
  callerId: string,
  splitsValues: true,
  runMs: number,
  hasStepOptions: true,
  featureLevel: number,
  knowsParking?: true,
  tenant?: string | null,
];

/** The jobs in a message, each with its number of attempts. `last` is the last `job` message. */
export function jobsOf({ jobs, tasks }: SlotGive, last: SlotJob): [SlotJob, number][] {
  if (jobs === undefined) return [[last, tasks.length]];
  const { code, worker, isCached } = last;
  const all: [SlotJob, number][] = [];
  // The worker wrote this text.
  for (const given of JSON.parse(jobs) as GivenJob[]) {
    const [count, id, name, labels, finalErrors, trace, attemptsMax, isHook] = given;
    const traceparent = trace ?? undefined;
    const job = {
      kind: "job",
      job: id,
      name,
      code,
      labels,
      finalErrors,
      attemptsMax,
      worker,
      traceparent,
      isCached,
      isHook: isHook ?? undefined,
      queue: given[9],
      createdWall: given[10],
      callerId: given[11],
      runMs: given[13],
      featureLevel: given[15],
      predatesParking: given[16] === undefined,
      tenant: given[17] ?? undefined,
    } as const;
    all.push([job, count]);
  }
  return all;
}

export interface SlotRound extends Round {
  /** How long another member's worker may take to prepare the environment. */
  readonly prepareMs: number;
  /** What each member needs. */
  readonly amounts: Amounts;
  readonly attemptsMax: number;
}

/**
 * Drops the unstarted attempts up to `seq`. This goes to the watchdog thread on fd 4, which responds with
 * `dropped` even while a task blocks the main thread.
 */
export interface SlotWithdraw {
  readonly kind: "withdraw";
  readonly seq: number;
}

/** Aborts one attempt. A waiting attempt ends in a row with `code`. A running one has its signal aborted. */
export interface SlotAbort {
  readonly kind: "abort";
  readonly seq: number;
  readonly code: number;
  readonly reason: string;
  /** After this long a command's group is killed; a function's is killed by the worker. */
  readonly graceMs: number;
  /** Only announces the abort, which follows when the attempt has no extension left (T7). */
  readonly isPostponed?: true;
}

export const timeoutCodes = [endReasons.runTimeout.code, endReasons.silenceTimeout.code];

/** Starts or stops handing attempts over between two steps. The slot answers a start with its last `followUps`. */
export interface SlotDrain {
  readonly kind: "drain";
  readonly on: boolean;
}

/** Tells the slot to exit. */
export interface SlotStop {
  readonly kind: "stop";
}

/** Asks a shared slot for a `pong`, which shows that its event loop is not blocked. */
export interface SlotPing {
  readonly kind: "ping";
}

export type ToSlot =
  | SlotPing
  | SlotJob
  | SlotGive
  | SlotAbort
  | SlotDiscard
  | SlotDrain
  | SlotStop
  | SlotAnswer;

// ── slot to worker ───────────────────────────────────────────────────────────────────────

export interface SlotReady {
  readonly kind: "ready";
}

/** The only message of a slot that was started to describe an app. It has the JSON of `AppExports`. */
export interface SlotDescribed {
  readonly kind: "described";
  readonly json: string;
}

/** Sent before and after loading the module. An exit in between is blamed on the module. */
export interface SlotLoading {
  readonly kind: "loading";
  readonly on: boolean;
}

/** How long an attempt has been in its phase. The watchdog thread sends this on fd 4. */
export interface SlotRunning {
  readonly kind: "running";
  readonly seq: number;
  readonly phase: number;
  readonly forMs: number;
}

/** Outcomes of attempts (rows.ts). */
export interface SlotRows {
  readonly kind: "rows";
  readonly bytes: Uint8Array;
}

/** A result that is too large for a row, or that names stored files. Above 64 KiB it is in a file. */
export interface SlotValue {
  readonly kind: "value";
  readonly seq: number;
  readonly micros: number;
  readonly value: { readonly bytes: Uint8Array } | { readonly file: string };
  readonly names?: readonly { readonly hash: string; readonly size: number }[];
}

/** A command has left files. They lie directly in the slot's folder, and the worker takes them. */
export interface SlotOutputs {
  readonly kind: "outputs";
  readonly seq: number;
  readonly micros: number;
  readonly stdout: string;
  readonly files: readonly {
    readonly name: string;
    readonly file: string;
    readonly size?: number;
  }[];
  readonly layout?: readonly LayoutEntry[];
  readonly stdoutBytes?: number;
  /** An archive of the files that are not outputs. */
  readonly kept?: string;
  /** Set if the attempt has not succeeded. It then has no outputs. */
  readonly failure?: { readonly code: number; readonly error: string };
  /** The attempt's entire folder, if its files could not be handed over. */
  readonly left?: string;
}

/** A command has exited, and its files are being packed, which may outlast the grace period of an abort. */
export interface SlotPacking {
  readonly kind: "packing";
  readonly seq: number;
}

/** Precedes the outcome of a measured attempt. An unknown time is NaN, and an unknown peak is 0. */
export interface SlotUsed {
  readonly kind: "used";
  readonly seq: number;
  readonly runMs: number;
  readonly cpuMs: number;
  readonly peakBytes: number;
}

/** Precedes a success of a map's command. */
export interface SlotNamed {
  readonly kind: "named";
  readonly seq: number;
  readonly named: NamedFiles;
}

/** The running attempt has used the CPU in the last few seconds. */
export interface SlotComputing {
  readonly kind: "computing";
  readonly seq: number;
}

/** Captured output of an attempt. */
export interface SlotLog {
  readonly kind: "log";
  readonly seq: number;
  readonly stream: "stdout" | "stderr";
  readonly bytes: Uint8Array;
  /** A command's stdout before masking, if that has changed it. */
  readonly unmasked?: Uint8Array;
  /** The step whose function printed it. */
  readonly step?: string;
}

export interface SlotProgress {
  readonly kind: "progress";
  readonly seq: number;
  readonly percent: number;
  readonly message?: string;
}

/** Unlike progress, this does not reset the idle timeout. */
export interface SlotLongStep {
  readonly kind: "longStep";
  readonly seq: number;
  readonly step: LongStep;
}

export interface SlotDropped {
  readonly kind: "dropped";
  readonly seqs: readonly number[];
}

/** The process group of the command that runs now; 0 when none does. */
export interface SlotGroup {
  readonly kind: "group";
  readonly pid: number;
}

/** The slot got SIGTERM or SIGINT during this attempt, perhaps along with its whole service. */
export interface SlotInterrupted {
  readonly kind: "interrupted";
  readonly seq: number;
}

/** The slot is about to exit on purpose. */
export interface SlotLeaving {
  readonly kind: "leaving";
  readonly reason: string;
  /** Its app cleans up first. No attempt starts or ends meanwhile. */
  readonly cleansUp?: boolean;
}

/** A slot repeats this while its inspector is open, and sends it once more when that closes. */
export interface SlotInspector {
  readonly kind: "inspector";
  readonly isOpen: boolean;
}

export const inspectorHeartbeatMs = 250;

/** What became of the functions that provisional suspensions have abandoned, by the numbers of their attempts. */
export interface SlotFollowUps {
  readonly kind: "followUps";
  readonly idle: readonly number[];
  readonly late: readonly (readonly [seq: number, name: string])[];
  /** The slot is no longer watching any other abandoned function. */
  readonly isLast?: true;
}

/** The messages that only a shared slot sends. */
export type SharedNews =
  | { readonly kind: "pong" }
  /** The module or the `setup` of the task with this name has begun to run, or has ended. */
  | { readonly kind: "preparing"; readonly name: string; readonly phase: number }
  | { readonly kind: "prepared"; readonly name: string; readonly isReady: boolean }
  /** The slot should be recycled. */
  | { readonly kind: "unfit"; readonly reason: string }
  /** An uncaught error. `seq` is 0 if it belongs to no attempt. */
  | { readonly kind: "broken"; readonly seq: number; readonly error: TaskError };

export type FromSlot =
  | SlotReady
  | SlotLoading
  | SlotRunning
  | SlotRows
  | SlotValue
  | SlotOutputs
  | SlotPacking
  | SlotQuestion
  | SlotRead
  | SlotUsed
  | SlotNamed
  | SlotComputing
  | SlotLog
  | SlotProgress
  | SlotLongStep
  | SlotDropped
  | SlotGroup
  | SlotInterrupted
  | SlotFollowUps
  | SlotInspector
  | SlotLeaving;

/** Results up to this size go through the pipe. Larger ones are passed as files. */
export const pipeBytesMax = 64 * 1024;
