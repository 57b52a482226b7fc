// Explains the usual mistakes in naming a command's output folder.

import { isAbsolute, join, normalize } from "node:path";
import { isWindows } from "../../lib/platform.ts";
import { shellWord } from "../../protocol/command-line.ts";
import { quoted } from "../../lib/tar/format.ts";
import { outFolder } from "../inputs/placeholders.ts";

const inShell = isWindows
  ? "cmd /c PROGRAM %SKEIN_OUT%\\FILE"
  : `--bash 'PROGRAM "$SKEIN_OUT/FILE"'`;

export const inOwnDirectory =
  "With --here or --cwd, files stay where the command writes them, so replace {out} with a directory.";

/** `argv` has its placeholders filled in. */
export function outAdvice(
  argv: readonly string[],
  { out, cwd }: { readonly out?: string | undefined; readonly cwd?: string | undefined },
): string | undefined {
  // In a script, the same text may be a variable.
  const words = argv.slice(1).filter((argument) => !/\s/.test(argument));
  if (words.some((word) => /(?<!\$)\{out\}(\/|$)/.test(word))) {
    if (cwd !== undefined) return `{out} was not expanded. ${inOwnDirectory}`;
    return `{out} was not expanded. With \`skein map\`, add --out DIR. With \`skein run\`, write \`${inShell}\`.`;
  }
  if (words.some((word) => word.startsWith("$SKEIN_OUT")))
    return `$SKEIN_OUT was not expanded, because no shell is involved. Write \`${inShell}\`.`;
  if (argv.some((word) => word.includes("SKEIN_OUT") || word.includes(outFolder))) return undefined;
  // A path outside this folder may be on a shared disk.
  if (out === undefined || isAbsolute(out) || out.startsWith("..")) return undefined;
  if (words.some((word) => normalize(word).startsWith(join(out, "/"))))
    return `To save files to ${shellWord(out)}, write them to $SKEIN_OUT, which is {out} in \`skein map\`.`;
  return undefined;
}

/** `who` begins the sentence. */
export function discardedAdvice(
  names: readonly string[],
  who = "The command",
  { areExamples = false } = {},
): string {
  const files =
    (areExamples ? "files such as " : "") + names.map((name) => quoted(name)).join(", ");
  return `${who} wrote ${files} to a temporary working directory, which was discarded. To keep a file, write it to $SKEIN_OUT, which is {out} in \`skein map\`, and use --out DIR. On a shared disk, use --here instead.`;
}
