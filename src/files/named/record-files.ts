// Records the files that a map's command names, as each task leaves them, so that `--resume` notices a change (K17).

import type { NamedFile, NamedFiles } from "../../protocol/compute/facts.ts";
import { limits } from "../../protocol/limits.ts";
import type { CommandCode } from "../../protocol/model.ts";
import { commandWords, type Word } from "./command-words.ts";
import { contentHash, fileStats, hostId, stampOf } from "./file-state.ts";
import { looksLikeScript, pathOf, type ExecContext, scriptOnPath } from "./word-paths.ts";

/** The limit for a shared log file, which every task would hash again. */
const logBytesMax = 256 * 2 ** 10;
/** What one task hashes at most, in addition to its scripts. */
const taskBytesMax = 4 * limits.resumeHashBytesMax;

export interface Candidate extends Pick<NamedFile, "name" | "isOnPath"> {
  readonly path: string;
  /** Other tasks may write it too. */
  isShared: boolean;
  /** It follows `>`. */
  isOutput: boolean;
  /** The word before each mention. */
  readonly after: Set<string>;
}

type Command = Pick<CommandCode, "argv" | "fill" | "env" | "cwd">;

/** Returns a function that lists the paths that the command names for one input, whether they exist or not. */
export function namedPaths(code: Command, { searchesPath = true } = {}) {
  const wordsOf = commandWords(code);
  const programs = new Map<string, string | undefined>();
  const programOf = ({ text, isCommon }: Word, context: ExecContext) =>
    isCommon && searchesPath
      ? programs.getOrInsertComputed(text, () => scriptOnPath(text, context))
      : undefined;
  return (input: string, env: ExecContext["env"]): Candidate[] => {
    const context = { cwd: code.cwd, env };
    const found = new Map<string, Candidate>();
    for (const word of wordsOf(input)) {
      const { text: name, after } = word;
      const [path, program] = [pathOf(name, context), programOf(word, context)];
      if (program !== undefined)
        found.set(program, {
          name,
          path: program,
          isOnPath: true,
          isShared: true,
          isOutput: false,
          after: new Set(),
        });
      if (path === undefined) continue;
      const one = found.getOrInsert(path, {
        name,
        path,
        isShared: false,
        isOutput: false,
        after: new Set(),
      });
      one.isShared ||= word.isCommon || after === ">>";
      one.after.add(after);
      one.isOutput ||= after.startsWith(">");
    }
    return [...found.values()];
  };
}

export function isScript({ path, isShared, isOutput }: Candidate): boolean {
  return isShared && !isOutput && looksLikeScript(path);
}

export type FileRecorder = (input: string, env: ExecContext["env"]) => () => NamedFiles | undefined;

/** Call the result before each task starts, and what that returns once the task has succeeded. */
export function fileRecorder(code: Command): FileRecorder {
  // The CLI does not know a worker's own PATH.
  const pathsOf = namedPaths(code, { searchesPath: (code.cwd ?? code.env["PATH"]) !== undefined });
  const host = hostId();
  return (input, env) => {
    const started = pathsOf(input, env).map((one) => {
      const stats = fileStats(one.path);
      const hash =
        stats && isScript(one) && contentHash(one.path, stats, limits.resumeHashBytesMax);
      return { one, stamp: stats && stampOf(stats), scriptHash: hash || undefined };
    });
    return () => {
      let bytesLeft = taskBytesMax;
      const files = started.flatMap(({ one, stamp: before, scriptHash }): NamedFile | [] => {
        const { name, path, isOnPath, isShared } = one;
        const named = { name, ...(isOnPath && { isOnPath }), ...(isShared && { isShared }) };
        // The result comes from the script as it was at the start.
        if (before && scriptHash) return { ...named, stamp: before, hash: scriptHash };
        const stats = fileStats(path);
        if (!stats) return before ? { ...named, write: "changed" } : [];
        const stamp = stampOf(stats);
        const isOutput = one.isOutput || before === undefined;
        const write = isOutput ? "output" : stamp === before ? undefined : "changed";
        const bytesMax = isShared && write ? logBytesMax : limits.resumeHashBytesMax;
        const hash = contentHash(path, stats, Math.min(bytesMax, bytesLeft));
        if (hash) bytesLeft -= Number(stats.size);
        return { ...named, stamp, ...(hash && { hash }), ...(write && { write }) };
      });
      // Without a record, the CLI compares times. That finds nothing for most commands that have their own directory.
      const isNeedless = files.length === 0 && code.cwd === undefined;
      const isTooLarge = JSON.stringify(files).length > limits.resumeRecordCharsMax;
      return isNeedless || isTooLarge ? undefined : { host, files };
    };
  };
}
