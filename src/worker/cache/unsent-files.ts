// The worker's files that a cached task names by their paths. Their state is in the key, so a change causes a miss.

import { dirname, isAbsolute, parse } from "node:path";
import { contentHash, stampOf, statsOf } from "../../files/named/file-state.ts";
import { type Candidate, namedPaths } from "../../files/named/record-files.ts";
import { pathOf } from "../../files/named/word-paths.ts";
import type { Code } from "../../protocol/model.ts";
import type { SlotAttempt } from "../slots/executor.ts";

/**
 * The largest file that is hashed, which happens on the worker's main thread. A larger file is identified by its
 * timestamps, so touching it causes a miss.
 */
const hashedBytesMax = 256 * 2 ** 10;

export interface UnsentFiles {
  /** The path and the version of each file. */
  readonly versions: readonly (readonly [string, string])[];
  /** Differs after any write, even of the same content. */
  readonly stamps: string;
  /** No key covers the files in a directory, or those that a pattern matches. */
  readonly hasDirectory: boolean;
}

const finders = new WeakMap<Code, ReturnType<typeof namedPaths>>();
const { HOME, PATH } = process.env;

export function unsentFiles({
  job: { code },
  input,
}: Pick<SlotAttempt, "job" | "input">): UnsentFiles {
  const json = Buffer.from(input).toString();
  const paths = new Set([...ofCommand(code, json), ...ofInput(json)]);
  paths.delete(process.execPath);
  const versions: [string, string][] = [];
  let stamps = "";
  let hasDirectory = false;
  for (const named of paths) {
    const pattern = named.search(/[*?[{$]/);
    const isPattern = pattern >= 0 && !statsOf(named);
    const path = isPattern ? dirname(`${named.slice(0, pattern)}_`) : named;
    const stats = path === parse(path).root ? undefined : statsOf(path);
    if (!stats) continue;
    const stamp = stats.isFile() ? stampOf(stats) : undefined;
    hasDirectory ||= stamp === undefined;
    stamps += stamp ?? "";
    versions.push([path, stamp ? (contentHash(path, stats, hashedBytesMax) ?? stamp) : ""]);
  }
  return { versions, stamps, hasDirectory };
}

/** A file that the command only appends to has no effect on its result. */
function isLog({ after }: Candidate): boolean {
  return after.has(">>") && after.isSubsetOf(new Set([">>", "="]));
}

function ofCommand(code: Code, json: string): string[] {
  if (code.kind !== "command") return [];
  const find = finders.getOrInsertComputed(code, () => namedPaths(code));
  return find(json, { HOME, PATH, ...code.env }).flatMap((one) => (isLog(one) ? [] : one.path));
}

/** A function, or a command that reads its input, may get a path as a string. */
function ofInput(json: string): string[] {
  const literals = json.match(/"(?:\/|[A-Za-z]:[/\\])(?:[^"\\]|\\.){0,1024}"/g) ?? [];
  return literals.flatMap((literal) => {
    const text = literal.slice(1, -1).replace(/\\([\\"/])/g, "$1");
    return (isAbsolute(text) && pathOf(text, { env: {} })) || [];
  });
}
