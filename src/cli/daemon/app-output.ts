// Forwards an app's output to the output of `skein worker` or `skein up`. It is unchanged, except on a terminal.

import { sizeText } from "../../text/format.ts";
import type { AppAttempt, AppFailure, OnAppOutput } from "../../worker/slots/common/app-launch.ts";
import type { Cli } from "../invocation/cli.ts";
import { writeOutput } from "../invocation/write-output.ts";

/** A reader that is this far behind loses output. Waiting for it would stall jobs, and buffering would be unbounded. */
const backlogBytesMax = 16 * 1_048_576;

interface OutputOptions {
  /** Stdout is reserved for the command's JSON, so all of the app's output goes to stderr. */
  readonly json?: boolean | undefined;
  readonly warn: (text: string) => void;
}

export function appOutput(cli: Cli, { json, warn }: OutputOptions): OnAppOutput {
  const stderr = bounded(cli, "stderr", warn);
  const stdout = json ? stderr : bounded(cli, "stdout", warn);
  return (stream, lines) => (stream === "stdout" ? stdout : stderr)(lines);
}

/** The line of JSON with which a worker of `skein up` hands output to its parent. */
export interface RelayedOutput {
  readonly stream: "stdout" | "stderr";
  readonly base64: string;
  readonly attempt?: AppAttempt | undefined;
}

/** Output and failures share one stream, which keeps them in order. */
export function appRelay(cli: Cli, warn: OutputOptions["warn"]) {
  const write = bounded(cli, "stdout", warn);
  const send = (line: object) => write(Buffer.from(`${JSON.stringify(line)}\n`));
  const onOutput: OnAppOutput = (stream, lines, attempt) => {
    const base64 = Buffer.from(lines).toString("base64");
    send({ output: { stream, base64, attempt } satisfies RelayedOutput });
  };
  return { onOutput, onFailure: (failure: AppFailure) => send({ failure }) };
}

function bounded(
  cli: Cli,
  stream: "stdout" | "stderr",
  warn: OutputOptions["warn"],
): (bytes: Uint8Array) => void {
  if (stream === "stdout")
    cli.io.outliveStdout?.(({ message }) => warn(`cannot write the app's output: ${message}`));
  let backlog = 0;
  let dropped = 0;
  const caughtUp = () => {
    if (dropped > 0)
      warn(`dropped ${sizeText(dropped)} of the app's output, because it was read too slowly`);
    backlog = dropped = 0;
  };
  return (bytes) => {
    if (backlog > backlogBytesMax) return void (dropped += bytes.length);
    if (writeOutput(cli, stream, bytes, { byLine: true })) return;
    if (backlog === 0) cli.io[stream].drained().then(caughtUp, caughtUp);
    backlog += bytes.length;
  };
}
