// The services that all slots of a worker share.

import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import type { JobDescriptor, UnstoredResult } from "../../../protocol/messages.ts";
import type { Labels } from "../../../protocol/model.ts";
import type { Devices } from "../../../protocol/model/workers.ts";
import type { AttemptLogs } from "../../logs/attempt-logs.ts";
import type { StoreResultOptions } from "../../payloads/results.ts";
import type { OpenTaskFiles } from "../../payloads/task-files.ts";
import type { ResultSource } from "../../payloads/upload.ts";
import type { AppLaunch } from "../common/app-launch.ts";
import type { PreparedEnvironment } from "../common/prepared-environment.ts";
import type { RealPipes } from "../common/real-pipes.ts";
import type { SlotCode } from "../common/wire.ts";
import type { LocalInputs } from "./local-inputs.ts";
import type { MemoryWatch } from "./memory-watch.ts";
import type { SandboxOptions } from "./sandbox.ts";
import type { UseWatch } from "./use-watch.ts";
import type { OnFollowUps } from "./follow-ups.ts";

/** Stores a result or output as a payload. The caller may remove a source file once this resolves. */
export type StoreResult = (
  source: ResultSource,
  encoding: "json" | "bytes",
  wishes: StoreResultOptions,
) => Promise<{ hash: string; size: number }>;

/** Reports why an attempt or its result waits. An undefined `why` means that the wait is over. */
export type OnUnstored = (attempt: Omit<UnstoredResult, "why">, why: string | undefined) => void;

/** Releases payloads whose outcomes will not be reported after all. */
export type ForgetResults = (hashes: readonly string[]) => void;

/** Returns `SKEIN_URL` and `SKEIN_TOKEN` for an attempt, or nothing if the masters gave this worker no key. */
export type IssueTaskToken = (attempt: TaskTokenClaims) => Promise<Labels>;

/** Issues task tokens synchronously, so that signing one does not delay the start of a short command. */
export interface TaskTokens {
  readonly url: string;
  sign(attempt: TaskTokenClaims): string;
}

export interface SlotSupport {
  readonly dataDir: string;
  readonly workerId: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly logs: AttemptLogs;
  readonly memory: MemoryWatch;
  readonly use: UseWatch;
  readonly pipes: RealPipes;
  /** All that the worker offers. */
  readonly devices?: Devices | undefined;
  readonly sandbox?: SandboxOptions | undefined;
  /** How a slot of the worker's app is started now. */
  readonly app?: (() => AppLaunch | undefined) | undefined;
  readonly recycleAfter: number;
  readonly recycleAgeMs: number;
  /** Whether the worker is draining. */
  readonly isLeaving: () => boolean;
  /** How long attempts have to end if their slot is drained or reloaded now. */
  readonly graceMs?: (() => number | undefined) | undefined;
  readonly storeResult: StoreResult;
  readonly forgetResults: ForgetResults;
  readonly onUnstored: OnUnstored;
  readonly onFollowUps: OnFollowUps;
  readonly openFiles: OpenTaskFiles;
  readonly issueTaskToken: IssueTaskToken;
  /** Resolves to undefined if commands must do without task tokens. Never rejects. */
  readonly openTaskTokens: () => Promise<TaskTokens | undefined>;
  readonly inputs: LocalInputs;
  /** The job's environment, if it has one. It is ready before a slot starts, and stays until the slot exits. */
  readonly environmentOf: (job: JobDescriptor) => PreparedEnvironment | undefined;
  /** Takes the output of a build, which has no log of its own. */
  readonly divert?: (stream: "stdout" | "stderr", bytes: Uint8Array) => void;
  /**
   * Fetches a job's code, and writes a command's stdin file into the slot's folder. Rejects if either is
   * unavailable, which is not the task's fault.
   */
  codeOf(job: JobDescriptor, folder: string): Promise<SlotCode>;
}
