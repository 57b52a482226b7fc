// A file that the cluster stores, as programs and tasks see it. Bundles contain this module, so it leaves
// all I/O to a port: the SDK reads over HTTP, and a slot asks its worker.

import { fileMark } from "../values/inspect.ts";
import type { FileRef } from "../protocol/data/values.ts";
import { SkeinError } from "../protocol/errors.ts";
import { skeinCheck } from "./unbundled-checks.ts";

export interface FileAccess {
  /** Yields exactly the bytes from `from` up to but not including `to`, or throws. Chunks are not reused. */
  read(ref: FileRef, from: number, to: number): AsyncIterable<Uint8Array>;
  /** Calls `saveFile` of save.ts, which bundles should not contain. */
  save(
    bytes: AsyncIterable<Uint8Array>,
    path: string,
    isFolder: boolean,
    mode?: number,
  ): Promise<void>;
  /** Returns a read-only local file or folder. Only tasks have this. */
  path?(ref: FileRef): Promise<string>;
}

/** Each bundle has its own copy of the class, so a global symbol identifies the instances. */
export function isStoredFile(value: unknown): value is StoredFile {
  return typeof value === "object" && value !== null && fileMark in value;
}

/** A file or directory stored in the cluster. `put` creates one, and inputs and results can contain it. */
export class StoredFile {
  /** The SHA-256 of the bytes, in hexadecimal. */
  readonly hash: string;
  /** The size in bytes. */
  readonly size: number;
  /** A directory has the encoding "tar": its bytes are an archive. */
  readonly encoding: FileRef["encoding"];
  /** A relative path without `..`, so it is safe to append to a directory. */
  readonly name: string;
  /** The permissions of a file, such as 0o755, unless they are the usual 0o644. */
  declare readonly mode?: number | undefined;
  readonly #access: FileAccess;

  constructor(ref: FileRef, access: FileAccess) {
    this.hash = ref.hash;
    this.size = ref.size;
    this.encoding = ref.encoding;
    this.name = ref.name;
    this.#access = access;
    // Programs that print or compare a file see the same four fields for every file.
    Object.defineProperty(this, "mode", { value: ref.mode });
    Object.defineProperty(this, fileMark, { value: true });
  }

  static [Symbol.hasInstance](value: unknown): boolean {
    return isStoredFile(value);
  }

  /** Reads the entire file into memory. */
  bytes(): Promise<Uint8Array<ArrayBuffer>> {
    return this.slice().bytes();
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.slice().arrayBuffer();
  }

  /** Reads the entire file as UTF-8. */
  text(): Promise<string> {
    return this.slice().text();
  }

  /** Streams the file without buffering it in memory. */
  stream(): ReadableStream<Uint8Array> {
    return this.slice().stream();
  }

  /** The bytes from `from` up to but not including `to`. Negative positions count from the end. */
  slice(from?: number, to?: number): FileSlice {
    return new FileSlice(this, this.#access, 0, this.size).slice(from, to);
  }

  /**
   * Writes the file to `path`, or unpacks the directory as `path`. It creates missing parent directories. A file
   * appears only when it is complete, and replaces an existing one.
   */
  save(path: string): Promise<void> {
    const isFolder = this.encoding === "tar";
    return againIfDamaged(() => this.#access.save(this.slice(), path, isFolder, this.mode));
  }

  /** In a task, returns the path of a read-only local copy of the file or directory. */
  async path(): Promise<string> {
    if (this.#access.path) return this.#access.path(this);
    throw new SkeinError("usage", `${this.name} has a local path only inside a task.`, {
      hint: "Outside a task, download it with file.save(path).",
    });
  }
}

/** A part of a stored file. Reading it transfers only this part. */
export class FileSlice implements AsyncIterable<Uint8Array> {
  readonly #file: FileRef;
  readonly #access: FileAccess;
  readonly #from: number;
  readonly #to: number;

  constructor(file: FileRef, access: FileAccess, from: number, to: number) {
    this.#file = file;
    this.#access = access;
    this.#from = from;
    this.#to = to;
  }

  get size(): number {
    return this.#to - this.#from;
  }

  async bytes(): Promise<Uint8Array<ArrayBuffer>> {
    this.#checkFits(2 ** 32, "array");
    const all = new Uint8Array(this.size);
    await againIfDamaged(async () => {
      let offset = 0;
      for await (const chunk of this) {
        all.set(chunk, offset);
        offset += chunk.length;
      }
    });
    return all;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return (await this.bytes()).buffer;
  }

  async text(): Promise<string> {
    this.#checkFits(2 ** 29 - 24, "string");
    return new TextDecoder().decode(await this.bytes());
  }

  stream(): ReadableStream<Uint8Array> {
    const chunks = this[Symbol.asyncIterator]();
    return new ReadableStream<Uint8Array>(
      {
        pull: async (controller) => {
          const next = await chunks.next();
          if (next.done) controller.close();
          else controller.enqueue(next.value);
        },
        cancel: async () => void (await chunks.return()),
      },
      // A stream that nobody reads must not start a transfer.
      { highWaterMark: 0 },
    );
  }

  slice(from = 0, to = this.size): FileSlice {
    const start = this.#position(from);
    return new FileSlice(this.#file, this.#access, start, Math.max(start, this.#position(to)));
  }

  save(path: string): Promise<void> {
    return this.#access.save(this, path, false);
  }

  [Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void, undefined> {
    const chunks = this.size > 0 ? this.#access.read(this.#file, this.#from, this.#to) : [];
    // Wrapping a generator in another would queue `return` behind a pending read.
    if ("throw" in chunks) return chunks as AsyncGenerator<Uint8Array, void, undefined>;
    return (async function* () {
      yield* chunks;
    })();
  }

  toJSON(): never {
    throw new TypeError("a slice of a file cannot be sent. Send { file, from, to }");
  }

  #position(given: number): number {
    const whole = Math.trunc(given) || 0;
    return Math.min(this.#to, Math.max(this.#from, (whole < 0 ? this.#to : this.#from) + whole));
  }

  /** Node has these limits. Checking them first saves a useless download. */
  #checkFits(bytesMax: number, what: string): void {
    if (this.size <= bytesMax) return;
    const message = `${this.size} bytes of ${this.#file.name} do not fit in a single ${what}.`;
    throw new SkeinError("too_large", message, { hint: "Use stream(), slice() or save()." });
  }
}

skeinCheck(StoredFile);
skeinCheck(FileSlice);

/** The cluster sets a damaged copy aside when it notices it, so a second try reads another copy. */
function againIfDamaged(read: () => Promise<void>): Promise<void> {
  return read().catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "payload_differs") return read();
    throw error;
  });
}
