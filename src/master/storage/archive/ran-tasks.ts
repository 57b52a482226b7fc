// The worker, run time and error message of ended tasks, for lists that show no result values.

import type { TaskNumber } from "../../../protocol/ids.ts";
import { decodeOutcomes, outcomeItem } from "../../../protocol/outcome-block.ts";
import { errorMessage } from "./error-message.ts";

export interface RanTask {
  readonly task: TaskNumber;
  /** The worker's id. Empty if the task ended without running. */
  readonly worker: string;
  readonly micros: number;
  /** Wall clock time of the batch that recorded the outcome. */
  readonly wall: number;
  /** The start of the error message. Absent if the task succeeded. */
  readonly message?: string;
}

export const messageCharsMax = 300;

/** Returns the tasks in any order, and leaves out those without an outcome. */
export function ranTasksOf(
  blocks: Iterable<{ readonly block: Uint8Array; readonly worker: string; readonly wall: number }>,
  tasks: readonly TaskNumber[],
): RanTask[] {
  const wanted = new Set(tasks);
  const found: RanTask[] = [];
  for (const { block, worker, wall } of blocks) {
    if (wanted.size === 0) break;
    const columns = decodeOutcomes(block);
    for (let i = 0; i < columns.count; i++) {
      const task = columns.tasks[i] ?? 0;
      if (!wanted.delete(task)) continue;
      const { code, micros, value } = outcomeItem(columns, i);
      const message = code === 0 ? undefined : errorMessage(value)?.slice(0, messageCharsMax);
      found.push({ task, worker, micros, wall, ...(message === undefined ? {} : { message }) });
    }
  }
  return found;
}
