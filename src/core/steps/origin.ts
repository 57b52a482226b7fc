// Traces a task of a retry back to the task that it repeats, so that both have the same keys (Q13).

import { limits } from "../../protocol/limits.ts";
import type { JobSpec, Origin, TaskOrigin } from "../../protocol/model.ts";

/** A job in the state or in the archive. */
interface Seeded {
  readonly id: string;
  readonly spec: Pick<JobSpec, "origin">;
}

export function taskOrigin({ id, spec: { origin } }: Seeded, task: number): TaskOrigin {
  if (!origin) return { seed: id, task };
  const { seed, runs = [], renewed } = origin;
  const [, offset = 0] = runs[runsUpTo(runs, task) - 1] ?? [];
  return { seed, task: task + offset, ...(renewed && { renewed }) };
}

/** The first task after this one that has another offset. */
export function endOfRun({ runs = [] }: Origin, task: number): number {
  return runs[runsUpTo(runs, task)]?.[0] ?? Infinity;
}

/**
 * The origin of a retry of these tasks, which must ascend. The steps in `renew` get new keys, and so do all steps of
 * the tasks in `undone`, whose numbers move beyond those that any task has had. `positions` are the tasks' numbers in
 * the retry, if it does not count them from 0.
 */
export function originOfRetry(
  job: Seeded,
  tasks: Iterable<number>,
  renew: readonly string[] = [],
  undone?: ReadonlySet<number>,
  positions?: Uint32Array,
): Origin {
  const runs: [task: number, offset: number][] = [];
  let index = 0;
  for (const task of tasks) {
    const next = positions?.[index] ?? index;
    const shift = undone?.has(task) ? limits.tasksPerJobMax : 0;
    const offset = taskOrigin(job, task).task + shift - next;
    if (offset !== (runs.at(-1)?.[1] ?? 0)) runs.push([next, offset]);
    if (runs.length > limits.retryGapsMax) return { seed: "" };
    index++;
  }
  const renewed = new Map(job.spec.origin?.renewed);
  for (const name of renew) renewed.set(name, (renewed.get(name) ?? 0) + 1);
  return {
    seed: job.spec.origin?.seed ?? job.id,
    ...(runs.length > 0 && { runs }),
    ...(renewed.size > 0 && { renewed: [...renewed] }),
  };
}

/** An undo that is created again after a restore has another id, but must have the same keys. */
export function originOfUndo(job: Seeded, task: number): Origin | undefined {
  const { seed, task: original } = taskOrigin(job, task);
  return seed === "" ? undefined : { seed: `${seed}/${original}/undo` };
}

/** The number of runs that begin at this task or before it. */
function runsUpTo(runs: NonNullable<Origin["runs"]>, task: number): number {
  let [low, high] = [0, runs.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((runs[middle]?.[0] ?? 0) <= task) low = middle + 1;
    else high = middle;
  }
  return low;
}
