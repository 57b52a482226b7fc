// Compares a task's own files with those that --in and --dir send to every task of the job.

import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { quoted } from "../../lib/tar/format.ts";
import { usageError } from "../text/errors.ts";
import { filesIn, type InputFile } from "./input-file.ts";

interface SharedFlags {
  readonly in?: readonly string[] | undefined;
  readonly dir?: string;
  readonly exclude?: readonly string[];
}

/** Passes the inputs on, and throws at the first one whose file has the path of another, shared file. */
export async function* withoutClashes(items: AsyncIterable<unknown>, flags: SharedFlags) {
  for await (const item of items) {
    for (const file of filesIn(item)) comesWithJob(file, flags);
    yield item;
  }
}

/**
 * Whether --in or --dir already sends this same file. A different file at its path is refused, because {} would refer to
 * it.
 */
export function comesWithJob({ path, name }: InputFile, flags: SharedFlags): boolean {
  const { in: sent = [], dir, exclude = [] } = flags;
  const parts = name.split("/");
  const isExcluded = parts.some((part) => exclude.includes(part));
  const top = sent.map((one) => resolve(one)).find((one) => basename(one) === parts[0]);
  const base = top === undefined ? dir : dirname(top);
  if (base === undefined) return false;
  const other = resolve(base, name);
  if (!top && (isExcluded || parts.includes(".git") || !existsSync(other))) return false;
  if (other === path && !isExcluded) return true;
  throw usageError(
    `The input ${quoted(name)} and ${top ? "--in" : "--dir"} have the same path in the task's directory.`,
    "Rename or omit one of them.",
  );
}
