// Downloads files from other masters into a staging folder. An interrupted download resumes if the next
// response is for the same file.

import { mkdir, open, rm, stat, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import {
  fileNameHeader,
  getFromPeer,
  type PeerAnswer,
  type PeerAccess,
} from "../../masters/peers/peer-http.ts";

export interface DownloadGet extends PeerAccess {
  /** Set only if a file with a given name never changes. */
  readonly resume: boolean;
  readonly beginMs?: number;
  readonly signal?: AbortSignal | undefined;
}

interface Part {
  readonly name: string;
  readonly file: string;
}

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
    await mkdir(dir, { recursive: true });
    return new PeerDownload(dir);
  }

  /** Resolves with a complete, fsynced file that the caller owns. Rejects if interrupted, and can be retried. */
  async get(address: string, path: string, get: DownloadGet): Promise<string> {
    const before = get.resume ? this.#partials.get(path) : undefined;
    const have = before ? (await stat(before.file)).size : 0;
    const range = have > 0 ? { start: have } : undefined;
    const answer = await getFromPeer(address, path, { ...get, range });
    const name = String(answer.headers[fileNameHeader] ?? "");
    const isOngoing = answer.status === 206 && name === before?.name;
    if (answer.status !== 200 && !isOngoing) {
      drop(answer);
      await this.#forget(path);
      throw new Error(`${path} returned status ${answer.status}`);
    }
    if (!isOngoing) await this.#forget(path);
    const file = before && isOngoing ? before.file : join(this.#dir, String(++this.#count));
    this.#partials.set(path, { name, file });
    await write(file, isOngoing ? have : 0, answer);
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

async function write(file: string, from: number, { body, headers }: PeerAnswer): Promise<void> {
  const handle: FileHandle = await open(file, from > 0 ? "a" : "w");
  try {
    let bytes = 0;
    for await (const piece of body) {
      // A stream without an encoding gives buffers.
      await handle.appendFile(piece as Uint8Array);
      bytes += (piece as Uint8Array).length;
    }
    const length = Number(headers["content-length"] ?? bytes);
    if (bytes !== length) throw new Error(`it ended after ${bytes} of ${length} bytes`);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

function drop({ body }: PeerAnswer): void {
  body.on("error", () => {}); // the rest of the body is not needed
  body.destroy();
}
