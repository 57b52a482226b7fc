// Replaces the mark that stands for {out} in a command that has its own working directory.

import { isWindows } from "../../../lib/platform.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { outMark } from "../../../protocol/data/kept-files.ts";
import type { CommandCode } from "../../../protocol/model.ts";
import { shortPathTo } from "../common/short-folder.ts";

/** @throws Error if a shell would misread the path, because the mark may be anywhere in a script. */
export function withOutPath<Code extends Pick<CommandCode, "argv" | "cwd">>(
  code: Code,
  out: () => string,
): Code {
  const { argv, cwd } = code;
  if (cwd === undefined || !argv.some((word) => word.includes(outMark))) return code;
  const path = shortPathTo(out());
  if (!isWindows && shellWord(path) !== path)
    throw new Error(`{out} would be ${shellWord(path)}, which needs quotes. Use "$SKEIN_OUT"`);
  return { ...code, argv: argv.map((word) => word.replaceAll(outMark, () => path)) };
}
