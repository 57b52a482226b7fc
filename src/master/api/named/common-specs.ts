// Gives the jobs of one task and policy the same spec object, so that it is built once and the core finds their kind
// immediately. Jobs without a policy share theirs across requests, until a deploy replaces the task's definition.

import type { Definition } from "../../../core/apps/app.ts";
import { namedSpec } from "../../../core/apps/named-spec.ts";
import { unsendable } from "../../../values/sent-value.ts";
import { ChangedValue } from "../../../values/bad-value.ts";
import type { SkeinError } from "../../../protocol/errors.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import type { GivenOptions } from "../../../protocol/model/apps.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Member } from "./members.ts";

const known = new WeakMap<GivenOptions, WeakMap<Definition, JobSpec>>();

/** The member's spec without its own options. */
export function commonSpecOf(
  { loop }: Pick<Master, "loop">,
  { task, policy, converted }: Pick<Member, "task" | "policy" | "converted">,
  by: string,
): JobSpec | SkeinError {
  return loop.peek((state) => {
    const definition = state.definitions.get(task);
    if (converted !== undefined && definition && !definition.task.hasSchema)
      return unsendable(`The input of ${task}`, new ChangedValue(converted));
    const ofPolicy = known.get(policy) ?? new WeakMap<Definition, JobSpec>();
    const last = definition && ofPolicy.get(definition);
    if (last?.by === by) return last;
    const named = namedSpec(state, task, policy, by);
    if (!named.ok) return toError(named);
    if (definition) known.set(policy, ofPolicy.set(definition, named.spec));
    return named.spec;
  });
}
