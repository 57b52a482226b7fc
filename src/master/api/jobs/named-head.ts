// Completes the head of a submit by name from its task's current definition (U3). The body, which F2 compares, has
// only what the caller gave, so a deploy does not make a parent repeat its children.

import { namedSpec } from "../../../core/apps/named-spec.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { SubmitHead } from "./submit-body.ts";

/** Any other head is returned as it is. @throws SkeinError `unknown_task`, `invalid`, `not_yet` */
export function resolveHead({ loop }: Pick<Master, "loop">, head: SubmitHead): SubmitHead {
  const { given, inherits } = head;
  if (!given) return head;
  const named = loop.peek((state) => namedSpec(state, head.spec.task, given, head.spec.by));
  if (!named.ok) throw toError(named);
  const { spec } = named;
  // A manifest has its defaults filled in, so a child takes its parent's value in place of a default.
  const queue = inherits.queue && spec.queue === "default";
  return { ...head, spec, inherits: { queue, priority: inherits.priority && spec.priority === 0 } };
}
