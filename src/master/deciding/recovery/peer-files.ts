// The files that another master or a backup copies from this one: the newest valid snapshot, a consistent copy of
// the archive, and the history's segments and snapshots. Callers ask by names that this master listed, never by path.

import { mkdir, rm, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { delay } from "../../../lib/abort.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { listSegments } from "../../storage/history/history-folder.ts";
import type { History } from "../../storage/history/history.ts";
import { isKeptName, listKept } from "../../storage/history/kept-snapshots.ts";
import { isPlainName, sealedSpan } from "../../storage/history/segment.ts";
import { latestUsableFile } from "../../storage/snapshots/snapshots.ts";

export interface PeerFile {
  readonly name: string;
  readonly file: string;
  readonly size: number;
  /** Call after sending, successful or not. Deletes the file if it is a temporary copy. */
  readonly done: () => Promise<void>;
}

export interface HistoryFile {
  readonly name: string;
  readonly first: number;
  readonly last: number;
  readonly bytes: number;
}

export interface PeerFilesOptions {
  /** The master's own folder; see data-dir.ts for its layout. */
  readonly dir: string;
  readonly journalId: string;
  readonly archive: Archive;
  readonly history: Pick<History, "write">;
}

const waitMs = 100;

export class PeerFiles {
  readonly #options: PeerFilesOptions;
  #copying = false;
  #count = 0;

  constructor(options: PeerFilesOptions) {
    this.#options = options;
  }

  async snapshot(): Promise<PeerFile | undefined> {
    const { dir, journalId } = this.#options;
    const found = await latestUsableFile(join(dir, "snapshots"), { journalId });
    return found && fileAt(found.file);
  }

  /** Keeps one copy at a time, because each is as large as the archive. Waits for its turn until `signal` aborts. */
  async archive(signal?: AbortSignal): Promise<PeerFile> {
    const { dir, archive } = this.#options;
    if (!archive.copyTo) throw new SkeinError("not_found", "This master's archive has no file.");
    while (this.#copying) await delay(waitMs, signal);
    this.#copying = true;
    const folder = join(dir, "archive-copies");
    const file = join(folder, `archive.${process.pid}.${++this.#count}.db`);
    const done = () =>
      rm(folder, { recursive: true, force: true }).finally(() => (this.#copying = false));
    try {
      await mkdir(folder, { recursive: true });
      await archive.copyTo(file);
      return { ...(await fileAt(file)), done };
    } catch (error) {
      await done();
      throw error;
    }
  }

  async history(): Promise<readonly HistoryFile[]> {
    await this.#options.history.write();
    const segments = await listSegments(join(this.#options.dir, "history"));
    return segments.map(({ file, first, last, bytes }) => {
      return { name: basename(file), first, last, bytes };
    });
  }

  /** The names of the history's snapshots. */
  async keptSnapshots(): Promise<readonly string[]> {
    const kept = await listKept(join(this.#options.dir, "history"));
    return kept.map(({ file }) => basename(file));
  }

  /** Undefined if the segment or snapshot does not exist or has been pruned. */
  async historyFile(name: string): Promise<PeerFile | undefined> {
    const dir = join(this.#options.dir, "history");
    // A new master asks for each of many thousand files, so only a growing one may cost a listing.
    if (isKeptName(name) || sealedSpan(name)) return fileAt(join(dir, name)).catch(() => undefined);
    if (!isPlainName(name)) return undefined;
    const found = (await listSegments(dir)).find(({ file }) => basename(file) === name);
    return found && { ...(await fileAt(found.file)), size: found.bytes };
  }
}

async function fileAt(file: string): Promise<PeerFile> {
  const { size } = await stat(file);
  return { name: basename(file), file, size, done: async () => {} };
}
