// What the code of a slot needs from the environment in which it runs. A slot's own process has one scope
// (process-scope.ts). An application's process has one for each hosted worker, and Skein owns nothing else in that
// process.

import { getEventListeners } from "node:events";
import { asError } from "../../../lib/as-error.ts";
import type { LogFields, LogLevel } from "../../../lib/log.ts";
import type { codecMark, ValueCodec } from "../../../values/codec.ts";
import type { InputIssue } from "../common/input-issues.ts";
import type { SlotJob } from "../common/wire.ts";
import type { TaskChanges } from "../../../options/policy.ts";
import type { ErrorClass } from "../../steps/error-shape.ts";
import type { SkeinScope } from "./slot-skein.ts";
import type { Wrap } from "./slot-wrap.ts";

export interface SlotScope extends SkeinScope {
  /** Undefined in the slot of a bundle. */
  readonly app: { readonly wrap: Wrap | undefined } | undefined;
  /** Where large results and put files are written. Without it, values stay in memory. */
  readonly folder: string | undefined;
  /** The signal of `setup`. */
  readonly end: SlotEnd;
  /** This and `warn` write to the log of the attempt whose code is being executed. */
  readonly log: SlotTaskLog;
  warn(line: string): void;
  /** Finds a task or its undo. `file` is that of the job's code. @throws ModuleProblem */
  load(file: string, name: string): Promise<TaskDefinition>;
  /** The `codeDigest` of the job's steps. */
  codeOf(job: SlotJob): string;
  /** Says what to do about an error that is due to this environment. */
  hintFor(error: unknown): string | undefined;
  afterSetup(): void;
}

export type SlotTaskLog = Readonly<Record<LogLevel, (message: string, fields?: LogFields) => void>>;

/** A schema of any library that follows https://standardschema.dev. */
export interface InputSchema {
  readonly "~standard": { validate(value: unknown): Validated | Promise<Validated> };
}

export type Validated =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly InputIssue[] };

export interface TaskDefinition {
  readonly kind?: string;
  readonly name: string;
  readonly input?: InputSchema;
  /** A job's policy was already read at submit time. Only a replica, an undo and the limits read it here. */
  readonly policy?: {
    readonly timeouts?: { readonly run?: number | string };
    readonly environment?: unknown;
    readonly uses?: unknown;
    readonly batch?: object | undefined;
    readonly retry?: { readonly attempts?: number };
    readonly undoRetry?: { readonly attempts?: number };
  };
  readonly [codecMark]?: ValueCodec;
  readonly errors?: readonly ErrorClass[] | undefined;
  readonly changes?: TaskChanges | undefined;
  setup?(ctx: unknown): unknown;
  run?(input: unknown, ctx: unknown): unknown;
  readonly undo?: (input: unknown, ctx: unknown, undone: unknown) => unknown;
}

/** A failure to load a task from its module: `load_error` or `inside_task`. */
export class ModuleProblem extends Error {
  override readonly name = "LoadError";
  readonly insideTask: boolean;

  constructor(message: string, insideTask: boolean, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.insideTask = insideTask;
  }
}

/** A task and its undo are prepared under two names, but `setup` runs once per slot. */
export class SharedSetups {
  readonly #all = new Map<TaskDefinition, Promise<unknown>>();

  /** Returns the task as it runs under its own name, or under that of its undo. */
  under(name: string, task: TaskDefinition): TaskDefinition {
    const setup = (ctx: unknown) => {
      const running = this.#all.get(task) ?? (async () => task.setup?.(ctx))();
      this.#all.set(task, running);
      // The caller gets the error, and the next attempt tries again.
      running.catch(() => this.#all.delete(task));
      return running;
    };
    return { ...task, name, setup };
  }
}

/** Aborts the signal of `setup` when the slot stops. */
export class SlotEnd {
  /** Whether a `setup` has asked for the signal. */
  isWatched = false;
  /** When the process last got a termination signal for which its tasks have a listener, by performance.now(). */
  signalledAt = -1;
  readonly #controller = new AbortController();

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#controller.abort(reason);
  }

  /** Returns what the listeners have returned, which an EventTarget would discard. */
  abortAndCollect(reason: Error): unknown[] {
    const { signal } = this;
    const returned: unknown[] = [];
    for (const listener of getEventListeners(signal, "abort")) {
      if (typeof listener !== "function") continue;
      const own = listener as (event: Event) => unknown; // it was added as a listener
      for (const capture of [false, true]) signal.removeEventListener("abort", own, { capture });
      signal.addEventListener("abort", (event) => {
        try {
          returned.push(own.call(signal, event));
        } catch (error) {
          returned.push(Promise.reject(asError(error)));
        }
      });
    }
    this.abort(reason);
    return returned;
  }
}
