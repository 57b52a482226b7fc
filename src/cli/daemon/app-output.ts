// Writes the output of an app to that of `skein worker` or `skein up`, unchanged.

import { sizeText } from "../../protocol/text.ts";
import type { OnAppOutput } from "../../worker/slots/common/app-launch.ts";
import type { Io, Sink } from "../process/io.ts";

/** A reader that is this far behind loses output. Waiting for it would stall jobs, and buffering has no end. */
const backlogBytesMax = 16 * 1_048_576;

interface OutputOptions {
  /** Stdout is reserved for the command's JSON, so all of the app's output goes to stderr. */
  readonly json?: boolean | undefined;
  readonly warn: (text: string) => void;
}

export function appOutput(io: Io, { json, warn }: OutputOptions): OnAppOutput {
  const stderr = bounded(io.stderr, warn);
  const stdout = json ? stderr : boundedStdout(io, warn);
  return (stream, lines) => (stream === "stdout" ? stdout : stderr)(lines);
}

/** The line of JSON with which a worker of `skein up` hands output to its parent. */
export interface RelayedOutput {
  readonly stream: "stdout" | "stderr";
  readonly base64: string;
}

export function relayedOutput(io: Io, warn: OutputOptions["warn"]): OnAppOutput {
  const write = boundedStdout(io, warn);
  return (stream, lines) => {
    const output: RelayedOutput = { stream, base64: Buffer.from(lines).toString("base64") };
    write(Buffer.from(`${JSON.stringify({ output })}\n`));
  };
}

function boundedStdout(io: Io, warn: OutputOptions["warn"]): (bytes: Uint8Array) => void {
  io.outliveStdout?.(({ message }) => warn(`cannot write the app's output: ${message}`));
  return bounded(io.stdout, warn);
}

function bounded(sink: Sink, warn: OutputOptions["warn"]): (bytes: Uint8Array) => void {
  let backlog = 0;
  let dropped = 0;
  const caughtUp = () => {
    if (dropped > 0)
      warn(`dropped ${sizeText(dropped)} of the app's output, because it was read too slowly`);
    backlog = dropped = 0;
  };
  return (bytes) => {
    if (backlog > backlogBytesMax) return void (dropped += bytes.length);
    if (sink.write(bytes)) return;
    if (backlog === 0) sink.drained().then(caughtUp, caughtUp);
    backlog += bytes.length;
  };
}
