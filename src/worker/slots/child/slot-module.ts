// Finds a task in the bundle of user code. The SDK's `defineTask` marks what it returns with
// Symbol.for("skein.task"), so that a bundle with its own copy of the SDK is recognised as well.
//
// An exported task takes precedence. Others are found among the definitions that the module's top level has created,
// which is how a child runs without being exported. A slot loads only one bundle, or one app, whose tasks are all
// exported. Importing this file marks the process as a slot, so a hosted worker must not import it.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { bundleHint } from "../../../files/bundle-hint.ts";
import { withFoundPackages } from "../../../files/bundle-packages.ts";
import { calledWhileLoading } from "../../../protocol/apps/while-loading.ts";
import { slotKey, type SlotMark } from "../../../protocol/data/slot-mark.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { connectionFor, noteDefinition, oldSlotFlags } from "./old-bundles.ts";
import { slotFolder } from "./own-folder.ts";
import { namedCallsOver } from "../calls/named-proxies.ts";
import { callsInTask, type HasNamedCalls, namedCalls, type NamedCalls } from "../calls/slot-sdk.ts";
import type { Wrap } from "./slot-wrap.ts";
import { webhookTask } from "../../../protocol/model/hooks.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { ModuleProblem, SharedSetups, type TaskDefinition } from "./slot-scope.ts";

const taskMark = Symbol.for("skein.task");

export interface SlotApp {
  readonly name: string;
  /** From `codeDigest`. */
  readonly code: string;
  readonly wrap: Wrap | undefined;
  readonly tasks: readonly TaskDefinition[];
}

let app: SlotApp | undefined;
let imported = "";
let loading: { readonly file: string; readonly done: Promise<unknown> } | undefined;
let exportedTasks: readonly TaskDefinition[] = [];
const definedTasks: TaskDefinition[] = [];

const mark: { -readonly [Name in keyof SlotMark]: SlotMark[Name] } = {
  loading: false,
  isApp: false,
  hasLimits: true,
  ...oldSlotFlags,
  note(task) {
    noteDefinition(task);
    // Another slot would not find a definition that is made later.
    if (mark.loading && !mark.isApp) definedTasks.push(task);
  },
};
Reflect.set(globalThis, slotKey, mark);

/** Sets what `connect()` returns and what producers use in this slot, once the bundle is loaded. */
export function offerConnect(skein: () => unknown): void {
  const calls = namedCallsOver(async () => {
    // It is a `ctx.skein`.
    if (!mark.loading) return ((await skein()) as HasNamedCalls)[namedCalls];
    throw calledWhileLoading();
  });
  mark.producer = () => callsInTask(calls);
  mark.connect = async (options) => {
    const { url, token } = options;
    const { SKEIN_URL, SKEIN_TOKEN } = process.env;
    if ((url ?? SKEIN_URL) === SKEIN_URL && (token ?? SKEIN_TOKEN) === SKEIN_TOKEN)
      return connectionFor(options, await skein());
    throw new SkeinError(
      "inside_task",
      "Inside a task, connect() does not accept an address or token.",
      {
        hint: 'Omit them to connect to the task\'s own cluster. For another one, use "skein/client".',
      },
    );
  };
}

/** Lets an app reach its cluster at any time. `inAttempt` returns the running attempt's `ctx.skein`, if there is one. */
export function offerToApp(
  producer: {
    callsWith(token: string | undefined): NamedCalls;
    connect(token?: string): Promise<unknown>;
  },
  inAttempt: () => unknown,
): void {
  mark.producer = (token) => callsInTask(producer.callsWith(token));
  mark.connect = async (options) => {
    const { url, token } = options;
    const { SKEIN_URL, SKEIN_TOKEN } = process.env;
    if (url && url !== SKEIN_URL) {
      const message = "Inside an app, connect() needs a token for another cluster.";
      throw new SkeinError("inside_task", message, {
        hint: "Pass the token option, or omit the address to connect to the app's own cluster.",
      });
    }
    const ofAttempt = (token ?? SKEIN_TOKEN) === SKEIN_TOKEN && inAttempt();
    return connectionFor(
      options,
      ofAttempt || (await producer.connect(token?.trim() || undefined)),
    );
  };
}

/** Sets the calls of every producer in a process that cannot reach the cluster. */
export function offerProducer(callsWith: (token: string | undefined) => unknown): void {
  mark.producer = callsWith;
}

export function adoptApp(loaded: SlotApp): void {
  app = loaded;
  exportedTasks = loaded.tasks;
}

/** Undefined in the slot of a bundle. */
export function slotApp(): SlotApp | undefined {
  return app;
}

export async function loadTask(file: string, name: string): Promise<TaskDefinition> {
  if (name === webhookTask)
    return { name, run: (await import("../hooks/webhook-task.ts")).callWebhook };
  if (!app) await loadOnce(file);
  return loadedTask(name);
}

/** A second import would make `connect()` fail in the attempts that run meanwhile. */
function loadOnce(file: string): Promise<unknown> {
  if (loading?.file === file) return loading.done;
  const done = loadModule(file);
  loading = { file, done };
  // The caller gets the error, and the next attempt tries again.
  done.catch(() => (loading = undefined));
  return done;
}

/** Finds a task once the module is loaded. @throws ModuleProblem */
function loadedTask(name: string): TaskDefinition {
  const found = foundByName(name);
  const own = undoneName(name) ?? name;
  const task = taskNamed(own, found.length > 0 ? found : exportedTasks);
  if (task.undo) return setups.under(name, task);
  if (own === name) return task;
  throw new ModuleProblem(`the task "${own}" no longer has an undo: restore it`, false);
}

const setups = new SharedSetups();

/** Given the name of an undo, this returns the task that the undo belongs to. */
export function foundByName(name: string): TaskDefinition[] {
  const own = undoneName(name) ?? name;
  const named = (tasks: readonly TaskDefinition[]) => tasks.filter((task) => task.name === own);
  const exported = named(exportedTasks);
  return [...new Set(exported.length > 0 ? exported : named(definedTasks))];
}

type Functions = { readonly [Name in "run" | "setup" | "input"]?: unknown };

/** Makes sure that another slot with this bundle would find this very task. @throws SkeinError `unknown_task` */
export function checkInBundle(task: Functions & { readonly name: string }, parent: string): void {
  const { name } = task;
  // A copy with other settings, such as `{ ...task, policy }`, has the same code.
  const isSame = (other: Functions) =>
    other.run === task.run && other.setup === task.setup && other.input === task.input;
  const found = foundByName(name);
  if (found.length === 1 && found.every(isSame)) return;
  if (app) {
    throw new SkeinError("unknown_task", `The app ${app.name} does not export the task ${name}.`, {
      hint: "A child of an app's task runs by name. Export it from the module specified by --app.",
    });
  }
  if (found.length > 0 && [...found, ...definedTasks].some(isSame)) {
    throw new SkeinError(
      "unknown_task",
      `The bundle of ${parent} has several tasks named ${name}.`,
      {
        hint: "Give each task a unique name.",
      },
    );
  }
  const message = `Task ${name} is not in the bundle of ${parent}: import it there.`;
  throw new SkeinError("unknown_task", message, {
    hint: "Call defineTask at the top level of a module, and import that module at the top level too.",
  });
}

/** Returns the module's exports. @throws ModuleProblem */
export async function loadModule(file: string): Promise<Record<string, unknown>> {
  try {
    imported = withFoundPackages(file, join(slotFolder, "bundles"));
    const load = () => import(pathToFileURL(imported).href) as Promise<Record<string, unknown>>;
    const exported = await whileLoading(load);
    exportedTasks = tasksAmong(exported);
    return exported;
  } catch (error) {
    throw loadProblem(file, error);
  }
}

export async function whileLoading<T>(load: () => Promise<T>, { isApp = false } = {}): Promise<T> {
  mark.loading = true;
  mark.isApp = isApp;
  try {
    return await load();
  } finally {
    mark.loading = false;
  }
}

/** Says what to do if a task has failed because its code runs in a bundle, or in several processes of an app. */
export function hintForTask(error: unknown): string | undefined {
  if (!app) return bundleHint(error, imported);
  if (Reflect.get(Object(error), "code") !== "EADDRINUSE") return undefined;
  return "A worker can run several processes of an app, and each runs `setup`. Listen on port 0, or handle this error.";
}

/** @throws ModuleProblem */
export function taskNamed(name: string, tasks: readonly TaskDefinition[]): TaskDefinition {
  // One task may be exported twice, but two different tasks with the same name are ambiguous.
  const [task, ...others] = new Set(tasks.filter((candidate) => candidate.name === name));
  if (!task) throw new ModuleProblem(missing(name, tasks), false);
  if (others.length > 0) {
    const count = others.length + 1;
    const has =
      definedTasks.includes(task) && !exportedTasks.includes(task) ? "defines" : "exports";
    const problem = `the module ${has} ${count} tasks named "${name}": give each a unique name`;
    throw new ModuleProblem(problem, false);
  }
  if (!task.run) {
    throw new ModuleProblem(`the task "${name}" has no run(input, ctx) function: add one`, false);
  }
  return task;
}

export function tasksAmong(exported: Record<string, unknown>): TaskDefinition[] {
  return valuesAmong(exported).filter(isTask);
}

export function valuesAmong(exported: Record<string, unknown>): unknown[] {
  const values = Object.values(exported);
  // A CommonJS bundle has its exports under `default`.
  const inner = exported.default;
  if (typeof inner === "object" && inner !== null) values.push(...Object.values(inner));
  return values;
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
  const hint = imported === "" ? undefined : bundleHint(error, imported);
  // After its first line, a package gives advice that does not fit a bundle.
  const rest = hint
    ? `${why.split("\n", 1)[0]}. ${hint}`
    : `${why}. Its top-level code runs in every slot and must succeed there`;
  return new ModuleProblem(`the module ${file} could not be loaded: ${rest}`, false, error);
}
