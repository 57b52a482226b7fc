// Warns if a cached job names a file of this machine by its absolute path. The key has only the text of the path. A
// hash would not make up for that: the path may be an output, or another file on the worker.

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { withSlashes } from "../../lib/platform/paths.ts";
import type { JobSpecInput } from "../../client/index.ts";
import { quoted } from "../../lib/tar/format.ts";
import { warnOnce } from "../warn-once.ts";
import type { InputPart } from "./inputs.ts";

/** The names of tasks. One warning is enough, and a program may submit a million paths. */
const warned = new Set<string>();

/** A path at the start of a word, or as the value of an option. */
const pathsInText =
  /(?:^|[\s=,;|&<>()'"`@]|file:\/\/|(?:^|\s)-\w)((?:[A-Za-z]:)?\/[^\s,;|&<>()'"`]+)/g;
/** Devices and the worker's own programs. */
const systemPath = /^\/(?:dev|proc|sys|(?:usr\/(?:local\/)?)?s?bin)(?:\/|$)/;
/** The field in which `skein map` sends the value of `{/.}`. */
const placeholderField = "/.";

export function warnOfUntrackedPaths({ task, code, cache }: JobSpecInput, part: InputPart): void {
  if (!cache || warned.has(task)) return;
  const ofCommand = code.kind === "command" ? [...code.argv, ...Object.values(code.env ?? {})] : [];
  const path = localPathIn([...ofCommand, ...stringsIn(Buffer.from(part.body).toString())]);
  if (path === undefined) return;
  warned.add(task);
  warnOnce(
    `The cache compares ${quoted(path)} only as text, so it neither detects changes to the files there nor recreates them. Send input files with --input, --in or skein.put, or include their checksums in the input.`,
  );
}

/** A path counts if it exists, or if its folder does, because a placeholder or an output may follow the folder. */
export function localPathIn(texts: readonly string[]): string | undefined {
  for (const text of texts.map(withSlashes)) {
    const inside = [...text.matchAll(pathsInText)].map(([, path = ""]) => path);
    // The whole text comes first, because a path may contain spaces.
    const found = [text, ...inside].find((path) => {
      if (
        !/^(?:[A-Za-z]:)?\/[^\s/]/.test(path) ||
        systemPath.test(path) ||
        path === placeholderField ||
        path === withSlashes(process.execPath)
      )
        return false;
      const folder = dirname(path.replace(/[{*$].*/s, "_"));
      return existsSync(path) || (folder !== dirname(folder) && existsSync(folder));
    });
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The strings that contain a slash, in lines of JSON. */
function stringsIn(lines: string): string[] {
  const literals = lines.match(/"[^"\\\n]*(?:\\.[^"\\\n]*)*"/g) ?? [];
  return literals
    .filter((one) => withSlashes(one).includes("/"))
    .map((one): string => JSON.parse(one));
}
