// Uploads objects to a bucket, the large ones in parts. A request needs its checksum before its first byte, so its body
// is in memory. All uploads share one budget for that, and take turns part by part.

import { delay, linkAbortController, unlessAborted } from "../abort.ts";
import { StoreUnavailable, type ObjectBody } from "./object-store.ts";
import { field, type S3Call, type S3Http } from "./s3-http.ts";

const wholeBytesMax = 16 * 2 ** 20;
const partBytesMin = 8 * 2 ** 20;
const partsMax = 10_000;
const memoryBytesMax = 32 * 2 ** 20;
/** Providers fail a request now and then. Without these retries, an object of many parts would never arrive. */
const partDelaysMs = [100, 1_000];
const abortMs = 2_000;

type Target = Omit<S3Call, "method">;

export class S3Uploads {
  readonly #http: S3Http;
  readonly #memory = new Memory();

  constructor(http: S3Http) {
    this.#http = http;
  }

  async put(key: string, body: ObjectBody, signal?: AbortSignal): Promise<void> {
    using source = new Source(body);
    if (body.size > wholeBytesMax) return await this.#inParts({ key, signal }, source);
    const whole = await this.#read(source, body.size, signal);
    await this.#http.put({ key, signal, body: whole }).finally(() => this.#memory.give(whole));
  }

  async #inParts(object: Target, source: Source): Promise<void> {
    const http = this.#http;
    const begin = { ...object, method: "POST", query: { uploads: "" } } as const;
    const uploadId = field(await http.document(begin, "InitiateMultipartUploadResult"), "UploadId");
    const upload = { ...object, query: { uploadId } };
    try {
      const parts = await this.#sendParts(upload, source);
      const body = Buffer.from(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
      const headers = { "content-type": "application/xml" };
      await http.document(
        { ...upload, method: "POST", headers, body },
        "CompleteMultipartUploadResult",
      );
    } catch (error) {
      // If this fails too, the next listing shows the upload.
      await http.delete({ ...upload, signal: AbortSignal.timeout(abortMs) }).catch(() => {});
      throw error;
    }
  }

  /** R2 demands that all parts but the last have one size. */
  async #sendParts(upload: Target, source: Source): Promise<string> {
    const partBytes = Math.max(partBytesMin, Math.ceil(source.left / partsMax));
    const sending = linkAbortController(upload.signal);
    const { signal } = sending;
    const parts: Promise<string>[] = [];
    try {
      while (source.left > 0) {
        const body = await this.#read(source, Math.min(partBytes, source.left), signal);
        const part = this.#sendPart({ ...upload, body, signal }, String(parts.length + 1));
        parts.push(part);
        part.finally(() => this.#memory.give(body)).catch((error) => sending.abort(error));
      }
      return (await Promise.all(parts)).join("");
    } finally {
      sending.abort();
      await Promise.allSettled(parts);
    }
  }

  async #sendPart(part: Target, partNumber: string): Promise<string> {
    for (let tries = 0; ; tries++) {
      try {
        const etag = await this.#http.put({ ...part, query: { ...part.query, partNumber } });
        return `<Part><PartNumber>${partNumber}</PartNumber><ETag>${etag}</ETag></Part>`;
      } catch (error) {
        const delayMs = partDelaysMs[tries];
        if (!delayMs || !(error instanceof StoreUnavailable) || error.kind !== "away") throw error;
        await delay(delayMs, part.signal);
      }
    }
  }

  async #read(source: Source, bytes: number, signal: AbortSignal | undefined): Promise<Buffer> {
    const buffer = await this.#memory.take(bytes);
    try {
      await source.fill(buffer, signal);
      return buffer;
    } catch (error) {
      this.#memory.give(buffer);
      throw error;
    }
  }
}

/**
 * Lends buffers in the order of the requests. One that is larger than the budget is lent alone. p-limit counts calls
 * and not bytes, so it would let only two small objects upload at a time.
 */
class Memory {
  readonly #waiting: { readonly bytes: number; readonly lend: (buffer: Buffer) => void }[] = [];
  /** The garbage collector frees large buffers late, so the buffers of parts are reused until no upload is running. */
  #spare: Buffer[] = [];
  #lent = 0;

  take(bytes: number): Promise<Buffer> {
    return new Promise((lend) => {
      this.#waiting.push({ bytes, lend });
      this.#serve();
    });
  }

  give(buffer: Buffer): void {
    this.#lent -= buffer.length;
    if (buffer.length === partBytesMin) this.#spare.push(buffer);
    this.#serve();
    if (this.#lent === 0) this.#spare = [];
  }

  #serve(): void {
    for (let next = this.#waiting[0]; next; next = this.#waiting[0]) {
      const { bytes, lend } = next;
      if (this.#lent > 0 && this.#lent + bytes > memoryBytesMax) return;
      this.#waiting.shift();
      this.#lent += bytes;
      lend((bytes === partBytesMin && this.#spare.pop()) || Buffer.allocUnsafe(bytes));
    }
  }
}

class Source implements Disposable {
  left: number;
  readonly #chunks: AsyncGenerator<Uint8Array, void>;
  #rest: Uint8Array = new Uint8Array(0);

  constructor({ size, chunks }: ObjectBody) {
    this.left = size;
    this.#chunks = (async function* () {
      yield* chunks;
    })();
  }

  /** For the last buffer, this resolves only after the body has ended, because a body may verify its hash at its end. */
  async fill(buffer: Buffer, signal: AbortSignal | undefined): Promise<void> {
    for (let at = 0; at < buffer.length;) {
      if (!(await this.#hasMore(signal)))
        throw new Error("The object is shorter than its declared size.");
      const piece = this.#rest.subarray(0, buffer.length - at);
      buffer.set(piece, at);
      at += piece.length;
      this.#rest = this.#rest.subarray(piece.length);
    }
    this.left -= buffer.length;
    if (this.left === 0 && (await this.#hasMore(signal)))
      throw new Error("The object is longer than its declared size.");
  }

  async #hasMore(signal: AbortSignal | undefined): Promise<boolean> {
    while (this.#rest.length === 0) {
      signal?.throwIfAborted();
      const next = await unlessAborted(this.#chunks.next(), signal);
      if (next.done === true) return false;
      this.#rest = next.value;
    }
    return true;
  }

  [Symbol.dispose](): void {
    // A body that hangs must not hold up the upload's own error.
    this.#chunks.return().catch(() => {});
  }
}
