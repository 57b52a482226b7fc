// Turns the exports of an app's module into the name and tasks of its manifest, and rejects what no master would
// accept.

import { readFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { manifestTaskSchema } from "../../protocol/apps/manifest-schema.ts";
import { batchSettingsOf } from "../../options/batch-settings.ts";
import { checkNames } from "../../options/checker/check-call.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { namePattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { Manifest, ManifestTask } from "../../protocol/model/apps.ts";
import {
  checkMemoryMax,
  checkUndo,
  defined,
  policySpec,
  subscriptionOf,
} from "../../options/policy-spec.ts";
import { sharedNeeds } from "../../protocol/sharing.ts";
import { count, sizeText } from "../../text/format.ts";
import { type AppExports, type ExportedTask, functionText } from "../slots/common/app-launch.ts";
import { appFailed } from "./app-options.ts";
import { nearestFiles } from "./own-files.ts";
import { namedPolicy, statedDefaultsOf } from "./task-policy.ts";
import { unprefixedKeysFault } from "./unprefixed-keys.ts";

/** @throws SkeinError `app_failed` */
export function manifestOf(file: string, exports: AppExports): Omit<Manifest, "version"> {
  checkTasks(file, exports);
  const { name, perSlot } = withContext(`The defineApp call in ${file}`, () =>
    settingsOf(exports.apps),
  );
  const app = name ?? defaultName(file);
  const tasks = exports.tasks
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((task) =>
      withContext(`The task ${task.name} in ${file}`, () => taskOf(task, app, perSlot)),
    );
  const fault = unprefixedKeysFault(exports.tasks);
  if (fault) throw appFailed(fault.message, fault.hint);
  return { app, tasks };
}

/** @throws SkeinError `app_failed` */
export function checkSize(manifest: Manifest): void {
  const bytes = Buffer.byteLength(JSON.stringify(manifest));
  if (bytes <= limits.manifestBytesMax) return;
  throw appFailed(
    `The task names and settings of ${manifest.app} total ${sizeText(bytes)}, but the limit is ${sizeText(limits.manifestBytesMax)}.`,
    "Export fewer tasks, or split them across several apps.",
  );
}

function checkTasks(file: string, { tasks, commands, names }: AppExports): void {
  if (tasks.length === 0) {
    const what = commands.length > 0 ? "only commands" : names.slice(0, 10).join(", ") || "nothing";
    const hint = "Export the value returned by defineTask.";
    throw appFailed(`${file} exports no task; it exports ${what}.`, hint);
  }
  if (tasks.length > limits.manifestTasksMax) {
    throw appFailed(
      `${file} exports ${count(tasks.length)} tasks, but an app can have at most ${count(limits.manifestTasksMax)}.`,
      "Merge similar tasks into one with a parameter, or split them across several apps.",
    );
  }
  const seen = new Set<string>();
  for (const { name } of tasks) {
    const hint = "Give each task a unique name.";
    if (seen.has(name)) throw appFailed(`${file} exports several tasks named ${name}.`, hint);
    seen.add(name);
  }
}

function settingsOf(apps: AppExports["apps"]) {
  if (apps.length > 1)
    throw invalid("The module exports more than one.", "Export only one, as the default.");
  const [options = {}] = apps;
  checkNames("", options, ["name", "perSlot", "wrap"]);
  const { name, wrap } = options;
  if (wrap !== undefined && wrap !== functionText) {
    throw invalid("wrap is not a function.", "Use wrap: async (ctx, next) => { await next(); }.");
  }
  // policySpec checks the value.
  const { perSlot } = policySpec({ perSlot: options["perSlot"] as number | undefined });
  return { name: name === undefined ? undefined : checkName(name), perSlot };
}

function taskOf(task: ExportedTask, app: string, appPerSlot: number | undefined): ManifestTask {
  if (!task.hasRun) throw invalid("It has no run(input, ctx) function.", "Add one.");
  const policy = namedPolicy(task.policy, task.hasUndo);
  const parsed = manifestTaskSchema.safeParse({
    ...policySpec(policy),
    name: checkName(task.name),
    ...defined({ batch: batchSettingsOf(policy) }),
  });
  if (!parsed.success) {
    const issues = parsed.error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`);
    throw invalid(`${issues.join("; ")}.`, "Correct the indicated setting.");
  }
  checkMemoryMax(parsed.data);
  const { scratch, gang, perSlot: own, ...fields } = parsed.data;
  const shared = { code: { kind: "app", app }, gang, needs: fields.needs } as const;
  if (task.hasUndo) checkUndo(shared);
  const takesDefault = (policy.perSlot ?? fields.retry.memoryMax) === undefined && canShare(shared);
  const perSlot = takesDefault ? appPerSlot : own;
  const needs = perSlot === undefined ? fields.needs : sharedNeeds(shared);
  const statedDefaults = statedDefaultsOf(policy);
  const [undo, hasSchema] = [task.hasUndo || undefined, task.hasSchema || undefined];
  return {
    ...fields,
    needs,
    ...defined({ scratch, gang, perSlot, statedDefaults, undo, hasSchema }),
    ...defined(subscriptionOf(policy)),
  };
}

function canShare(task: Parameters<typeof sharedNeeds>[0]): boolean {
  try {
    sharedNeeds(task);
    return true;
  } catch {
    // The reason matters only if the task itself asks to share.
    return false;
  }
}

function checkName(name: unknown): string {
  if (typeof name === "string" && namePattern.test(name)) return name;
  const hint = "Use up to 128 letters, digits and _ . : @ # -, starting with a letter or digit.";
  throw invalid(`${JSON.stringify(name)} is not a valid name.`, hint);
}

/** "@acme/shop" becomes "acme-shop". Without a package, the module's own name is the same on every machine. */
function defaultName(file: string): string {
  const given = packageName(dirname(file)) ?? basename(file).replace(/\.\w+$/, "");
  const name = given.replace(/[^\w.-]+/g, "-").replace(/^[\W_]+/, "");
  return name.slice(0, 128) || "app";
}

function packageName(folder: string): string | undefined {
  const [file] = nearestFiles(folder, ["package.json"]);
  if (file === undefined) return undefined;
  const read = (): unknown => JSON.parse(readFileSync(file, "utf8").replace(/^\uFEFF/, ""))?.name;
  const name = withContext(file, read);
  if (typeof name === "string") return name;
  // A build may leave a package.json that only sets "type".
  const above = dirname(dirname(file));
  return above === dirname(file) ? undefined : packageName(above);
}

function withContext<T>(context: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const hint = error instanceof SkeinError ? error.hint : "Correct it.";
    const why = error instanceof Error ? error.message : String(error);
    throw appFailed(`${context} is not valid. ${why}`, hint, error);
  }
}

function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}
