// Decides which tasks share a process although their `perSlot` differs (H1). The leader and the worker must agree.

import type { JobSpec } from "../model.ts";

/**
 * An app is expensive to load, and it is already loaded whole in each of its slots. But a memory limit is sized for
 * `perSlot` attempts, so a task that has one keeps its own process.
 */
export function mayMix({ code, needs }: Pick<JobSpec, "code" | "needs">): boolean {
  return code.kind === "app" && !needs.amounts["memory"];
}

/** The awake attempts that share slots on one worker, by their `perSlot`. */
export type AwakeCounts = Map<number, number>;

/** Changes the count of one `perSlot`, and returns the number of slots that all the attempts now need. */
export function countAwake(awake: AwakeCounts, perSlot: number, change: number): number {
  const count = (awake.get(perSlot) ?? 0) + change;
  if (count === 0) awake.delete(perSlot);
  else awake.set(perSlot, count);
  let slots = 0;
  for (const [places, attempts] of awake) slots = Math.max(slots, Math.ceil(attempts / places));
  return slots;
}
