// Applies one change to several ids. Each failure is reported, and the exit code shows whether all succeeded.

import { buffer } from "node:stream/consumers";
import { decodeSaved } from "../../lib/files/saved-text.ts";
import type { Cli } from "./cli.ts";
import { describeError, exitCodeOf, Quit, usageError } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";

/** Returns the ids, with "-" replaced by the whitespace-separated ids on stdin. */
export async function idsFrom(words: readonly string[], cli: Cli): Promise<readonly string[]> {
  if (!words.includes("-")) return words;
  if (cli.io.stdin.isTTY) {
    throw usageError('"-" reads ids from stdin, but stdin is a terminal.', "Pipe ids into it.");
  }
  const text = decodeSaved(await buffer(cli.io.stdin), "stdin");
  const piped = text.split(/\s+/).filter((id) => id !== "");
  return words.flatMap((word) => (word === "-" ? piped : [word]));
}

/** Runs `change` for each id, and continues after a failure. */
export async function forEach<Result>(
  ids: readonly string[],
  cli: Cli,
  change: (id: string) => Promise<Result>,
): Promise<readonly Result[]> {
  const done: Result[] = [];
  let failure: unknown;
  for (const id of ids) {
    try {
      done.push(await change(id));
    } catch (error) {
      if (ids.length === 1 || cli.io.signal.aborted) throw error;
      failure ??= error;
      cli.say(`${cli.err.symbols.fail} ${id}`);
      cli.raw(describeError(error, cli.err, cli.flags.debug));
    }
  }
  if (failure === undefined) return done;
  cli.exitCode = done.length > 0 ? exitCodes.partly : exitCodeOf(failure);
  if (done.length === 0) throw new Quit(cli.exitCode);
  return done;
}
