// Adds the environment to a job's plan. Only a submit that has one loads this file.

import { isDeepStrictEqual } from "node:util";
import type { Client } from "../../client/index.ts";
import { defined } from "../../options/policy-spec.ts";
import type { EnvironmentOptions } from "../../options/policy.ts";
import type { LayerPlan } from "../environments/layer-plan.ts";
import { checkEnvironmentNames } from "../environments/plan.ts";
import { sendEnvironment } from "../environments/send.ts";
import type { Task } from "../task.ts";
import type { JobPlan } from "./job-writer.ts";
import type { Parent } from "./parent.ts";

interface Submit {
  readonly client: Client;
  readonly task: Task<never, unknown>;
  /** The layers that the task's bundle needs. */
  readonly layers: readonly LayerPlan[] | undefined;
  readonly parent: Parent | undefined;
}

export async function withEnvironment(plan: JobPlan, submit: Submit): Promise<JobPlan> {
  const { spec, options } = plan;
  const ofTask = submit.task.policy.environment;
  for (const given of [ofTask, options.environment]) checkEnvironmentNames(given);
  const own = options.environment ? { ...ofTask, ...defined(options.environment) } : ofTask;
  const { wanted, more } = inherited(own, submit) ?? { wanted: own, more: submit.layers };
  const sending = { more, isCached: Boolean(spec.cache), signal: options.signal };
  const sent = await sendEnvironment(submit.client, wanted, sending);
  if (!sent) return plan;
  const needs = { ...spec.needs, required: { ...spec.needs?.required, ...sent.required } };
  return { ...plan, spec: { ...spec, needs, environment: sent.environment } };
}

/** A worker lacks the submitter's files, so a child takes the stored layers of its parent. */
function inherited(own: EnvironmentOptions | undefined, { task, parent }: Submit) {
  if (!parent?.environment) return undefined;
  const { layers, revision } = parent.environment;
  if (!own || isDeepStrictEqual(own, parent.definedEnvironment)) {
    const timeout = layers.find(({ prepare }) => prepare)?.timeoutMs;
    return { wanted: { revision, timeout }, more: layers };
  }
  const ofBundle = layers.filter(({ name }) => !["conda", "python", "prepare"].includes(name));
  return { wanted: own, more: task.command ? [] : ofBundle };
}
