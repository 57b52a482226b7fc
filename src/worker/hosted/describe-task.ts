// Describes a task for a manifest or a declaration, and checks that a handled one can run inside the application's process.

import { SkeinError } from "../../protocol/errors.ts";
import { namePattern } from "../../protocol/ids.ts";
import type { ManifestTask } from "../../protocol/model/apps.ts";
import { batchSettingsOf } from "../../options/batch-settings.ts";
import { defined, policySpec, subscriptionOf, type PolicySpec } from "../../options/policy-spec.ts";
import { sharedNeeds } from "../../protocol/sharing.ts";
import { isTask, type Task } from "../../sdk/task.ts";
import { namedPolicy, statedDefaultsOf } from "../apps/task-policy.ts";

type AnyTask = Task<never, unknown>;

/** @throws SkeinError `invalid` */
export function describeTask(task: unknown): ManifestTask {
  if (!isTask(task)) {
    throw new SkeinError("invalid", "The argument of handle is not a task.", {
      hint: "Use worker.handle(defineTask({ name, run })).",
    });
  }
  const { name } = task;
  if (task.kind === "command") throw needsProcess(name, "is a command");
  if (typeof task.run !== "function")
    throw new SkeinError("invalid", `The task ${name} has no run function.`, { hint: "Add one." });
  return describeWith(task, checkHostable);
}

/** A child may run on a worker with `--app`, which can host any task. @throws SkeinError `invalid` */
export function describeChild(task: AnyTask): ManifestTask {
  return describeWith(task, () => {});
}

function describeWith(task: AnyTask, check: typeof checkHostable): ManifestTask {
  const { name } = task;
  const undo = task.undo ? true : undefined;
  const policy = namedPolicy(task.policy, undo);
  const spec = policySpec(policy);
  check(name, spec);
  checkName("task", name);
  if (spec.queue !== undefined) checkName("queue", spec.queue);
  const statedDefaults = statedDefaultsOf(policy);
  const hasSchema = task.input ? true : undefined;
  const described = {
    name,
    ...spec,
    ...defined({ needs: needsOf(spec), statedDefaults, undo, hasSchema }),
    ...defined({ ...subscriptionOf(policy), batch: batchSettingsOf(policy) }),
  };
  // The leader parses the manifest with its schema, which fills in the missing fields.
  // The copy can be posted to the thread even if a setting is a proxy, or is changed later.
  return JSON.parse(JSON.stringify(described)) as ManifestTask;
}

function checkHostable(name: string, { gang, retry, needs }: PolicySpec): void {
  if (gang) throw needsProcess(name, "is a gang");
  if (retry?.memoryMax !== undefined) throw needsProcess(name, "has retry.memoryMax");
  for (const [what, amount] of Object.entries(needs?.amounts ?? {}))
    if (amount > 0 && what !== "cpu" && what !== "memory")
      throw needsProcess(name, `needs ${what}`);
}

/** `perSlot` means nothing here, but a worker with `--app` may run the same jobs. */
function needsOf({ perSlot, needs = {} }: PolicySpec): PolicySpec["needs"] {
  if (perSlot === undefined) return undefined;
  const { amounts = { cpu: 1_000 }, required = {}, preferred = {} } = needs;
  return sharedNeeds({ code: { kind: "app", app: "" }, needs: { amounts, required, preferred } });
}

/** @throws SkeinError `invalid` */
export function checkName(what: string, name: unknown): string {
  if (typeof name === "string" && namePattern.test(name)) return name;
  throw new SkeinError("invalid", `${JSON.stringify(name)} is not a valid ${what} name.`, {
    hint: "Use up to 128 letters, digits and _ . : @ # -, starting with a letter or digit.",
  });
}

function needsProcess(name: string, why: string): SkeinError {
  const message = `The task ${name} ${why}, so it cannot run inside the application's process.`;
  return new SkeinError("invalid", message, { hint: "Run it with `skein worker --app`." });
}
