// Builds the command line of a task from its job's command and its own input.

import { commandArguments } from "../../../values/command-input.ts";
import { shownInput } from "../../../values/decode.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import type { Code } from "../../../protocol/model.ts";
import { fullCommand } from "../../../display/shown-command.ts";
import type { ApiContext } from "../http/handler.ts";
import { readJob } from "../jobs/lookup.ts";
import { specOfRow } from "../jobs/view.ts";

interface CommandField {
  readonly command?: string;
}

/** `line` is the input as journaled, or empty if it is unknown. */
export function taskCommandOf(code: Code, line: Uint8Array): CommandField {
  if (code.kind !== "command") return {};
  // Only the worker can fill in an input that is stored or refers to results.
  const isKnown = line.length > 0 && !isReferenceLine(line);
  const argv = isKnown
    ? commandArguments(code, shownInput(Buffer.from(line).toString().trimEnd()))
    : code.argv;
  return { command: fullCommand(argv, { isFilled: isKnown }) };
}

export async function taskCommand(
  context: ApiContext,
  job: number,
  task: number,
): Promise<CommandField> {
  const code = await readJob<Code>(
    context,
    job,
    ({ spec }) => spec.code,
    (row) => specOfRow(row).code,
  );
  if (code.kind !== "command") return {};
  // If the archive cannot be read, show the command without its input.
  const { bytes } = await context.master.archive
    .inputs(job, task, 1)
    .catch(() => ({ bytes: new Uint8Array(0) }));
  return taskCommandOf(code, bytes);
}
