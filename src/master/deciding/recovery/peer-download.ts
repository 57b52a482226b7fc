// Downloads another master's files into a staging folder, for a master that catches up or for a backup. An
// interrupted download resumes if the next response is for the same file.
//
// A failure of the other master or the connection is a SkeinError. Any other error comes from the local disk.

import { mkdir, open, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { asError } from "../../../lib/as-error.ts";
import { fromProblem, SkeinError, type Problem } from "../../../protocol/errors.ts";
import {
  drop,
  fileNameHeader,
  getFromPeer,
  peerFilePaths,
  type PeerAnswer,
  type PeerGet,
} from "../../masters/peers/peer-http.ts";
import { isKeptName } from "../../storage/history/kept-snapshots.ts";
import type { HistoryFile } from "./peer-files.ts";

export interface DownloadGet extends Omit<PeerGet, "range"> {
  /** Set only if a file with a given name never changes. */
  readonly resume?: boolean;
  /** A larger file is refused with `too_large`. */
  readonly bytesMax?: number;
  /** Skips the fsync, for a file that will not be installed. */
  readonly isTemporary?: boolean;
}

interface Part {
  readonly name: string;
  readonly file: string;
}

/** A master copies its entire archive, or verifies its snapshot, before it responds. A proxy may hide its interim responses. */
const preparedBeginMs = 30 * 60_000;

export class PeerDownload {
  readonly #dir: string;
  /** Partial downloads, by their path on the other master. */
  readonly #partials = new Map<string, Part>();
  #count = 0;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  static async open(dir: string): Promise<PeerDownload> {
    await rm(dir, { recursive: true, force: true });
    await mkdir(dir, { recursive: true, mode: 0o700 });
    return new PeerDownload(dir);
  }

  /** Resolves with a complete, fsynced file that the caller owns. Rejects if interrupted, and can be retried. */
  async get(address: string, path: string, get: DownloadGet): Promise<string> {
    const before = get.resume ? this.#partials.get(path) : undefined;
    const have = before ? (await stat(before.file)).size : 0;
    const range = have > 0 ? { start: have } : undefined;
    const isPrepared = path === peerFilePaths.archive || path === peerFilePaths.snapshot;
    const beginMs = isPrepared ? preparedBeginMs : undefined;
    const answer = await getFromPeer(address, path, { beginMs, ...get, range }).catch(
      gone(address),
    );
    const name = String(answer.headers[fileNameHeader] ?? "");
    const isOngoing = answer.status === 206 && name === before?.name;
    if (!isOngoing) await this.#forget(path);
    if (!isOngoing && answer.status !== 200) throw await refusalIn(answer, address, path);
    if (Number(answer.headers["content-length"]) > (get.bytesMax ?? Infinity)) {
      drop(answer.body);
      throw new SkeinError("too_large", `${path} is larger than ${get.bytesMax} bytes.`);
    }
    const file = before && isOngoing ? before.file : join(this.#dir, String(++this.#count));
    await using handle = await open(file, "a", 0o600);
    this.#partials.set(path, { name, file });
    for await (const piece of piecesOf(answer, address)) await handle.appendFile(piece);
    if (!get.isTemporary) await handle.sync();
    this.#partials.delete(path);
    return file;
  }

  async discard(file: string): Promise<void> {
    await rm(file, { force: true });
  }

  async close(): Promise<void> {
    await rm(this.#dir, { recursive: true, force: true });
  }

  async #forget(path: string): Promise<void> {
    const partial = this.#partials.get(path);
    this.#partials.delete(path);
    if (partial) await rm(partial.file, { force: true });
  }
}

/** Lists the history of another master: its segments, oldest first, and the names of its snapshots. */
export async function historyOf(
  address: string,
  access: PeerGet,
): Promise<{ files: readonly HistoryFile[]; snapshots: readonly string[] }> {
  const path = peerFilePaths.history;
  const answer = await getFromPeer(address, path, access).catch(gone(address));
  if (answer.status !== 200) throw await refusalIn(answer, address, path);
  // Both fields are checked below.
  const { files, snapshots } = (await json(piecesOf(answer, address))) as Record<string, unknown>;
  if (!Array.isArray(files) || !files.every(isHistoryFile)) {
    throw new SkeinError("unreachable", `${address} returned an invalid list of history files.`);
  }
  // A later version may list kinds of snapshots that this one cannot read.
  return {
    files: files.toSorted((a, b) => a.first - b.first),
    snapshots: Array.isArray(snapshots) ? snapshots.map(String).filter(isKeptName) : [],
  };
}

/** The names become local file names, so only segment names are accepted. */
function isHistoryFile(file: unknown): file is HistoryFile {
  if (typeof file !== "object" || file === null || !("name" in file)) return false;
  const { name, first, last } = file as Partial<HistoryFile>;
  return /^[\d-]+\.(gz|plain)$/.test(String(name)) && Number(first) <= Number(last);
}

/** A 401 may come from another server at a stale address, so only a 403 is reported as a refused token. */
async function refusalIn({ status, body }: PeerAnswer, address: string, path: string) {
  if (status < 400) drop(body);
  // `fromProblem` expects that fields are missing.
  const problem = ((await json(body).catch(() => null)) ?? {}) as Partial<Problem>;
  if (problem.code === "forbidden") return fromProblem(problem);
  const { detail, hint } = problem;
  const message = `${address} returned status ${status} for ${path}${detail ? `: ${detail}` : "."}`;
  return new SkeinError(
    status === 404 ? "not_found" : "unreachable",
    message,
    hint ? { hint } : {},
  );
}

/** A body throws if it ends before its content-length. */
async function* piecesOf({ body }: PeerAnswer, address: string): AsyncGenerator<Uint8Array> {
  try {
    // A stream without an encoding yields buffers. An error of the consumer does not reach the `catch`.
    for await (const piece of body) yield piece as Uint8Array;
  } catch (cause) {
    gone(address)(cause);
  }
}

export const masterListHint = "`skein master list` shows which masters are running.";

function gone(address: string): (cause: unknown) => never {
  return (cause) => {
    if (cause instanceof SkeinError) throw cause;
    const message = `The master at ${address} is not responding: ${asError(cause).message}`;
    throw new SkeinError("unreachable", message, { cause, hint: masterListHint });
  };
}
