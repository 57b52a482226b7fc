// Explains the usual mistakes in naming a command's output folder.

import { isAbsolute, join, normalize } from "node:path";
import { isWindows } from "../../lib/platform.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { outFolder } from "../inputs/placeholders.ts";

const inShell = isWindows
  ? "cmd /c PROGRAM %SKEIN_OUT%\\FILE"
  : `--bash 'PROGRAM "$SKEIN_OUT/FILE"'`;

/** `argv` has its placeholders filled in. */
export function outAdvice(
  argv: readonly string[],
  { out, cwd }: { readonly out?: string | undefined; readonly cwd?: string | undefined },
): string | undefined {
  // In a script, the same text may be a variable.
  const words = argv.slice(1).filter((argument) => !/\s/.test(argument));
  if (words.some((word) => /(?<!\$)\{out\}(\/|$)/.test(word))) {
    return `{out} was not expanded. With \`skein map\`, add --out DIR. With \`skein run\`, write \`${inShell}\`.`;
  }
  if (words.some((word) => word.startsWith("$SKEIN_OUT")))
    return `$SKEIN_OUT was not expanded, because no shell is involved. Write \`${inShell}\`.`;
  if (argv.some((word) => word.includes("SKEIN_OUT") || word.includes(outFolder))) return undefined;
  // A path outside this folder may be on a shared disk.
  if (cwd !== undefined || out === undefined || isAbsolute(out) || out.startsWith(".."))
    return undefined;
  if (words.some((word) => normalize(word).startsWith(join(out, "/"))))
    return `To save files to ${shellWord(out)}, write them to $SKEIN_OUT, which is {out} in \`skein map\`.`;
  return undefined;
}
