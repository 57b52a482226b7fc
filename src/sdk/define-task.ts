// Defines tasks. A definition is a plain object marked with a global symbol, so a slot can recognize it no
// matter which copy of Skein created it. This file is part of every bundle, so keep its imports small.

import { SkeinError } from "../protocol/errors.ts";
import { namePattern } from "../protocol/ids.ts";
import type { CommandFile, StdinPiece } from "../protocol/model.ts";
import type { SchemaInput, SchemaOutput, StandardSchemaV1 } from "./standard-schema.ts";
import type { SetupContext, TaskContext } from "./task-context.ts";
import type { Duration, Size } from "./units.ts";
import { withCodec } from "./values/task-codec.ts";
import type { CommandResult, Json, Sendable, WhenDecided } from "./values/types.ts";

/** Marks a task definition; slots look for it. */
const taskMark: unique symbol = Symbol.for("skein.task");
const moduleMark: unique symbol = Symbol.for("skein.task.module");

/** The resources that one attempt uses, and the workers that may run it. */
export interface TaskNeeds {
  /** Cores, which may be a fraction such as 0.5. Defaults to 1. */
  readonly cpu?: number | undefined;
  /** "512MiB", "2GiB", or a number of MiB. A function always gets at least 100 MiB, since Node needs some. */
  readonly memory?: Size | number | undefined;
  readonly gpu?: number | undefined;
  /** Custom resources that workers offer, such as { license: 1 }. */
  readonly custom?: Readonly<Record<string, number>> | undefined;
  readonly labels?:
    | {
        /** The worker must have these. */
        readonly required?: Readonly<Record<string, string>> | undefined;
        /** Workers with these labels are preferred. */
        readonly preferred?: Readonly<Record<string, string>> | undefined;
      }
    | undefined;
}

export interface TaskTimeouts {
  /** The longest time that a ready task may wait to start. */
  readonly queued?: Duration | undefined;
  /** The longest run time of one attempt. */
  readonly run?: Duration | undefined;
  /** The longest time that an attempt may run without output or progress. */
  readonly silence?: Duration | undefined;
}

export interface TaskRetry {
  /** The total number of attempts. Defaults to 1, which means no retry. Losing a worker never counts. */
  readonly attempts?: number | undefined;
  /** The delay before the second attempt, which doubles with each failure. Defaults to "1s". */
  readonly backoff?: Duration | undefined;
  /** The longest delay. Defaults to "1m". */
  readonly backoffMax?: Duration | undefined;
  /** Names of errors that are never retried. */
  readonly finalErrors?: readonly string[] | undefined;
}

export interface TaskConcurrency {
  readonly key: string;
  /** At most this many attempts run at once. It may be left out if there is a rate. */
  readonly limit?: number | undefined;
  /** At most this many attempts start in a period, evenly spread: "500/1m". Retries count. */
  readonly rate?: string | undefined;
}

/** The settings for running a task. A submit can override each of them. */
export interface TaskPolicy {
  readonly needs?: TaskNeeds | undefined;
  readonly timeouts?: TaskTimeouts | undefined;
  readonly retry?: TaskRetry | undefined;
  /** Limits the attempts of all jobs that use the same key. */
  readonly concurrency?: TaskConcurrency | undefined;
  /**
   * What happens when a task has failed for good. "continue" (the default) lets the others go on, and "stop"
   * cancels them. With "ask", the task waits up to 7 days for somebody to retry or cancel it.
   */
  readonly onFailure?: "continue" | "stop" | "ask" | undefined;
  /** All tasks of the job start together and restart together. A task's number is its rank. */
  readonly gang?: boolean | undefined;
  /** Only the latest attempt's outcome counts. */
  readonly fenced?: boolean | undefined;
  /** Stores one copy of large results instead of two. That is faster, but they are lost with their machine. */
  readonly scratch?: boolean | undefined;
}

export interface TaskOptions<Input, Output, Setup> extends TaskPolicy {
  /** Letters, digits and _ . : @ # -; unique within its module. */
  readonly name: string;
  /** Runs once per slot and bundle, before the first task. Its result becomes `ctx.setup`. */
  readonly setup?: ((ctx: SetupContext) => Setup | Promise<Setup>) | undefined;
  readonly run: (input: Input, ctx: TaskContext<Setup>) => Output | Promise<Output>;
  /** The `import.meta.url` of the module that exports the task. Needed only if Skein cannot detect it. */
  readonly module?: string | undefined;
}

declare const inputType: unique symbol;
declare const outputType: unique symbol;

/** A task definition from `defineTask` or `defineCommand`. Pass it to `submit`, `map`, or `run`. */
export interface Task<in Input, out Output> {
  readonly [taskMark]: true;
  readonly kind: "function" | "command";
  readonly name: string;
  readonly policy: TaskPolicy;
  readonly input?: StandardSchemaV1 | undefined;
  /** Functions only. A slot calls `run` with the input as parsed by the schema. */
  readonly run?: ((input: never, ctx: never) => unknown) | undefined;
  readonly setup?: ((ctx: never) => unknown) | undefined;
  /** Commands only. */
  readonly command?: Command | undefined;
  /** Types only; never set. */
  readonly [inputType]?: (input: Input) => void;
  readonly [outputType]?: Output;
}

export interface Command {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly stdin: "none" | "input";
  readonly fill?: "fields" | undefined;
  readonly cwd?: string | undefined;
  readonly pieces?: readonly StdinPiece[] | undefined;
  readonly files?: readonly CommandFile[] | undefined;
}

/**
 * Defines a task: a function that runs on a worker. Export the task from its module, which Skein bundles and
 * ships automatically. Inputs and results are sent as JSON, but Maps, Sets, bigints, typed arrays, errors and
 * stored files keep their types.
 *
 * @example
 * export const shade = defineTask({
 *   name: "shade",
 *   input: z.object({ frame: z.number() }),
 *   needs: { cpu: 1, memory: "512MiB" },
 *   timeouts: { run: "10m" },
 *   retry: { attempts: 3 },
 *   run: async ({ frame }, ctx) => render(frame, ctx.signal),
 * });
 * @throws SkeinError `invalid` if the name is not valid.
 */
export function defineTask<Schema extends StandardSchemaV1, Output, Setup = undefined>(
  options: TaskOptions<SchemaOutput<Schema>, Output, Setup> & { readonly input: Schema },
): Task<SchemaInput<Schema>, Json<Output>>;
export function defineTask<Input, Output, Setup = undefined>(
  options: TaskOptions<Input, Output, Setup> & { readonly input?: undefined } & WhenDecided<Input>,
): Task<Sendable<Input>, Json<Output>>;
/** In generic code the compiler cannot tell which inputs survive the way. */
export function defineTask<Input, Output, Setup = undefined>(
  options: TaskOptions<Input, Output, Setup> & { readonly input?: undefined },
): Task<Input, Json<Output>>;
export function defineTask(
  options: TaskOptions<never, unknown, never> & { readonly input?: StandardSchemaV1 | undefined },
): Task<never, unknown> {
  const { name, input, run, setup, module, ...policy } = options;
  const task: Task<never, unknown> = {
    [taskMark]: true,
    kind: "function",
    name: checkName(name),
    policy,
    input,
    run,
    setup,
  };
  return withModule(withCodec(task), module ?? callerUrl(defineTask));
}

export interface CommandOptions<Input> extends TaskPolicy {
  readonly name: string;
  /** The program and its arguments; "{}" in one is replaced by the input. No shell is involved. */
  readonly argv: readonly [string, ...string[]];
  /** "fields": "{name}" in an argument is replaced by that field of the input, too. */
  readonly fill?: "fields" | undefined;
  /** The working directory on the worker. By default, each attempt gets an empty one. */
  readonly cwd?: string | undefined;
  /** Added to a clean environment. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** "input": the command reads the input as a line of JSON. */
  readonly stdin?: "none" | "input" | undefined;
  readonly input?: StandardSchemaV1<Input> | undefined;
}

/**
 * Defines a task that runs a command. The result holds the exit code, the tail of the output, and the files
 * that the command left in `$SKEIN_OUT`.
 *
 * @example
 * const thumb = defineCommand<string>({
 *   name: "thumb",
 *   argv: ["convert", "{}", "-resize", "128x128", "thumb.png"],
 * });
 */
export function defineCommand<Input = unknown>(
  options: CommandOptions<Input>,
): Task<Input, CommandResult> {
  const { name, argv, env = {}, stdin = "none", fill, cwd, input, ...policy } = options;
  const command = { argv, env, stdin, fill, cwd };
  return { [taskMark]: true, kind: "command", name: checkName(name), policy, input, command };
}

/** Whether a value is a task definition, from any copy of Skein. */
export function isTask(value: unknown): value is Task<never, unknown> {
  return typeof value === "object" && value !== null && Reflect.get(value, taskMark) === true;
}

/** The URL of the module that defines a task, if it is known. */
export function moduleOf(task: Task<never, unknown>): string | undefined {
  const module: unknown = Reflect.get(task, moduleMark);
  return typeof module === "string" ? module : undefined;
}

/** Tags the task with its module. The tag is not enumerable, because it is not part of the definition. */
export function withModule<T extends object>(task: T, module: string | undefined): T {
  return Object.defineProperty(task, moduleMark, { value: module, configurable: true });
}

function checkName(name: string): string {
  if (typeof name === "string" && namePattern.test(name)) return name;
  throw new SkeinError("invalid", `${JSON.stringify(name)} is not a valid task name.`, {
    hint: "Use letters, digits and _ . : @ # -, at most 128, beginning with a letter or digit.",
  });
}

/** The URL of the file that called `callee`, taken from the call stack. */
function callerUrl(callee: (options: never) => unknown): string | undefined {
  // The method is only saved and restored, never called.
  // oxlint-disable-next-line typescript/unbound-method
  const before = Error.prepareStackTrace;
  try {
    const holder: { stack?: unknown } = {};
    Error.prepareStackTrace = (_, sites) => sites;
    Error.captureStackTrace(holder, callee);
    const sites = holder.stack as readonly NodeJS.CallSite[];
    const file = sites[0]?.getFileName() ?? undefined;
    // Loaders add a query to tell versions of a file apart.
    return file?.replace(/[?#].*$/, "");
  } catch {
    // This is not V8, or Error is frozen. The submit will ask the user to pass `module`.
    return undefined;
  } finally {
    Error.prepareStackTrace = before;
  }
}
