// Stores what a client uploads. A blob is passed on to a worker and never touches this master's disk. Small
// payloads, bundles and enqueued inputs stay with the masters (B1), and so does everything while no worker keeps blobs.
//
// An upload is answered only when it has its copies, or when the store has it (O15).

import { Readable } from "node:stream";
import { asError } from "../../../lib/as-error.ts";
import { StoreUnavailable } from "../../../lib/objects/object-store.ts";
import type { BlobId } from "../../../payloads/blobs/blob-files.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { sizeText } from "../../../text/format.ts";
import { NoDurableLocation } from "../blobs/replication.ts";
import { listsKnown, type RelayParts } from "./relay-parts.ts";

export interface Expected {
  readonly hash?: string | undefined;
  readonly size?: number | undefined;
  readonly isBundle?: boolean;
}

export interface HashedBytes {
  readonly hash: string;
  readonly bytes: Uint8Array;
}

export class Uploads {
  readonly #parts: RelayParts;
  #storingBytes = 0;

  constructor(parts: RelayParts) {
    this.#parts = parts;
  }

  /** Returns the payload if it need not be sent, and keeps it for another hour. Throws if it has no room. */
  async check({ hash, size = 0 }: Expected): Promise<BlobId | undefined> {
    const { blobs } = this.#parts;
    const known = hash === undefined ? undefined : await this.#renewed(hash);
    if (known || size <= limits.blobBytesAbove) return known;
    if (!(await this.#haveWorkers())) checkSize(size);
    else if (blobs.destinationsFor(size).length === 0) throw this.#noRoom(sizeText(size));
    else if (blobs.lacksDurableLocation(size)) throw this.#onlyTemporary(size);
    return undefined;
  }

  async #renewed(hash: string): Promise<BlobId | undefined> {
    const { blobs, payloads } = this.#parts;
    const size = payloads.size(hash) ?? blobs.sizeOf(hash);
    if (size === undefined) return undefined;
    if (this.#isKnownBlob(hash)) await this.secure(hash);
    else if (payloads.has(hash)) await this.#secureOwn(hash);
    else return undefined;
    return { hash, size };
  }

  #isKnownBlob(hash: string): boolean {
    const { blobs } = this.#parts;
    return blobs.isStored(hash) || (blobs.isBlob(hash) && blobs.readers(hash).length > 0);
  }

  async #haveWorkers(): Promise<boolean> {
    if (!this.#parts.blobs.isOn) await listsKnown(this.#parts);
    return this.#parts.blobs.isOn;
  }

  /** With a known size, the source is not read before there is a location for it. */
  async store(source: AsyncIterable<Uint8Array>, expected: Expected): Promise<BlobId> {
    const { hash, isBundle } = expected;
    const body = new Body(source);
    const size = expected.size ?? (await body.sizeUpTo(limits.blobBytesAbove));
    if (hash !== undefined && !isBundle && this.#isKnownBlob(hash)) return this.#again(hash, body);
    const isSmall = size !== undefined && size <= limits.blobBytesAbove;
    const isHere = hash !== undefined && this.#parts.payloads.has(hash);
    if (isSmall || isBundle || isHere || !(await this.#haveWorkers())) {
      return this.#keepHere(body, { ...expected, size });
    }
    if (
      size !== undefined &&
      this.#parts.blobs.hasTemporaryMasters &&
      this.#parts.blobs.lacksDurableLocation(size)
    )
      throw this.#onlyTemporary(size);
    const passed = await this.#passOn(body, { hash, size });
    if (!(passed instanceof SkeinError)) {
      await this.secure(passed.hash);
      return passed;
    }
    // An upload by hash may be a bundle or a result, and full workers must not stop it.
    if (hash === undefined || body.isBegun || (size ?? 0) > limits.payloadBytesMax) throw passed;
    return this.#keepHere(body, { hash, size });
  }

  /** Stores inputs on the masters or in the store, because a job may wait for longer than any worker lives (I16). */
  async storeInputs(inputs: readonly HashedBytes[]): Promise<void> {
    if (this.#storingBytes >= limits.storingBytesMax) {
      const message = "Large inputs are arriving faster than they can be stored.";
      throw new SkeinError("overloaded", message, { retryAfter: 1 });
    }
    const storing = inputs.map(async ({ hash, bytes }) => {
      this.#storingBytes += bytes.length;
      try {
        await this.#keepHere(Readable.from([bytes]), { hash, size: bytes.length });
      } finally {
        this.#storingBytes -= bytes.length;
      }
    });
    await Promise.all(storing);
  }

  async #again(hash: string, body: Body): Promise<BlobId> {
    const { blobs } = this.#parts;
    const size = blobs.sizeOf(hash) ?? 0;
    blobs.touch(hash);
    for await (const _ of body) if (body.bytes > size) break;
    if (body.bytes !== size) {
      const message = `The uploaded data does not match payload ${hash}, which is ${size} bytes.`;
      throw new SkeinError("payload_differs", message);
    }
    await this.secure(hash);
    return { hash, size };
  }

  async #keepHere(
    body: AsyncIterable<Uint8Array>,
    { hash, size = 0, isBundle }: Expected,
  ): Promise<BlobId> {
    const { payloads, copies } = this.#parts;
    checkSize(size);
    const options = { maxBytes: limits.payloadBytesMax, bytes: size };
    const stored =
      hash === undefined
        ? await payloads.add(body, options)
        : { hash, size: await payloads.put(hash, body, options) };
    await (isBundle ? copies.secure([stored.hash]) : this.#secureOwn(stored.hash));
    return stored;
  }

  /** With a store, a large payload is a blob even if no worker has it. */
  #secureOwn(hash: string): Promise<void> {
    const { blobs, copies } = this.#parts;
    return blobs.isDueInStore(hash) || blobs.isStored(hash)
      ? this.secure(hash)
      : copies.secure([hash]);
  }

  /** Tries one worker after the other, until one has begun to read. Returns why none has the blob. */
  async #passOn(body: Body, { hash, size }: Expected): Promise<BlobId | SkeinError> {
    const { blobs, client } = this.#parts;
    const known = { ...(hash !== undefined && { hash }), ...(size !== undefined && { size }) };
    let failure: SkeinError | undefined;
    if (hash !== undefined) blobs.touch(hash);
    for (const peer of blobs.destinationsFor(size ?? 0)) {
      try {
        return await (await client()).push(peer, body, known);
      } catch (cause) {
        if (body.error) throw body.error;
        const code = cause instanceof SkeinError ? cause.code : undefined;
        if (code === "payload_differs") throw cause;
        const message = `Worker ${peer.id} failed to store the upload: ${asError(cause).message}`;
        if (code !== "no_room") failure = new SkeinError("worker_away", message, { hint: again });
        if (body.isBegun) break;
      }
    }
    return failure ?? this.#noRoom(size === undefined ? "this entire stream" : sizeText(size));
  }

  #noRoom(what: string): SkeinError {
    const most = this.#parts.blobs.mostRoom();
    const room = most ? ` The most free space is on ${most.id}: ${sizeText(most.bytes)}.` : "";
    return new SkeinError("no_room", `No worker has enough space for ${what}.${room}`);
  }

  /** Only a bucket helps if the masters are temporary too, so that error is final. */
  #onlyTemporary(size: number): SkeinError {
    const message = `A blob of ${sizeText(size)} would exist only on temporary disks`;
    const remedy =
      "Set SKEIN_STORE to a bucket on the masters, or add a worker with a durable disk.";
    // A worker forwards only the message, and drops the hint.
    return this.#parts.blobs.hasTemporaryMasters
      ? new SkeinError(
          "too_large",
          `${message}, because it is too large for the database and SKEIN_STORE is not set.`,
          { hint: remedy },
        )
      : new SkeinError(
          "no_room",
          `${message}, because no durable disk can take it and SKEIN_STORE is not set.`,
          { hint: remedy },
        );
  }

  /** Waits until a blob that the cluster has is as safe as it must be. */
  async secure(hash: string): Promise<void> {
    const { blobs, loop } = this.#parts;
    const end = await new Promise((resolve) =>
      blobs.secure({ hash }, (is, error) => resolve(error ?? is)),
    );
    if (end === true) return;
    if (!loop.leads) throw new SkeinError("not_leading", "This master is no longer the leader.");
    if (end instanceof NoDurableLocation) throw this.#onlyTemporary(blobs.sizeOf(hash) ?? 0);
    if (end instanceof Error) {
      // Workers of every version repeat an upload after this code for as long as it takes.
      const hint = end instanceof StoreUnavailable ? end.todo : again;
      throw new SkeinError("worker_away", `The data is not stored yet. ${end.message}`, { hint });
    }
    const message = "The worker that received the upload was lost before a second copy was made.";
    throw new SkeinError("worker_away", message, { hint: again });
  }
}

const again = "Retry the request.";

function checkSize(size: number): void {
  if (size <= limits.payloadBytesMax) return;
  throw new SkeinError("too_large", `A payload can have at most ${limits.payloadBytesMax} bytes.`, {
    hint: "Only workers can store larger files. Start one without --data-max 0.",
  });
}

/** The bytes of an upload. They can go to another location as long as nobody has begun to read them. */
class Body implements AsyncIterable<Uint8Array> {
  isBegun = false;
  bytes = 0;
  /** The sender has failed, so no worker is to blame. */
  error: Error | undefined;
  readonly #rest: AsyncIterator<Uint8Array>;
  readonly #ahead: Uint8Array[] = [];

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#rest = source[Symbol.asyncIterator]();
  }

  /** Reads ahead. Returns the size if the body ends within `most` bytes. */
  async sizeUpTo(most: number): Promise<number | undefined> {
    while (this.bytes <= most) {
      const piece = await this.#next();
      if (!piece) return this.bytes;
      this.#ahead.push(piece);
    }
    return undefined;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    this.isBegun = true;
    yield* this.#ahead.splice(0);
    for (let piece = await this.#next(); piece; piece = await this.#next()) yield piece;
  }

  async #next(): Promise<Uint8Array | undefined> {
    try {
      const next = await this.#rest.next();
      if (next.done === true) return undefined;
      this.bytes += next.value.length;
      return next.value;
    } catch (error) {
      this.error = asError(error);
      throw error;
    }
  }
}
