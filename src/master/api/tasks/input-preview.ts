// Adds a preview of each task's input to a list, because people look for "the task for order 4711".

import { splitLines } from "../../../protocol/lines.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { previewOf } from "../jobs/previews.ts";

/** Tasks that are at most this far apart share one archive read. */
const gapMax = 16;
/** The most archive reads for one page. The remaining tasks get no preview. */
const asksMax = 64;

interface Run {
  readonly first: number;
  last: number;
}

/** Returns the tasks with `inputText`. A task whose input cannot be read is returned unchanged. */
export async function withInputs(
  archive: Pick<Archive, "inputs">,
  job: number,
  items: readonly TaskView[],
): Promise<TaskView[]> {
  const runs = runsOf(items.map(({ task }) => task)).slice(0, asksMax);
  const texts = new Map<number, string>();
  const read = async ({ first, last }: Run) => {
    const { bytes, count } = await archive.inputs(job, first, last - first + 1);
    const offsets = splitLines(bytes, count);
    for (let i = 0; i < count; i++) {
      const line = bytes.subarray(offsets[i], (offsets[i + 1] ?? 1) - 1);
      const text = previewOf(line);
      if (text !== undefined) texts.set(first + i, text);
    }
  };
  await Promise.all(runs.map((run) => read(run).catch(() => {})));
  return items.map((view) => {
    const inputText = texts.get(view.task);
    return inputText === undefined ? view : { ...view, inputText };
  });
}

function runsOf(tasks: readonly number[]): Run[] {
  const runs: Run[] = [];
  for (const task of tasks.toSorted((a, b) => a - b)) {
    const last = runs.at(-1);
    if (last && task - last.last <= gapMax) last.last = task;
    else runs.push({ first: task, last: task });
  }
  return runs;
}
