// Compares the files that a command names with the state in which its earlier results left them (K17).

import { type BigIntStats, existsSync } from "node:fs";
import { dirname, sep } from "node:path";
import { contentHash, fileStats, hostId, stampOf } from "../../files/named/file-state.ts";
import { isScript, namedPaths } from "../../files/named/record-files.ts";
import { pathOf, type ExecContext, scriptOnPath } from "../../files/named/word-paths.ts";
import type { NamedFile, NamedFiles } from "../../protocol/compute/facts.ts";
import { limits } from "../../protocol/limits.ts";
import type { CommandCode } from "../../protocol/model.ts";

type Command = Pick<CommandCode, "argv" | "fill" | "env" | "cwd">;

interface Recorded extends NamedFile {
  readonly host: string;
}

export class ChangedFiles {
  readonly #context: ExecContext;
  readonly #pathsOf: ReturnType<typeof namedPaths>;
  readonly #isIgnored: (stats: BigIntStats) => boolean;
  readonly #host = hostId();
  readonly #programs = new Map<string, string | undefined>();
  /** By path. */
  readonly #recorded = new Map<string, Recorded[]>();
  /** By path: the files of results without a record, and when they may last have changed. */
  readonly #timed = new Map<string, { name: string; until: number }>();
  #lastEnd = 0;

  /** `own` are the files that the CLI itself writes. */
  constructor(code: Command, env: ExecContext["env"], own: readonly BigIntStats[] = []) {
    this.#context = { cwd: code.cwd, env: { ...env, ...code.env } };
    this.#pathsOf = namedPaths(code, { searchesPath: code.cwd !== undefined });
    this.#isIgnored = ({ dev, ino }) => own.some((one) => one.dev === dev && one.ino === ino);
  }

  /**
   * Call this for each earlier job, with the time by which its processes had ended, or null if it is unfinished. Until
   * then, any of its tasks may write a shared file, even a task that fails.
   */
  addJob(quietAt: number | null): void {
    this.#lastEnd = Math.max(this.#lastEnd, quietAt ?? Infinity);
  }

  addResult({ host, files }: NamedFiles): void {
    for (const file of files) {
      const path = file.isOnPath
        ? this.#programs.getOrInsertComputed(file.name, (name) => scriptOnPath(name, this.#context))
        : pathOf(file.name, this.#context);
      if (path !== undefined) this.#recorded.getOrInsert(path, []).push({ ...file, host });
    }
  }

  /** Adds a result from 0.11.0. It has no record of its files, so only their timestamps can show a change. */
  addUnrecorded(input: string, [start, end]: readonly [number, number]): void {
    for (const one of this.#pathsOf(input, this.#context.env)) {
      const known = this.#timed.get(one.path);
      // Infinity marks a file that the tasks may write, and avoids reading it again.
      if (known?.until === Infinity || (known && known.until <= start)) continue;
      const until = !one.isShared ? end : isScript(one) ? start : Infinity;
      if (!known || until < known.until) this.#timed.set(one.path, { name: one.name, until });
    }
  }

  names(): string[] {
    const names = new Set<string>();
    for (const [path, records] of this.#recorded)
      if (records[0] && this.#hasChanged(path, records)) names.add(records[0].name);
    for (const [path, { name, until }] of this.#timed) {
      const stats = fileStats(path);
      const isNewer = stats && stats.ctimeMs > (until === Infinity ? this.#lastEnd : until);
      if (isNewer && !this.#isIgnored(stats)) names.add(name);
    }
    return [...names];
  }

  #hasChanged(path: string, records: readonly Recorded[]): boolean {
    const stats = fileStats(path);
    if (stats ? this.#isIgnored(stats) : !this.#isVisible(path, records)) return false;
    const stamp = stats && stampOf(stats);
    let content: string | undefined;
    const isCurrent = (record: NamedFile) => {
      if (record.stamp === stamp) return true;
      if (!stats || record.hash === undefined) return false;
      content ??= contentHash(path, stats, limits.resumeHashBytesMax) ?? "";
      return record.hash === content;
    };
    if (!isWrittenByMap(records)) return !records.every(isCurrent);
    return !records.some(isCurrent) && (!stats || stats.ctimeMs > this.#lastEnd);
  }

  /** A file that is missing here may be on a disk that only the workers have. */
  #isVisible(path: string, records: readonly Recorded[]): boolean {
    const { cwd } = this.#context;
    if (records.some(({ host }) => host === this.#host)) return true;
    return existsSync(cwd !== undefined && path.startsWith(cwd + sep) ? cwd : dirname(path));
  }
}

/**
 * Whether the map's own tasks write the file, as with a shared log. A file was probably edited by someone else if it changed
 * during only some of the tasks that name it, and the command neither created it nor redirects to it.
 */
function isWrittenByMap(records: readonly NamedFile[]): boolean {
  if (records.length === 1 && !records[0]?.isShared) return false;
  return records.some(({ write }) => write === "output") || records.every(({ write }) => write);
}
