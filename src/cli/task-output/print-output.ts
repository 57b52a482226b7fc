// Prints the output of a command that has ended, in one piece, like `parallel -k`.

import type { Client } from "../../client/index.ts";
import { reuseWarningMark } from "../../protocol/compute/cache.ts";
import { stdoutSecretMark, wholeStdoutOf } from "../../protocol/data/command-result.ts";
import type { LogRecord } from "../../protocol/log-record.ts";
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
  /** The warnings that are printed only once per job. This adds to them. */
  readonly warnings: Set<string>;
}

const lostLogs = "Other lost logs are reported only if a success lacks its stdout.";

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
    if (record.bytes.length === 0 || isRepeatedWarning(record, warnings)) return;
    await writeRecord(lines ? lines.tagged(record) : record, cli);
  };
  const whole = outcome.state === "succeeded" ? wholeStdoutOf(outcome.value) : undefined;
  // That is often all of the output, which saves fetching the log.
  if (whole && whole.length === logBytes) return write({ stream: "stdout", bytes: whole });
  const onLost = (why: string) => {
    if (!warnings.has(lostLogs)) cli.say(cli.err.dim(`${why} ${lostLogs}`));
    warnings.add(lostLogs);
  };
  const reading = { attempt, signal, write, onLost };
  if (whole) {
    // The log may be gone, so it only provides stderr and the order of the two streams.
    let at = 0;
    const fromResult = ({ length }: Uint8Array) => whole.subarray(at, (at += length));
    await followAttemptBriefly(client, address, cli, {
      ...reading,
      write: ({ stream, bytes }) =>
        write({ stream, bytes: stream === "stdout" ? fromResult(bytes) : bytes }),
    });
    return write({ stream: "stdout", bytes: whole.subarray(at) });
  }
  const delivered = await followAttemptBriefly(client, address, cli, reading);
  if (whyIncomplete(outcome, delivered) !== undefined)
    checkDelivered(outcome, delivered, cli, await fetchLabel(client, address, signal));
}

function isRepeatedWarning({ stream, bytes }: LogRecord, warnings: Set<string>): boolean {
  const begins = (mark: string) => Buffer.from(bytes.subarray(0, mark.length)).toString() === mark;
  if (stream !== "stderr" || ![reuseWarningMark, stdoutSecretMark].some(begins)) return false;
  const text = Buffer.from(bytes).toString();
  if (warnings.has(text)) return true;
  warnings.add(text);
  return false;
}
