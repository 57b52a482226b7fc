// Refuses the jobs of `runTask` whose tenant or concurrency key a cluster would refuse.

import { keysOfInput, type InputKeys } from "../protocol/apps/input-keys.ts";
import { encodeValue } from "../values/encode.ts";
import { SkeinError } from "../protocol/errors.ts";
import { batchSettingsOf } from "../options/batch-settings.ts";
import { tooManyInputs, unlessGiven } from "../protocol/model/concurrency.ts";
import { withOlderNames } from "../options/older-names.ts";
import { keysFromOf, policySpec } from "../options/policy-spec.ts";
import type { SubmitOptions } from "../sdk/spec.ts";
import { orderedKeyFor } from "../sdk/submit/key-order.ts";
import type { Task } from "../sdk/task.ts";
import type { Invocation } from "../worker/steps/step-port.ts";

type AnyTask = Task<never, unknown>;

/** The checks may consume an iterator, so use the returned invocation. */
export function withCheckedKeys(task: AnyTask, invocation: Invocation): Invocation {
  const { policy } = task;
  // `policySpec` checks the options, and `invokedTask` has checked the list.
  const options = (invocation.options ?? {}) as SubmitOptions;
  if (!allKeysFrom(policy) && !policy.concurrency && !options.concurrency) return invocation;
  const { gang } = policySpec(policy, withOlderNames(options));
  const { isMany, input } = invocation;
  const inputs = isMany ? [...(input as Iterable<unknown>)] : [input];
  checkInputKeys(task, options, inputs);
  const key = orderedKeyFor(policy, options, inputs[0]);
  if (key === undefined || gang || inputs.length <= 1)
    return isMany ? { ...invocation, input: inputs } : invocation;
  const { message, hint } = tooManyInputs(key);
  throw new SkeinError("invalid", message, { hint });
}

function allKeysFrom(policy: AnyTask["policy"]) {
  const from = batchSettingsOf(policy)?.keyFrom;
  return from === undefined ? keysFromOf(policy) : { ...keysFromOf(policy), batch: { from } };
}

/** Returns the keys that the job takes from its inputs. @throws SkeinError `invalid` */
export function checkInputKeys(
  { name, policy }: AnyTask,
  options: SubmitOptions,
  inputs: readonly unknown[],
): InputKeys {
  const declared = allKeysFrom(policy);
  if (!declared) return {};
  const given = { ...options, tenant: options.tenant ?? undefined };
  const spec = { task: name, keysFrom: unlessGiven(declared, given) };
  let known: InputKeys = {};
  for (const input of inputs) {
    const keys = keysOfInput(spec, encodeValue(input ?? null), known);
    if ("message" in keys) throw new SkeinError("invalid", keys.message, { hint: keys.hint });
    known = keys;
  }
  return known;
}

/** The tenant of an invoked child, for one of its inputs. */
export function tenantOfChild(
  task: AnyTask,
  { options = {} }: Invocation,
  input: unknown,
  ofParent: string | undefined,
): string | undefined {
  // `withCheckedKeys` has checked the options.
  const given = options as SubmitOptions;
  const own = given.tenant ?? checkInputKeys(task, given, [input]).tenant;
  return own ?? (given.tenant === null ? undefined : ofParent);
}
