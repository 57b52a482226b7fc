// Adds each task's input to a list, because people look for "the task for order 4711".

import { inputLabel } from "../../../display/input-label.ts";
import { splitLines } from "../../../protocol/lines.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { archiveLimits, type Archive } from "../../storage/archive/archive.ts";
import { previewOf } from "../jobs/previews.ts";

type InputFields = Pick<TaskView, "inputText" | "inputLabel" | "inputJson">;

/** Tasks that are at most this far apart share one archive read. */
const gapMax = 16;

interface Run {
  readonly first: number;
  last: number;
}

/** Returns the tasks with their inputs' previews. A task whose input cannot be read is returned unchanged. */
export async function withInputs(
  archive: Pick<Archive, "inputs">,
  job: number,
  items: readonly TaskView[],
  { whole = false } = {},
): Promise<TaskView[]> {
  const fields = new Map<number, InputFields | undefined>(
    items.map(({ task }) => [task, undefined]),
  );
  let roomBytes = whole ? archiveLimits.inputsBytesMax : 0;
  for await (const [task, line] of linesOf(archive, job, runsOf([...fields.keys()]))) {
    if (!fields.has(task)) continue;
    roomBytes -= line.length;
    const json = roomBytes > 0 && { inputJson: Buffer.from(line).toString() };
    fields.set(task, { ...previewFields(line), ...json });
  }
  return items.map((view) => ({ ...view, ...fields.get(view.task) }));
}

/** `line` has no newline. */
export function previewFields(line: Uint8Array): InputFields {
  const inputText = line.length === 0 ? undefined : previewOf(line);
  return { ...(inputText !== undefined && { inputText }), ...labelField(line) };
}

export function labelField(line: Uint8Array): Pick<TaskView, "inputLabel"> {
  const label = inputLabel(Buffer.from(line).toString().trimEnd());
  return label === undefined ? {} : { inputLabel: label };
}

/** Reads one run at a time, so that large inputs are not all in memory together. */
async function* linesOf(archive: Pick<Archive, "inputs">, job: number, runs: readonly Run[]) {
  for (const { first, last } of runs) {
    for (let from = first; from <= last;) {
      const read = await archive.inputs(job, from, last - from + 1).catch(() => undefined);
      if (!read?.count) break;
      const offsets = splitLines(read.bytes, read.count);
      for (let i = 0; i < read.count; i++)
        yield [from + i, read.bytes.subarray(offsets[i], (offsets[i + 1] ?? 1) - 1)] as const;
      from += read.count;
    }
  }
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

/** The label of one task. The caller has more to show, so an archive error only omits the label. */
export async function readLabel(
  archive: Pick<Archive, "inputs">,
  job: number,
  task: number,
): Promise<Pick<TaskView, "inputLabel">> {
  const read = await archive.inputs(job, task, 1).catch(() => undefined);
  return read ? labelField(read.bytes) : {};
}
