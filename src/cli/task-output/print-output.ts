// Prints the output of a command that has ended, in one piece, like `parallel -k`.

import type { Client } from "../../client/index.ts";
import { reuseWarningMark } from "../../protocol/compute/cache.ts";
import type { LogRecord } from "../../protocol/log-record.ts";
import type { CommandResult } from "../../protocol/model.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { checkDelivered, whyIncomplete } from "./cut-output.ts";
import { followAttemptBriefly, writeRecord, type TaskAddress } from "./follow-task.ts";
import { TaggedLines } from "./tagged-lines.ts";
import { fetchLabel } from "./task-rows.ts";

interface PrintOptions {
  readonly signal: AbortSignal;
  /** Begins each line, followed by a tab. */
  readonly tag?: string | undefined;
  /** The warnings about the cache that the job's other tasks have printed. This adds to them. */
  readonly warnings: Set<string>;
}

/**
 * Prints the last attempt's stdout and stderr. If part of stdout is missing, it says so and sets the exit code.
 *
 * @param address the task that has the outcome's log
 */
export async function printOutput(
  client: Client,
  address: TaskAddress,
  outcome: Outcome<unknown>,
  cli: Cli,
  { signal, tag, warnings }: PrintOptions,
): Promise<void> {
  const { attempt, logBytes } = outcome;
  if (attempt === 0 || logBytes === 0) return;
  const lines = tag === undefined ? undefined : new TaggedLines(tag);
  const write = async (record: LogRecord) => {
    if (isRepeatedWarning(record, warnings)) return;
    await writeRecord(lines ? lines.tagged(record) : record, cli);
  };
  // A task that an operator has marked as succeeded may have any value.
  const result = outcome.state === "succeeded" ? (outcome.value as CommandResult | null) : null;
  const stdout = result?.stdout;
  // The result includes the tail of stdout. That is often the whole output, which saves fetching the log.
  const isWhole =
    typeof stdout === "string" &&
    Buffer.byteLength(stdout) === logBytes &&
    !stdout.includes("\ufffd");
  if (isWhole) return write({ stream: "stdout", bytes: Buffer.from(stdout) });
  const delivered = await followAttemptBriefly(client, address, attempt, cli, signal, write);
  if (whyIncomplete(outcome, delivered) !== undefined)
    checkDelivered(outcome, delivered, cli, await fetchLabel(client, address, signal));
}

function isRepeatedWarning({ stream, bytes }: LogRecord, warnings: Set<string>): boolean {
  const start = Buffer.from(bytes.subarray(0, reuseWarningMark.length)).toString();
  if (stream !== "stderr" || start !== reuseWarningMark) return false;
  const text = Buffer.from(bytes).toString();
  if (warnings.has(text)) return true;
  warnings.add(text);
  return false;
}
