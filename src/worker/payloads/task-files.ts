// The interface through which slots request stored files from the worker. ../data implements it.

import type { JobDescriptor } from "../../protocol/messages.ts";
import type { StoreResultOptions } from "./results.ts";
import type { StoredResult } from "./upload.ts";

/** Call this when an attempt first touches a file, so that other attempts cost nothing. */
export type OpenTaskFiles = (job: JobDescriptor, task: number, attempt: number) => TaskFiles;

export interface WantedFile extends StoredResult {
  /** Used in messages only. */
  readonly name?: string | undefined;
}

export interface NeedOptions {
  /** A new path below the worker's folder. The caller removes the file. */
  readonly target: string;
  /** Only these bytes are needed. `to` is exclusive. */
  readonly range?: { readonly from: number; readonly to: number } | undefined;
  /** The task's own code gets the path, so a write to the file must not reach the stored copy. */
  readonly exposed?: boolean;
}

/** The stored files of one attempt. */
export interface TaskFiles {
  /**
   * Creates a read-only file with the needed bytes. Resolves with the offset in the stored file of the
   * target's first byte, which is 0 without a range.
   *
   * @throws NoInputError, and the attempt then ends with `no_input`
   * @throws GoneError, and the attempt then ends with `payload_gone`
   */
  need(file: WantedFile, options: NeedOptions): Promise<number>;
  /** On a worker without a disk, this takes the place of `need`. Other workers offer it for files that are not blobs. */
  read?(file: WantedFile, from: number, to: number): Promise<Uint8Array>;
  /**
   * Stores a file that nobody writes to any more, by a hard link. Resolves once it is on this worker's disk.
   * The caller removes its own path.
   */
  put(path: string): Promise<StoredResult>;
  /** Returns the JSON of a kept value, with its tags. */
  kept(name: string): Promise<Uint8Array | undefined>;
  /**
   * Takes one reference to each file that the result names, and waits until those from `put` are safe (B3).
   * The outcome must list them in `payloads`. If this rejects, it has taken no reference.
   */
  secure(files: readonly StoredResult[], wishes: StoreResultOptions): Promise<void>;
  /** Aborts pending calls and releases the files. Call it when the attempt has ended, after `secure`. */
  release(): void;
}

/** No peer can send an input now, or this worker has no space for it (B10). */
export class NoInputError extends Error {
  override readonly name = "NoInputError";
  readonly hash: string;

  constructor(hash: string, message: string) {
    super(message);
    this.hash = hash;
  }
}
