// Finds the files of a value, checks the folder to which a command saves them, and says what it has saved.

import { stat } from "node:fs/promises";
import { resultNumbers } from "../../files/result-numbers.ts";
import { makeDir } from "../../lib/files/make-dir.ts";
import { toPlain } from "../../values/decode.ts";
import { withoutKept } from "../../protocol/data/kept-files.ts";
import { layoutsIn } from "../../values/layout.ts";
import { BadValue } from "../../values/bad-value.ts";
import { fileTag } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { CommandResult } from "../../protocol/model.ts";
import type { FilesToSave, SavedFile } from "../../sdk/data/save-files.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { plural, sizeText } from "../../text/format.ts";
import { oneLine } from "./transfer.ts";

export async function makeFolder(path: string): Promise<void> {
  makeDir(path);
  if (!(await isFolder(path)))
    throw usageError(`${path} is not a directory.`, "Specify a directory for the files.");
}

export async function isFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
}

export function saySaved(files: readonly SavedFile[], folder: string, cli: Cli): void {
  const [only] = files;
  const what =
    only && files.length === 1 ? only.path : `${plural(files.length, "file")} in ${folder}`;
  const size = files.reduce((sum, file) => sum + file.size, 0);
  cli.say(`${cli.err.symbols.ok} Saved ${oneLine(what)} (${sizeText(size)}).`);
}

/** In a command's result that was stored before 0.3.0, the files have no tags. */
export function withOutputsAsFiles(json: string): string {
  if (!/^\{"exitCode":0,"stdout":.*"outputs":\{".*":\{"hash":/s.test(json.slice(0, 65_536)))
    return json;
  const result: CommandResult = JSON.parse(json);
  const files = Object.entries(result.outputs).map(([name, file]) => [
    name,
    fileTag({ ...file, name }),
  ]);
  return JSON.stringify({ ...result, outputs: Object.fromEntries(files) });
}

/** Adds the files and layouts of a value. Returns the value as plain JSON, with their paths. */
export function addValue(value: string, files: FilesToSave): string {
  const json = withoutKept(value);
  try {
    const numberOf = resultNumbers(json, (name, n) => files.isFree(name, n));
    const names = new Map<string, number>();
    const plain = toPlain(json, (file) => {
      const { name, path } = files.add(file, numberOf(names.size, file.name));
      names.set(name, names.size);
      return path;
    });
    for (const result of layoutsIn(json, [...names.keys()])) {
      const sibling = names.get(Object.values(result.outputs)[0]?.name ?? "") ?? -1;
      files.addLayout(result, (name) => numberOf(sibling, name));
    }
    return plain;
  } catch (cause) {
    if (!(cause instanceof BadValue)) throw cause;
    const hint = 'With "-" as the path, the value is printed without its files.';
    throw new SkeinError("invalid", `The value cannot be saved: ${cause.message}.`, {
      cause,
      hint,
    });
  }
}
