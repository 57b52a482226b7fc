// Where tasks that have ended ran, how long, and what went wrong: for lists, which show many of them and no values.

import type { TaskNumber } from "../../protocol/ids.ts";
import { decodeOutcomes, outcomeItem } from "../../protocol/outcome-block.ts";
import { errorMessage } from "./error-message.ts";

export interface RanTask {
  readonly task: TaskNumber;
  /** The id; empty of one that ended without having run. */
  readonly worker: string;
  readonly micros: number;
  /** The beginning of what its error says; absent of one that succeeded. */
  readonly message?: string;
}

const messageCharsMax = 300;

/** In no order; those without an outcome are left out. */
export function ranTasksOf(
  blocks: Iterable<{ readonly block: Uint8Array; readonly worker: string }>,
  tasks: readonly TaskNumber[],
): RanTask[] {
  const wanted = new Set(tasks);
  const found: RanTask[] = [];
  for (const { block, worker } of blocks) {
    if (wanted.size === 0) break;
    const columns = decodeOutcomes(block);
    for (let i = 0; i < columns.count; i++) {
      const task = columns.tasks[i] ?? 0;
      if (!wanted.delete(task)) continue;
      const { code, micros, value } = outcomeItem(columns, i);
      const message = code === 0 ? undefined : errorMessage(value)?.slice(0, messageCharsMax);
      found.push({ task, worker, micros, ...(message === undefined ? {} : { message }) });
    }
  }
  return found;
}
