// Detects a shell command line that was passed as a single argument, as crontab and GNU parallel would accept it.

import { existsSync } from "node:fs";
import { shellWord } from "../../text/shell/command-line.ts";
import { usageError } from "../text/errors.ts";

/**
 * Refuses a single-argument command that contains shell operators or options. Spaces alone may be part of a path on a
 * worker, so for those it only returns a warning.
 *
 * @param spelling returns the right way to write the quoted line
 */
export function checkNotShellLine(
  [program = "", ...args]: readonly string[],
  spelling: (line: string) => string,
): string | undefined {
  if (args.length > 0 || existsSync(program)) return undefined;
  const line = shellWord(program);
  const problem = `${line} would be run as the name of a program, because no shell is involved.`;
  const remedy = `For a shell line, write: ${spelling(line)}`;
  if (/[|<>]|&&|;\s|\s--?[a-z]/.test(program)) throw usageError(problem, remedy);
  return /\s/.test(program) ? `${problem} ${remedy}` : undefined;
}
