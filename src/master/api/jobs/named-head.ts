// Completes the head of a submit by name from its task's current definition (U3). The body, which F2 compares, has
// only what the caller gave, so a deploy does not make a parent repeat its children.

import { namedSpec } from "../../../core/apps/named-spec.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { SubmitHead } from "./submit-body.ts";
import { notLeading } from "../http/not-leading.ts";

/** Any other head is returned as it is. @throws SkeinError `unknown_task`, `invalid` */
export function resolveHead(master: Master, head: SubmitHead): SubmitHead {
  const { given, inherits } = head;
  if (!given) return head;
  const named = master.loop.peek((state) => namedSpec(state, head.spec.task, given, head.spec.by));
  // A standby may not know the newest version yet.
  if (!named.ok) throw master.loop.leads ? toError(named) : notLeading(master);
  const { spec } = named;
  const stated = master.loop.peek(
    ({ definitions }) => definitions.get(spec.task)?.task.statedDefaults ?? [],
  );
  // A manifest has its defaults filled in, so a child takes its parent's value in place of one that is not stated.
  const queue = inherits.queue && spec.queue === "default" && !stated.includes("queue");
  const priority = inherits.priority && spec.priority === 0 && !stated.includes("priority");
  return { ...head, spec, inherits: { queue, priority } };
}
