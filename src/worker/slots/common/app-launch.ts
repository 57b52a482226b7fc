// How a slot's process learns which app to load, and what it tells the worker about that app. Such a slot loads the
// module before it says `ready`, so a module that cannot be loaded fails no attempt.

import { createHash } from "node:crypto";
import type { SlotAttempt } from "../executor.ts";

/** This variable holds the JSON of an `AppOrder`. */
export const appEnvName = "SKEIN_SLOT_APP";
/** This variable holds the slot's folder, if that is not its working directory. */
export const folderEnvName = "SKEIN_SLOT_FOLDER";

export interface AppLaunch {
  /** The slot's working directory. */
  readonly dir: string;
  readonly nodeFlags: readonly string[];
  /** Reads the app's env files. */
  readonly variables?: () => AppVariables;
  readonly order: AppOrder;
  /** How long a process may take to clean up. */
  readonly graceMs?: number | undefined;
  readonly onOutput?: OnAppOutput | undefined;
}

/** The worker's own variables take precedence over these. */
export interface AppVariables {
  readonly env: Readonly<Record<string, string>>;
  /** They set the variables that must wait until Node has started. */
  readonly nodeFlags: readonly string[];
}

/** Receives what the app's processes print, in complete lines, with the attempt that printed it if that is known. */
export type OnAppOutput = (
  stream: "stdout" | "stderr",
  lines: Uint8Array,
  attempt?: AppAttempt,
) => void;

export interface AppAttempt {
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  /** The name of the task. */
  readonly name: string;
  readonly callerId: string | undefined;
}

export interface AppFailure extends AppAttempt {
  /** The name of the end reason. */
  readonly reason: string;
  /** The error's name, message and stack. */
  readonly error: string;
}

export function appAttemptOf({ job, task, attempt }: SlotAttempt): AppAttempt {
  const callerId = job.callerId && job.callerId !== job.id ? job.callerId : undefined;
  return { job: job.id, task, attempt, name: job.task, callerId };
}

export interface AppOrder {
  /** The real path of the module. */
  readonly file: string;
  /** What the worker has announced. Without it, the slot describes the module and runs nothing. */
  readonly announced?: {
    readonly app: string;
    readonly namesHash: string;
    /** The hash of its files and settings. */
    readonly codeHash: string;
  };
}

/** What a module exports. The values are a user's, and nothing has checked them yet. */
export interface AppExports {
  /** The options of each `defineApp`. A function is the text "[function]". */
  readonly apps: readonly Readonly<Record<string, unknown>>[];
  readonly tasks: readonly ExportedTask[];
  /** The names of the exported commands, which an app does not offer. */
  readonly commands: readonly string[];
  /** The names of all exports. */
  readonly names: readonly string[];
  /** The module's top level has tried to enqueue a job. */
  readonly enqueuesOnLoad?: boolean;
}

export interface ExportedTask {
  readonly name: string;
  readonly policy: unknown;
  readonly hasRun: boolean;
  readonly hasUndo?: boolean;
  readonly hasSchema?: boolean;
}

export const functionText = "[function]";

export function hashOfNames(tasks: readonly { readonly name: string }[]): string {
  const names = tasks.map(({ name }) => name).toSorted();
  return createHash("sha256").update(names.join("\n")).digest("hex");
}
