// Names the children that a task submits outside its steps, for the history of a workflow (F16).
//
// The leader finds a child by its task, its inputs and some of its options. A replay that changes any of these would
// create a second child. The name is a hash of the same fields, so such a replay diverges, and its job is parked instead.

import { isStepName } from "../../../protocol/apps/step-name.ts";
import { encodeValue } from "../../../values/encode.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { receiptsName } from "../../../protocol/model/steps.ts";
import { effectName } from "../../steps/effect-names.ts";
import { hashInputs } from "../../steps/invoke-inputs.ts";
import type { EffectVerdict } from "../../steps/step-call.ts";
import { digestOf, Ranks } from "./call-keys.ts";
import { declared, noteRejection, type EffectPorts } from "./tracking.ts";

export interface ChildCall {
  readonly task: unknown;
  readonly input: unknown;
  readonly options: unknown;
  readonly isMany: boolean;
}

export class ChildNames {
  readonly #ranks = new Ranks();

  /** The submit must wait for the returned promise. Returns undefined for an invalid task, which the submit rejects. */
  declare(call: ChildCall, effects: EffectPorts): Promise<EffectVerdict> | undefined {
    const { name }: { name?: unknown } = Object(call.task);
    if (!isStepName(name)) return undefined;
    const options = hashInputs({ input: identifying(call.options), isMany: false }, encodeValue);
    // The key keeps the name from revealing a short input.
    const salt = effects.keyOf(receiptsName);
    const digest = digestOf([salt, name, hashInputs(call, encodeValue), options].join());
    const ranked = digestOf(`${digest}#${this.#ranks.next(digest)}`);
    return declared(effects, effectName("child", name, ranked), true);
  }
}

/** Resolves to what `submit` does, or to the value that a deploy has declared for a skipped child. */
export async function submitAs<Result>(
  verdict: EffectVerdict,
  submit: (isClaimOnly: boolean) => Result,
): Promise<Awaited<Result>> {
  if (!verdict) return await submit(false);
  // The value that the task's `changes` declare replaces the child's result.
  if ("skipped" in verdict) return verdict.skipped as Awaited<Result>;
  try {
    return await submit(true);
  } catch (error) {
    if (!(error instanceof SkeinError && error.code === "replay_diverged")) throw error;
    return submitAs(await noteRejection(verdict.asNew()), submit);
  }
}

/** `after` is omitted, because it is correct to create a child again when the child before it has run again. */
function identifying(options: unknown): object {
  const { queue, environment, needs, gang, cache, labels, tenant, delay, key } = Object(options);
  const otherNeeds = { ...needs, memory: undefined };
  return { queue, environment, needs: otherNeeds, gang, cache, labels, tenant, delay, key };
}
