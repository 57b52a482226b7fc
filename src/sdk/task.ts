// What a task definition is: a plain object marked with a global symbol, so a slot can recognize it no matter
// which copy of Skein created it. This file is part of every bundle, so keep its imports small.

import type { CommandFile, StdinPiece } from "../protocol/model.ts";
import type { DefinedPolicy, TaskChanges } from "../options/policy.ts";
import type { StandardSchemaV1 } from "./standard-schema.ts";

/** Marks a task definition; slots look for it. */
export const taskMark: unique symbol = Symbol.for("skein.task");
const moduleMark: unique symbol = Symbol.for("skein.task.module");

declare const inputType: unique symbol;
declare const outputType: unique symbol;
declare const eventsType: unique symbol;
declare const emittedType: unique symbol;

/**
 * A task definition from `defineTask` or `defineCommand`. Pass it to `submit`, `map`, or `run`. Only a producer
 * reads the type of its name, so one variable can still hold tasks with different names.
 */
export interface Task<
  in Input,
  out Output,
  _Name extends string = string,
  out Events = unknown,
  out Emitted = unknown,
> {
  readonly [taskMark]: true;
  readonly kind: "function" | "command";
  readonly name: string;
  readonly policy: DefinedPolicy;
  readonly input?: StandardSchemaV1 | undefined;
  /** Functions only. A slot calls `run` with the input as parsed by the schema. */
  readonly run?: ((input: never, ctx: never) => unknown) | undefined;
  readonly setup?: ((ctx: never) => unknown) | undefined;
  readonly undo?: ((input: never, ctx: never, undone: never) => unknown) | undefined;
  readonly errors?: readonly (abstract new (...parameters: never[]) => unknown)[] | undefined;
  readonly changes?: TaskChanges | undefined;
  /** Commands only. */
  readonly command?: Command | undefined;
  /** Types only; never set. */
  readonly [inputType]?: (input: Input) => void;
  readonly [outputType]?: Output;
  readonly [eventsType]?: Events;
  readonly [emittedType]?: Emitted;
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
