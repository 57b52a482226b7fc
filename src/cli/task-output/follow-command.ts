// Prints the output of the command of `skein run`. Its stdout is exact, or the exit code is not 0 (K15).

import type { Client } from "../../client/index.ts";
import { wholeStdoutOf } from "../../protocol/data/command-result.ts";
import type { LogRecord } from "../../protocol/log-record.ts";
import type { CommandResult } from "../../protocol/model.ts";
import { shortId } from "../../text/format.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { checkDelivered, type Delivered } from "./cut-output.ts";
import { followAttemptBriefly, startedAttempts, writeRecord } from "./follow-task.ts";
import type { TaskAddress } from "./follow-task.ts";
import { OneStdout } from "./one-stdout.ts";

/** After this long, a notice explains that stdout is buffered. A user watching through `tee` would think that it hangs. */
const heldNoticeMs = 5_000;
const heldBack =
  "Stdout is held back until the command ends, because a failure would be retried. To stream every attempt, add 2>&1.";

export class CommandFollower {
  readonly #client: Client;
  readonly #address: TaskAddress;
  readonly #cli: Cli;
  /** Stdout is a terminal or is mixed with stderr, so it is a transcript, which shows every attempt. */
  readonly #isTranscript: boolean;
  #stdout = this.#newStdout();
  #last: (Delivered & { readonly attempt: number }) | undefined;

  constructor(client: Client, address: TaskAddress, cli: Cli) {
    this.#client = client;
    this.#address = address;
    this.#cli = cli;
    this.#isTranscript = cli.io.stdout.isTTY || cli.io.sharesOutput?.() === true;
  }

  /** Follows the attempts until the task ends. `attemptsMax` is the number of failures that end it. */
  async follow(attemptsMax: number, signal: AbortSignal): Promise<void> {
    const [client, address, cli] = [this.#client, this.#address, this.#cli];
    for await (const { attempt, failures } of startedAttempts(client, address, cli, signal)) {
      if (this.#last?.stdout) {
        const earlier = `skein logs ${shortId(address.job)} --attempt ${this.#last.attempt}`;
        cli.say(
          `${cli.err.symbols.warn} Attempt ${attempt} is starting. The previous one's output: ${earlier}`,
        );
      }
      const mayBeRetried = !this.#isTranscript && failures + 1 < attemptsMax;
      await this.#read(attempt, mayBeRetried, signal, (record) => writeRecord(record, cli));
    }
  }

  /** Completes stdout, and fails the command if that is not possible. */
  async conclude(outcome: Outcome<CommandResult>, signal: AbortSignal): Promise<void> {
    if (outcome.state !== "succeeded") {
      await this.#stdout.end();
      return;
    }
    const cli = this.#cli;
    // An earlier attempt may have succeeded late (K5).
    if (this.#last && this.#last.attempt !== outcome.attempt && outcome.attempt > 0)
      await this.#read(outcome.attempt, false, signal, async () => {});
    // If the result has more stdout than the log, the rest is written from the result, as if by another attempt.
    const whole = wholeStdoutOf(outcome.value);
    if (whole && whole.length > (this.#last?.stdout ?? 0)) {
      this.#stdout.beginAttempt({ mayBeRetried: false });
      await this.#stdout.push(whole);
    } else checkDelivered(outcome, this.#last, cli);
    if (await this.#stdout.end()) return;
    cli.exitCode = exitCodes.failed;
    cli.sayNext(
      `${cli.err.symbols.fail} The command exited with 0, but its stdout differs from what was already printed, which came from an interrupted attempt, or from a log that was masked or had a gap.`,
      ["print it again", `skein output ${shortId(this.#address.job)}`],
    );
  }

  async #read(
    attempt: number,
    mayBeRetried: boolean,
    signal: AbortSignal,
    onStderr: (record: LogRecord) => Promise<void>,
  ): Promise<void> {
    const [client, address, cli] = [this.#client, this.#address, this.#cli];
    if (this.#isTranscript) this.#stdout = this.#newStdout();
    this.#stdout.beginAttempt({ mayBeRetried });
    let notice: NodeJS.Timeout | undefined;
    const write = (record: LogRecord) => {
      if (record.stream === "stderr") return onStderr(record);
      if (mayBeRetried) notice ??= setTimeout(() => cli.say(heldBack), heldNoticeMs).unref();
      return this.#stdout.push(record.bytes);
    };
    const delivered = await followAttemptBriefly(client, address, cli, { attempt, signal, write });
    clearTimeout(notice);
    this.#last = { ...delivered, attempt };
  }

  #newStdout(): OneStdout {
    return new OneStdout((bytes) => writeRecord({ stream: "stdout", bytes }, this.#cli));
  }
}
