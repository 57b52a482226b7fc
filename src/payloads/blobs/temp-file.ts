// A file in `incoming` that may become a blob.

import { rm, type FileHandle } from "node:fs/promises";
import { writeAt } from "../../lib/files/positioned.ts";
import { stamp, throwDiskError } from "./blob-files.ts";

/** The disk works while more bytes arrive, so that the last fsync has little left to do. */
const unsyncedBytesMax = 32 * 1024 * 1024;

export class TempFile implements AsyncDisposable {
  readonly path: string;
  readonly handle: FileHandle;
  #unsyncedBytes = 0;
  /** A failed sync stays here. Linux reports the failure only once, and the next sync would succeed. */
  #syncing: Promise<void> | undefined;

  constructor(path: string, handle: FileHandle) {
    this.path = path;
    this.handle = handle;
  }

  async write(bytes: Buffer, position: number): Promise<void> {
    await writeAt(this.handle, bytes, position).catch(throwDiskError);
    this.#unsyncedBytes += bytes.length;
    if (this.#unsyncedBytes >= unsyncedBytesMax) this.startSync();
  }

  startSync(): void {
    if (this.#syncing) return;
    this.#unsyncedBytes = 0;
    this.#syncing = this.handle.datasync().then(() => (this.#syncing = undefined));
    this.#syncing.catch(() => {}); // `seal` throws the error.
  }

  /** Makes the file read-only, stamps it, and waits until it is durable. */
  async seal(): Promise<void> {
    await this.#syncing;
    await this.handle.chmod(0o444).catch(() => {}); // Some file systems have no modes.
    await this.handle.utimes(stamp, stamp);
    await this.handle.sync();
  }

  /** Removes the temporary file unless it was renamed. Never throws, so that it cannot mask another error. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([this.handle.close(), rm(this.path, { force: true })]);
  }
}
