// Finds a task in the bundle of user code. The SDK's `defineTask` marks what it returns with
// Symbol.for("skein.task"), so that a bundle with its own copy of the SDK is recognised as well.

import { pathToFileURL } from "node:url";
import type { codecMark, ValueCodec } from "../../../protocol/data/codec.ts";

const taskMark = Symbol.for("skein.task");

/**
 * Set on globalThis so that a bundled SDK can tell that it is in a slot. While a bundle's top level runs,
 * `loading` is true and connect() throws `inside_task`.
 */
const slotMark = Symbol.for("skein.slot");

export interface SlotMark {
  loading: boolean;
  /** Tells a definition that this slot calls its codec. */
  readonly codecs: true;
}

/** A schema of any library that follows https://standardschema.dev. */
export interface InputSchema {
  readonly "~standard": { validate(value: unknown): Validated | Promise<Validated> };
}

export type Validated =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly InputIssue[] };

export interface InputIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

export interface TaskDefinition {
  readonly name: string;
  readonly input?: InputSchema;
  /** For a job, the submit has read it. Only a replica reads it here. */
  readonly policy?: {
    readonly timeouts?: { readonly run?: number | string };
    readonly retry?: { readonly attempts?: number };
  };
  readonly [codecMark]?: ValueCodec;
  setup?(ctx: unknown): unknown;
  run?(input: unknown, ctx: unknown): unknown;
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

const mark: SlotMark = { loading: false, codecs: true };
(globalThis as Record<symbol, unknown>)[slotMark] = mark;

export async function loadTask(file: string, name: string): Promise<TaskDefinition> {
  return taskNamed(name, tasksAmong(await loadModule(file)));
}

/** Returns the module's exports. @throws ModuleProblem */
export async function loadModule(file: string): Promise<Record<string, unknown>> {
  mark.loading = true;
  try {
    return (await import(pathToFileURL(file).href)) as Record<string, unknown>;
  } catch (error) {
    throw loadProblem(file, error);
  } finally {
    mark.loading = false;
  }
}

/** @throws ModuleProblem */
export function taskNamed(name: string, tasks: readonly TaskDefinition[]): TaskDefinition {
  // One task may be exported twice, but two different tasks with the same name are ambiguous.
  const [task, ...others] = new Set(tasks.filter((candidate) => candidate.name === name));
  if (!task) throw new ModuleProblem(missing(name, tasks), false);
  if (others.length > 0) {
    const count = others.length + 1;
    const problem = `the module exports ${count} tasks named "${name}": give each a name of its own`;
    throw new ModuleProblem(problem, false);
  }
  if (!task.run) {
    throw new ModuleProblem(`the task "${name}" has no run(input, ctx): give it one`, false);
  }
  return task;
}

export function tasksAmong(exported: Record<string, unknown>): TaskDefinition[] {
  const values = Object.values(exported);
  // A CommonJS bundle has its exports under `default`.
  const inner = exported.default;
  if (typeof inner === "object" && inner !== null) values.push(...Object.values(inner));
  return values.filter(isTask);
}

function isTask(value: unknown): value is TaskDefinition {
  return typeof value === "object" && value !== null && taskMark in value && "name" in value;
}

function missing(name: string, tasks: readonly TaskDefinition[]): string {
  const others = tasks.map((task) => `"${task.name}"`).join(", ");
  return (
    `the module exports no task named "${name}" (${others === "" ? "it exports none" : `it exports ${others}`}): ` +
    "export it from the module that defines it"
  );
}

function loadProblem(file: string, error: unknown): ModuleProblem {
  const { code, message } = error as { code?: unknown; message?: unknown };
  if (code === "inside_task") return new ModuleProblem(String(message), true, error);
  const why = typeof message === "string" ? message : String(error);
  return new ModuleProblem(
    `the module ${file} could not be loaded: ${why}. Its top level runs in every slot: it must work there`,
    false,
    error,
  );
}

export function issuesText(issues: readonly InputIssue[]): string {
  const shown = issues.slice(0, 10).map(({ message, path }) => {
    const at = (path ?? []).map((part) => String(typeof part === "object" ? part.key : part));
    return at.length === 0 ? message : `${at.join(".")}: ${message}`;
  });
  const more = issues.length > shown.length ? ` (and ${issues.length - shown.length} more)` : "";
  return `the input was refused by the task's schema: ${shown.join("; ")}${more}`;
}
