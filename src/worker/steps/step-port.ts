// What the steps of an attempt need from outside. A slot connects this to the leader, and `runTask` to memory.

import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { fieldOf, isInstance } from "../../lib/untrusted.ts";
import type { StepRetry } from "../../protocol/model.ts";
import type { StepAsk, StepRecord, StepTiming } from "../../protocol/model/steps.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import type { TaskChanges } from "../../options/policy.ts";
import type { Bursts } from "./bursts.ts";
import type { ErrorClass } from "./error-shape.ts";
import type { Halt } from "./step-halts.ts";
import type { DecodeOptions } from "../../values/decode.ts";
import type { TaskUse } from "../../protocol/model/call-limits.ts";

/** The body of POST /v1/attempt/steps. */
export interface StepRequest {
  readonly after: number;
  readonly request?: number;
  readonly add?: StepAsk[];
  readonly wait?: number;
  readonly version?: 2;
  readonly mayLinger?: true;
}

export interface StepAnswer {
  readonly records: readonly StepRecord[];
  readonly holdsUp: boolean;
  readonly mayLinger?: true | undefined;
  readonly logId?: string | undefined;
}

/** The arguments of `ctx.invoke`, or with `isMany` those of `ctx.invokeAll`. */
export interface Invocation {
  readonly name: string;
  readonly task: unknown;
  readonly input: unknown;
  readonly options: unknown;
  readonly isMany: boolean;
  /** It is a `ctx.invokeAllSettled`. */
  readonly isSettled?: boolean;
}

export interface StepPort {
  exchange(request: StepRequest): Promise<StepAnswer>;
  /** Stores JSON that is too long for the journal, and returns the line that refers to it. */
  store(json: string, name: string): Promise<string>;
  /** Like `store`, for a list in several parts. Absent if `store` takes a value of any size. */
  storeParts?(jsons: readonly string[], name: string): Promise<string>;
  /** Whether the cluster is below feature level 12, where a task has the limits of 0.11.0. */
  isCapped?(): Promise<boolean>;
  /** Reads the JSON that such a line refers to. `following` are the lines that a replay will need next. */
  load(line: string, following?: Iterable<string>): Promise<string>;
  /** Returns the id of the child. */
  submit(invocation: Invocation): Promise<string>;
  /** The results of a child that has ended, or with `isSettled` its `RecordedOutcome`s. @throws SkeinError `task_failed` */
  results(child: string, isSettled?: boolean): Promise<readonly unknown[]>;
  /**
   * Call this before a step's function. It returns a promise only if the step may not be recordable now. That
   * resolves when recording works again, and rejects if the attempt is aborted or over.
   */
  ready?(): Promise<void> | undefined;
  /** Call this when the function makes a call. It may not begin until the failures of children before it are final (F2). */
  pass?(): Promise<void> | undefined;
}

export interface StepTimers {
  /** Calls `fire` in a later task of the event loop. */
  soon(fire: () => void): void;
  /** Returns a function that cancels the call. */
  after(ms: number, fire: () => void): () => void;
}

export const nodeTimers: StepTimers = {
  soon: (fire) => void setImmediate(fire),
  after(ms, fire) {
    const timer = setTimeout(fire, ms);
    return () => clearTimeout(timer);
  },
};

export interface StepHost {
  readonly port: StepPort;
  readonly bursts: Bursts;
  /** False if the task is known to have no records other than events. */
  readonly hasHistory: boolean;
  readonly changes?: TaskChanges | undefined;
  /** Set for the code of an earlier release, which may await anything between its calls (old-bundles.ts). */
  readonly allowsForeignAwaits?: boolean;
  /** The job has a bundle, so no deploy can change its code. */
  readonly hasStoredCode?: boolean;
  /** The limits that the attempt itself has taken. */
  readonly uses?: () => readonly TaskUse[];
  /** An undo must finish, so it has no limits on its steps. */
  readonly isUndo?: boolean;
  /** The simulator has its own. */
  readonly timers?: StepTimers;
  /** Called when a step's function begins. Call the result when it has ended. Without it, steps are not timed. */
  readonly timeStep?: ((name: string, timeoutMs?: number) => () => StepTiming) | undefined;
  /** From `codeDigest`. */
  readonly code: string;
  readonly encode: (value: unknown) => string;
  readonly decode: (json: string, options?: DecodeOptions) => unknown;
  /** The classes that the task has declared. */
  readonly errors?: readonly ErrorClass[] | undefined;
  /** Set if the task has a schema. */
  readonly input?: InputKeeper | undefined;
  readonly finalErrors: readonly string[];
  /** The tries that each step gets. Without it, steps share the task's failures, and `isLast` decides. */
  readonly attemptsMax: number | undefined;
  /** Set for an undo that outlasts outages. Returns the wall-clock time. */
  readonly outageClock?: (() => number) | undefined;
  /** Set if the attempt has a run timeout. */
  readonly extensions?: RunExtensions | undefined;
  /** How long the attempt has waited for the cluster so far. A step's timeout does not count that time. */
  readonly stalledMs?: () => number;
  /** How long a step's function may continue after its timeout. It defaults to the grace period of an attempt. */
  readonly overdueMs?: number;
  /**
   * Called if the attempt is about to fail with `error` while such functions are still running. They must be stopped as
   * after the attempt's own timeout. The attempt ends when the returned promise resolves, by default with `ended`.
   */
  readonly onOverdue?: (error: unknown, ended: Promise<unknown>) => Promise<unknown> | void;
  /** Whether an error outside a step would now be the task's last. */
  readonly isLast: () => boolean;
  readonly lingerMs: () => number;
  readonly quietMs: number;
  /** Whether the code that is being executed is the app's `wrap`, and not the function. */
  readonly isWrap?: () => boolean;
  /** The abort that the function may have seen by now. A step that returns after it is interrupted (K14). */
  readonly interruption?: () => Error | undefined;
  /** Called for the first few steps and invokes that are rejected because the attempt is aborted. */
  readonly onSkipped?: (name: string) => void;
  /** Returns a function that lets the timeouts continue. */
  readonly pauseTimeouts?: (why: string) => () => void;
  /** Pauses the timeouts while the attempt lingers. Returns a function that restarts them, as a new attempt would. */
  readonly suspendTimeouts?: () => () => void;
  /** Logs a warning, and reports it as a problem. */
  readonly warn: (text: string) => void;
  /** Called when a step has finished or a wait has ended, which gives the task all its attempts again. */
  readonly onProgress: () => void;
  /** Called when a step has failed and will be retried. The leader then counts its tries as the task's failures. */
  readonly onRetry?: (tries: number) => void;
  /** Called at most once. The result of the function's promise is ignored from then on. */
  readonly onHalt: (halt: Halt) => void;
  /** Called if the attempt must fail with this error although the function will never end. */
  readonly onFail: (error: unknown) => void;
  /** Called when the function still acts after a halt. `name` is that of a call which a replay can wait for, or empty. */
  readonly onLate: (name: string) => void;
}

/** Postpones the abort at the run timeout for a step (run-deadline.ts). */
export interface RunExtensions {
  /** If the deadline has passed, the steps are notified before this resolves. Never rejects. */
  extend(step: string, timeoutMs: number): Promise<unknown>;
  release(step: string): void;
}

/** The reason of `ctx.signal` when the attempt is suspended. */
export class Suspended extends Error {
  override readonly name = "AbortError";
  readonly #onUncaught: (() => void) | undefined;

  constructor(onUncaught?: () => void) {
    super("the task is suspended, and will resume in a later attempt");
    this.#onUncaught = onUncaught;
  }

  /** Call this if the error is unhandled, which means that it has aborted a read in a branch that nobody awaits yet. */
  wasUncaught(): void {
    this.#onUncaught?.();
  }
}

/** The suspension that has caused this error, if any. Node's own functions put a signal's reason into `cause`. */
export function suspensionBehind(error: unknown): Suspended | undefined {
  const reasons = [error, fieldOf(error, "cause")];
  return reasons.find((reason) => isInstance(reason, Suspended));
}

/** A promise that never settles. Each is a new one, so that whatever awaits it can be garbage collected. */
export function never(): Promise<never> {
  return new Promise(() => {});
}

/** See `ParsedInput`. Both methods take the log's record of the input. */
export interface InputKeeper {
  isStale(own: string | undefined): boolean;
  record(own: string | undefined): InputRecord | undefined;
}

export interface InputRecord {
  readonly json: string;
  /** Another parse may give another value, so the record must be durable before the first call begins. */
  readonly mayVary: boolean;
}

/** The error that the attempt will fail with, even if its function catches it. */
export type Failure = { readonly error: unknown };
/** What overrides the task's policy for the attempt's error: the task ends, is retried for a step, or is parked with this refusal. */
export type StepVerdict = "final" | StepRetry | SkeinError;
export type { FunctionEnd } from "./call-scope.ts";
