// Loads an app's module in a slot, unbundled, and describes it to the worker.

import { pathToFileURL } from "node:url";
import { sendNamed } from "../../../protocol/data/slot-mark.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { appEnvName, functionText, hashOfNames } from "../common/app-launch.ts";
import type { AppExports, AppOrder } from "../common/app-launch.ts";
import { causePrefix } from "../../../protocol/model.ts";
import { toTaskError } from "../../outcomes/task-errors.ts";
import type { SlotDescribed, SlotLeaving, SlotReady } from "../common/wire.ts";
import { adoptApp, offerProducer, tasksAmong, valuesAmong, whileLoading } from "./slot-module.ts";
import type { TaskDefinition } from "./slot-scope.ts";
import type { NamedCalls } from "../calls/slot-sdk.ts";
import type { Wrap } from "./slot-wrap.ts";
import { codeDigest } from "../../steps/code-digest.ts";
import { checkList } from "../../../options/checker/plain-json.ts";

const appMark = Symbol.for("skein.app");
const stackLinesMax = 12;

/** Returns undefined in a slot that is not an app's. */
export function takeAppOrder(): AppOrder | undefined {
  const text = process.env[appEnvName];
  // The processes that a task starts have no use for it.
  delete process.env[appEnvName];
  // The worker wrote this text.
  return text === undefined ? undefined : (JSON.parse(text) as AppOrder);
}

/** Returns the slot's first message. Never rejects. */
export async function loadApp(order: AppOrder): Promise<SlotReady | SlotDescribed | SlotLeaving> {
  const { file, announced } = order;
  // The module may set variables that differ in each process.
  const code = codeDigest(announced?.codeHash ?? "");
  let enqueuesOnLoad = false;
  if (!announced) offerProducer((token) => dryRunCalls(token, () => (enqueuesOnLoad = true)));
  try {
    // An import has no type.
    const load = () => import(pathToFileURL(file).href) as Promise<Record<string, unknown>>;
    const exported = await whileLoading(load, { isApp: true });
    const all = [...new Set(tasksAmong(exported))];
    const tasks = all.filter(({ kind }) => kind !== "command");
    const apps = [...new Set(valuesAmong(exported).filter(isApp))];
    if (!announced)
      return { kind: "described", json: describe(exported, apps, all, enqueuesOnLoad) };
    if (hashOfNames(tasks) !== announced.namesHash) {
      return {
        kind: "leaving",
        reason: "the app's exported tasks differ from those that the worker registered",
      };
    }
    adoptApp({ name: announced.app, code, wrap: apps[0]?.wrap, tasks });
    return { kind: "ready" };
  } catch (error) {
    return { kind: "leaving", reason: problemText(error) };
  }
}

/**
 * The process that describes the module cannot enqueue, because the cluster learns of the app's tasks only from that
 * description. Its enqueues succeed without effect, and the worker loads the module again after registering.
 */
function dryRunCalls(token: string | undefined, onEnqueue: () => void): NamedCalls {
  const skip = ({ id = "" }: { readonly id?: string | undefined } = {}) => {
    onEnqueue();
    return { id, jobId: "", created: false, state: "waiting" as const };
  };
  return {
    enqueue: async (_task, _input, options) => skip(options),
    enqueueMany: async (jobs) => Array.from(checkList(jobs), (job) => skip(job)),
    job: refuseWhileLoading,
    // These methods declare a schedule, remove one, and set a queue.
    [sendNamed]: async ({ method }) => {
      if (!["PUT", "DELETE", "PATCH"].includes(method)) refuseWhileLoading();
      // The leader would refuse it too, but only after the worker has registered, and then in every slot.
      if (token === undefined) refuseWithoutToken();
      onEnqueue();
      return { changed: false, next: [] };
    },
  };
}

function refuseWhileLoading(): never {
  const message =
    "While an app is loading, its producer can only enqueue, set queues, and declare or remove schedules.";
  throw new SkeinError("inside_task", message, {
    hint: "Read or change jobs later, such as in a task's setup.",
  });
}

function refuseWithoutToken(): never {
  throw new SkeinError("forbidden", "A producer needs a token to change schedules or queues.", {
    hint: "Pass createProducer a token from `skein token create APP --role app`.",
  });
}

/** The worker has checked `wrap` before it starts a slot that runs attempts. */
type App = { readonly wrap?: Wrap | undefined };

function isApp(value: unknown): value is App {
  return typeof value === "object" && value !== null && appMark in value;
}

function describe(
  exported: object,
  apps: readonly App[],
  all: readonly TaskDefinition[],
  enqueuesOnLoad: boolean,
): string {
  const exports: AppExports = {
    apps,
    tasks: all
      .filter(({ kind }) => kind !== "command")
      .map((task) => ({
        name: task.name,
        policy: task.policy,
        hasRun: "run" in task && !!task.run,
        hasUndo: !!task.undo,
        hasSchema: !!task.input,
      })),
    commands: all.filter(({ kind }) => kind === "command").map(({ name }) => name),
    names: Object.keys(exported),
    enqueuesOnLoad,
  };
  // JSON would drop these values, or turn them into null, and the worker could not refuse them.
  return JSON.stringify(exports, (_, value: unknown) => {
    if (typeof value === "function") return functionText;
    const isLost = typeof value === "number" ? !Number.isFinite(value) : typeof value === "bigint";
    return isLost ? String(value) : value;
  });
}

function problemText(error: unknown): string {
  const { name, message, stack = "" } = toTaskError(error);
  const frames = stack
    .split("\n")
    .filter((line) => /^\s+at /.test(line) || line.startsWith(causePrefix))
    .filter((line) => !line.includes("node:"));
  return [`${name}: ${message}`, ...frames.slice(0, stackLinesMax)].join("\n");
}
