// Gets blobs for tasks, as files or as bytes. A copy that turns out to be damaged is fetched again (B12).

import { unlessAborted } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import { isNoSpace } from "../../lib/files/no-space.ts";
import { limits } from "../../protocol/limits.ts";
import { sizeText } from "../../text/format.ts";
import type { BlobSource } from "../payloads/inputs.ts";
import { type NeedOptions, NoInputError, type WantedFile } from "../payloads/task-files.ts";
import type { Blobs } from "./blobs.ts";
import type { Fetched } from "./fetches.ts";
import type { Slice } from "./ports.ts";
import type { DataThread } from "./thread.ts";

const triesMax = 3;

export class BlobReader implements BlobSource {
  readonly #blobs: Blobs;
  readonly #thread: DataThread;

  constructor(blobs: Blobs, thread: DataThread) {
    this.#blobs = blobs;
    this.#thread = thread;
  }

  get isOn(): boolean {
    return this.#blobs.isOn;
  }

  /** A link or a copy outlives the stored file, so the blob is held only until the target exists. */
  async file(file: WantedFile, options: NeedOptions, signal: AbortSignal): Promise<void> {
    const { target, exposed: isCopy = false } = options;
    const range = options.range && { start: options.range.from, end: options.range.to };
    for (let tries = 0; tries < triesMax; tries++) {
      const isFresh = !this.#blobs.has(file.hash);
      const slice = isFresh && range ? { ...range, path: target } : undefined;
      using _held = await this.#hold(file, slice, signal);
      if (slice) return;
      const handing = this.#thread.calls.call("hand", file.hash, {
        target,
        range,
        isCopy,
        isFresh,
      });
      if (await handing.catch((error) => failed(file, error))) return;
    }
    throw noInput(file, damaged);
  }

  async bytes(file: WantedFile, signal: AbortSignal): Promise<Uint8Array> {
    for (let tries = 0; tries < triesMax; tries++) {
      using _held = await this.#hold(file, undefined, signal);
      const reading = this.#thread.calls.call("read", file.hash);
      const bytes = await reading.catch((error) => failed(file, error));
      if (bytes) return bytes;
    }
    throw noInput(file, damaged);
  }

  /** Returns undefined if the bundle should come from a master: it is small, or peers cannot send it. */
  async bundle(hash: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const size = await new Promise<number>((done) => this.#blobs.askSize(hash, done));
    if (size <= limits.blobBytesAbove || size > this.#blobs.room.bytes) return undefined;
    return this.bytes({ hash, size }, signal).catch(() => undefined);
  }

  async #hold(
    file: WantedFile,
    slice: Slice | undefined,
    signal: AbortSignal,
  ): Promise<Disposable> {
    signal.throwIfAborted();
    let release: (() => void) | undefined;
    const arrival = new Promise<Fetched>((done) => (release = this.#blobs.need(file, slice, done)));
    try {
      const fetched = await unlessAborted(arrival, signal);
      if (fetched.kind !== "here") throw noInput(file, fetched);
      return { [Symbol.dispose]: () => release?.() };
    } catch (error) {
      release?.();
      throw error;
    }
  }
}

const damaged: Fetched = { kind: "failed", why: "every copy written to its disk was corrupted" };

/** A fault of this worker's disk is not the task's. */
function failed(file: WantedFile, error: unknown): never {
  const { code, message }: NodeJS.ErrnoException = asError(error);
  const isFull = code === "no_room" || isNoSpace(error);
  throw noInput(file, isFull ? { kind: "no room" } : { kind: "failed", why: message });
}

function noInput({ hash, size, name }: WantedFile, fetched: Fetched): NoInputError {
  const what = `${name || `the input ${hash.slice(0, 12)}`} (${sizeText(size)})`;
  if (fetched.kind === "failed") {
    return new NoInputError(hash, `the worker could not store ${what}: ${fetched.why}`);
  }
  const problem = fetched.kind === "no room" ? "the worker has no space for" : "no peer could send";
  return new NoInputError(hash, `${problem} ${what}`);
}
