// A payload while it arrives: a file in `incoming`, and the hash of what was written to it.

import { createHash } from "node:crypto";
import { rm, type FileHandle } from "node:fs/promises";
import { noteDroppedBuffer } from "../lib/forced-gc.ts";
import { diskError } from "./payload-files.ts";

const writeBytes = 256 * 1024;
const chunksMax = 256;

export class TempPayload {
  readonly path: string;
  readonly #handle: FileHandle;
  readonly #hasher = createHash("sha256");
  readonly #chunks: Uint8Array[] = [];
  #chunkBytes = 0;
  #writing: Promise<void> | undefined;
  #closed = false;

  constructor(path: string, handle: FileHandle) {
    this.path = path;
    this.#handle = handle;
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#hasher.update(chunk);
    this.#chunks.push(chunk);
    this.#chunkBytes += chunk.length;
    noteDroppedBuffer(chunk);
    // TLS delivers 16 KiB at a time. A write for each would spend most of its time waking threads.
    if (this.#chunkBytes >= writeBytes || this.#chunks.length >= chunksMax) await this.#flush();
  }

  /** Waits for the previous write and starts the next, so that receiving and writing overlap. */
  async #flush(): Promise<void> {
    const bytes = Buffer.concat(this.#chunks.splice(0));
    this.#chunkBytes = 0;
    noteDroppedBuffer(bytes);
    await this.#writing;
    this.#writing = this.#handle.appendFile(bytes).catch((cause: unknown) => {
      throw diskError(cause, "Failed to store a payload");
    });
    // The next flush or `finish` throws the error.
    this.#writing.catch(() => {});
  }

  digest(): string {
    return this.#hasher.digest("hex");
  }

  async finish(): Promise<void> {
    try {
      await this.#flush();
      await this.#writing;
      await this.#handle.sync();
      this.#closed = true;
      await this.#handle.close();
    } catch (cause) {
      throw diskError(cause, "Failed to store a payload");
    }
  }

  /** Removes the temporary file unless it was renamed. Never throws, so that it cannot mask another error. */
  async discard(): Promise<undefined> {
    if (!this.#closed) await this.#handle.close().catch(() => {});
    this.#closed = true;
    await rm(this.path, { force: true }).catch(() => {});
    return undefined;
  }
}
