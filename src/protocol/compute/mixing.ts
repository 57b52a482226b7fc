// How the tasks of an app share slots although their `perSlot` differs (H1). The leader and the worker must agree.
//
// Each value has its own permits, and the value that needs the most slots decides how much cpu they reserve together.
// Memory is reserved for each value, because a task with a memory limit keeps its own processes.

import type { JobSpec } from "../model.ts";

/** Whether the job's attempts share their slots' cpu with those of another `perSlot`. */
export function mayMix({ code }: Pick<JobSpec, "code">): boolean {
  return code.kind === "app";
}

/** Whether they also share the process. A memory limit is sized for `perSlot` attempts, so it rules that out. */
export function mixesInProcess(job: Pick<JobSpec, "code" | "needs">): boolean {
  return mayMix(job) && !job.needs.amounts["memory"];
}

/** The attempts that share slots on one worker. */
export interface SharedSlots {
  /** The number of awake attempts, by `perSlot`. */
  readonly awake: Map<number, number>;
  slots: number;
}

export function countAwake(shared: SharedSlots, perSlot: number, change: number): void {
  const { awake } = shared;
  const count = (awake.get(perSlot) ?? 0) + change;
  if (count === 0) awake.delete(perSlot);
  else awake.set(perSlot, count);
  shared.slots = 0;
  for (const [permits, attempts] of awake)
    shared.slots = Math.max(shared.slots, Math.ceil(attempts / permits));
}

/** How many times the attempts reserve their need of this amount. */
export function timesReserved(shared: SharedSlots | undefined, amount: string): number {
  if (!shared || amount !== "memory") return shared?.slots ?? 0;
  let times = 0;
  for (const [permits, attempts] of shared.awake) times += Math.ceil(attempts / permits);
  return times;
}

/** The permits for one `perSlot` that are free in the reserved slots. */
export function permitsInSlots(shared: SharedSlots | undefined, perSlot: number): number {
  return shared ? shared.slots * perSlot - (shared.awake.get(perSlot) ?? 0) : 0;
}

/** The permits for one `perSlot` in its own processes, and in those for which memory is free. */
export function permitsInMemory(
  shared: SharedSlots | undefined,
  perSlot: number,
  memory: { readonly needed: number; readonly free: number },
): number {
  if (memory.needed === 0) return Infinity;
  const awake = shared?.awake.get(perSlot) ?? 0;
  const more = Math.max(0, Math.floor(memory.free / memory.needed));
  return (Math.ceil(awake / perSlot) + more) * perSlot - awake;
}
