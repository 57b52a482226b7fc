// Keeps `skein run` and `skein map` from exiting with 0 if they have delivered only part of a command's stdout (K15).

import { wholeStdoutOf } from "../../protocol/data/command-result.ts";
import { limits } from "../../protocol/limits.ts";
import type { CommandResult } from "../../protocol/model.ts";
import { sizeText } from "../../text/format.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";

/** How many bytes of each stream were read from an attempt's log. */
export type Delivered = Record<"stdout" | "stderr", number>;

export function checkDelivered(
  outcome: Outcome<unknown>,
  delivered: Delivered | undefined,
  cli: Cli,
  input?: string,
): void {
  const why = delivered && whyIncomplete(outcome, delivered);
  if (why === undefined) return;
  cli.exitCode = exitCodes.failed;
  const task = input === undefined ? outcome.task : `${outcome.task} (input: ${input})`;
  cli.say(
    `${cli.err.symbols.fail} Task ${task} exited with 0, but its output is incomplete, because ${why}`,
  );
}

const useFile = "Write it to a file in $SKEIN_OUT, and save that with --out.";
const runAgain = "To compute it again, run that input without --resume.";

/** The cause and its remedy, or undefined if all of stdout was delivered. */
export function whyIncomplete(outcome: Outcome<unknown>, delivered: Delivered): string | undefined {
  // A function, or a task that an operator has marked as succeeded, may have any value.
  const result = outcome.state === "succeeded" ? (outcome.value as CommandResult | null) : null;
  if (!result?.stdout && !result?.stdoutBytes) return undefined;
  // A result that a worker up to 0.9.0 has stored lacks the size of a long stdout.
  const size = result.stdoutBytes ?? wholeStdoutOf(result)?.length;
  if (size !== undefined && delivered.stdout >= size) return undefined;
  const bytes = delivered.stdout + delivered.stderr;
  // A log exceeds its limit only by the worker's truncation notice.
  if (bytes > limits.logBytesMax)
    return `an attempt's log is limited to ${sizeText(limits.logBytesMax)}. ${useFile}`;
  if (bytes < (outcome.logBytes ?? 0)) return `part of its log is lost or has expired. ${runAgain}`;
  if (size === undefined) return undefined;
  return `part of its log is lost, or a worker of 0.10.0 has masked a secret in it. ${useFile}`;
}
