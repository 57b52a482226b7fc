// Writes a task's output. This is not a method of `Cli`, because only a few commands need the terminal filter.

import { TerminalText } from "../text/terminal-text.ts";
import type { Cli } from "./cli.ts";

/** On a terminal, control sequences other than colors are removed. Returns false if the stream wants a pause. */
export function writeOutput(
  cli: Cli,
  stream: "stdout" | "stderr",
  bytes: Uint8Array,
  { byLine = false } = {},
): boolean {
  if (!cli.io[stream].isTTY) return cli.writeTo(stream, bytes);
  const filter = (cli.filters[stream] ??= new TerminalText());
  return cli.writeTo(stream, filter.push(bytes, byLine));
}
