// Formats a command for display. JSON keeps the stored command.

import { commandLine, shellWord } from "./command-line.ts";
import { unseen } from "./visible-text.ts";
import { lineOf } from "./wrapped-line.ts";

/** Shows a shell line without its wrapper. Control characters are escaped. */
export function shownCommand(argv: readonly string[]): string {
  const line = lineOf(argv);
  if (line === undefined) return commandLine(argv);
  return unseen.test(line) ? `${argv[0]} -c ${shellWord(line)}` : line;
}
