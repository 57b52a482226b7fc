// The commands that equal the actions of this folder.

import type { JobView } from "../../../../src/client/index.ts";
import { commandLine } from "../../../../src/text/shell/command-line.ts";
import type { CliLine } from "../../ui/cli.tsx";

/** The CLI would take an operand such as -5 for an option, unless it follows "--". */
export function commandOf(
  name: string,
  operands: readonly string[],
  options: readonly string[] = [],
): string {
  const isAmbiguous = operands.some((word) => word.startsWith("-"));
  const words = isAmbiguous ? [...options, "--", ...operands] : [...operands, ...options];
  return commandLine(["skein", ...name.split(" "), ...words]);
}

/** The lines for the dialog of a job's commands. */
export function actionCommands(job: JobView | undefined): CliLine[] {
  if (!job) return [];
  const { id, tasks, app, task, undoOf, suspended } = job;
  const address = tasks === 1 ? id : `${id}/${suspended?.task}`;
  const sends = (suspended?.waits ?? [])
    .filter(({ kind }) => kind === "event")
    .map(({ name }) => ({
      does: `Send the event “${name}”`,
      command: commandOf("job send", [address, name]),
    }));
  if (app === undefined || undoOf) return sends;
  return [
    ...sends,
    { does: "Enqueue another job", command: commandOf("enqueue", [task, "INPUT"]) },
  ];
}
