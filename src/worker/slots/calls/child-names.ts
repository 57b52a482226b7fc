// Names the children that a task submits outside its steps, for the history of a workflow (F16).
//
// The leader finds a child by its task, its inputs and some of its options. A replay that changes any of these would
// create a second child. The name is a hash of the same fields, so such a replay diverges, and its job is parked instead.

import { isStepName } from "../../../protocol/apps/step-name.ts";
import { encodeValue } from "../../../values/encode.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { receiptsName } from "../../../protocol/model/steps.ts";
import type { Track } from "../../steps/bursts.ts";
import { effectName } from "../../steps/effect-names.ts";
import { hashInputs } from "../../steps/invoke-inputs.ts";
import type { EffectVerdict } from "../../steps/step-call.ts";
import { digestOf, Ranks } from "./call-keys.ts";
import { declared, noteRejection, type EffectPorts, trackOf } from "./tracking.ts";

export interface ChildCall {
  readonly task: unknown;
  readonly input: unknown;
  readonly options: unknown;
  readonly isMany: boolean;
  /** The call resolves to the job's result, and not to a handle. */
  readonly isAwaited?: boolean;
}

export interface ChildIdentity {
  readonly task: string;
  /** It is the same for equal calls. Job histories keep a hash of it, so its derivation must not change. */
  readonly text: string;
  /** A hash of the inputs. Undefined if they are not known until the submit reads them. */
  readonly inputs: string | undefined;
}

/** Returns undefined for an invalid task, which the submit rejects. */
export function identityOfChild(call: ChildCall): ChildIdentity | undefined {
  const { name }: { name?: unknown } = Object(call.task);
  if (!isStepName(name)) return undefined;
  const inputs = hashInputs(call, encodeValue);
  const options = hashInputs({ input: identifying(call.options), isMany: false }, encodeValue);
  return { task: name, text: [name, inputs, options].join(), inputs };
}

export interface DeclaredChild {
  /** The submit must wait for it. */
  readonly verdict: Promise<EffectVerdict> | undefined;
  /** Tracks the submit, whose method is "submit", and the calls of its handle. */
  readonly track: Track;
}

export class ChildNames {
  readonly #ranks = new Ranks();

  declare({ task, text }: ChildIdentity, effects: EffectPorts): DeclaredChild {
    // The key keeps the name from revealing a short input.
    const digest = digestOf(`${effects.keyOf(receiptsName)},${text}`);
    const ranked = digestOf(`${digest}#${this.#ranks.next(digest)}`);
    const name = effectName("child", task, ranked);
    return { verdict: declared(effects, name, true), track: trackOf(name, effects.track, name) };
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
