// Stores a file, a folder, bytes or a stream in the cluster.
//
// A source that can be read twice is hashed first, so that data that the cluster already has is not sent, and a failed
// upload can be retried. A long stream is sent once, and is hashed while it is sent.

import { createHash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import { abortReason, onAbort } from "../../client/wait.ts";
import { isStream, openSource, refOf, sourceChanged } from "../../files/source.ts";
import type { PutSource, Source, SourceOptions } from "../../files/source.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limitPerClient } from "./client-limit.ts";

export interface PutOptions {
  /** The file's name. Defaults to the last part of its path, or to "file". */
  readonly name?: string | undefined;
  /** The names of entries to exclude from a directory, at any depth, such as "node_modules". */
  readonly without?: readonly string[] | undefined;
  /** Stores all files of a directory with equal modification times, so that every checkout has the same hash. */
  readonly ignoreMtimes?: boolean | undefined;
  /** Aborts the upload. */
  readonly signal?: AbortSignal | undefined;
  /** Called repeatedly while the bytes are hashed and sent. */
  readonly onProgress?: ((progress: PutProgress) => void) | undefined;
}

export interface PutProgress {
  readonly name: string;
  readonly step: "hashing" | "sending";
  /** The bytes processed so far in this phase. */
  readonly bytes: number;
  /** Undefined while the size is not known. */
  readonly size: number | undefined;
}

type Stored = Pick<FileRef, "hash" | "size">;
type Chunks = AsyncGenerator<Uint8Array, void, undefined>;

const limitPuts = limitPerClient(8);
/** A source up to this size is held in memory, so that its upload can be repeated. */
const heldBytesMax = 64 * 1024;
/** Before it hashes a file of this size, `put` checks that the cluster has room. */
const askFirstBytes = 2 ** 30;

export function put(
  client: Client,
  given: PutSource,
  options: PutOptions & SourceOptions = {},
): Promise<FileRef> {
  const store = async () => {
    const source = await openSource(given, options);
    const { hash, size } = await (source.isRepeatable ? putTwice : putOnce)(
      client,
      source,
      options,
    );
    return refOf(source, { hash, size });
  };
  // Streams bypass the concurrency limit. One producer may feed many streams, so a queued stream could block the others
  // forever.
  return isStream(given) ? store() : limitPuts(client, options.signal, store);
}

async function putTwice(client: Client, source: Source, options: PutOptions): Promise<Stored> {
  const { signal, onProgress } = options;
  const { name } = source;
  if (source.size !== undefined && source.size >= askFirstBytes)
    await checkRoom(client, source.size, signal);
  const hash = createHash("sha256");
  let size = 0;
  // If a small file were read again, the response could arrive before it is closed, which would cost the connection.
  const held: Uint8Array[] = [];
  for await (const chunk of source.read({ mayReuse: true })) {
    signal?.throwIfAborted();
    hash.update(chunk);
    size += chunk.length;
    if (size <= heldBytesMax) held.push(Buffer.from(chunk));
    onProgress?.({ name, step: "hashing", bytes: size, size: source.size });
  }
  async function* open(): Chunks {
    let bytes = 0;
    for await (const chunk of size <= heldBytesMax ? held : source.read()) {
      bytes += chunk.length;
      if (bytes > size) break;
      onProgress?.({ name, step: "sending", bytes, size });
      yield chunk;
    }
    if (bytes !== size) throw sourceChanged(name);
  }
  return client
    .upload({ open, hash: hash.digest("hex"), size }, { signal })
    .catch((error: unknown) => {
      throw error instanceof SkeinError && error.code === "payload_differs"
        ? sourceChanged(name)
        : error;
    });
}

/**
 * Fails early if the cluster has no room. A file that is already stored needs none, so the check passes if any worker
 * stores at least that many bytes.
 */
async function checkRoom(client: Client, size: number, signal?: AbortSignal): Promise<void> {
  try {
    await client.checkUpload({ size }, { signal });
  } catch (error) {
    if (!(error instanceof SkeinError) || error.code !== "no_room") throw error;
    const { workers } = await client.blobs({ signal });
    if (workers.every(({ bytes }) => bytes < size)) throw error;
  }
}

async function putOnce(client: Client, source: Source, options: PutOptions): Promise<Stored> {
  const chunks = source.read();
  try {
    const head = await unlessAborted(readHead(chunks), options.signal);
    const read = async function* (): Chunks {
      if (head.length > 0) yield head;
      // Copy the chunk, because the producer may reuse its buffer while the connection is still sending it.
      for await (const chunk of chunks) yield Buffer.from(chunk);
    };
    const send = head.length <= heldBytesMax ? putTwice : sendOnce;
    return await send(client, { ...source, read }, options);
  } finally {
    // An idle stream closes only after its next chunk, so the close is not awaited.
    chunks.return().catch(() => {});
  }
}

/** Reads until the stream ends or exceeds `heldBytesMax`. */
async function readHead(chunks: Chunks): Promise<Uint8Array> {
  const head: Uint8Array[] = [];
  for (let size = 0; size <= heldBytesMax;) {
    const next = await chunks.next();
    if (next.done) break;
    head.push(Buffer.from(next.value));
    size += next.value.length;
  }
  return Buffer.concat(head);
}

function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return work;
  return new Promise((resolve, reject) => {
    if (signal.aborted) reject(abortReason(signal));
    const unlink = onAbort(signal, () => reject(abortReason(signal)));
    work.finally(unlink).then(resolve, reject);
  });
}

async function sendOnce(client: Client, source: Source, options: PutOptions): Promise<Stored> {
  const { name } = source;
  const hash = createHash("sha256");
  let bytes = 0;
  async function* open(): Chunks {
    for await (const chunk of source.read()) {
      hash.update(chunk);
      bytes += chunk.length;
      options.onProgress?.({ name, step: "sending", bytes, size: undefined });
      yield chunk;
    }
  }
  // None of the stream has been sent yet, so a task can still wait for room.
  await client.checkUpload({ size: heldBytesMax + 1 }, { signal: options.signal });
  const hint =
    "A stream cannot be replayed. Call put again, or pass a file: file uploads are retried automatically.";
  const stored = await client
    .upload({ open, once: true }, { signal: options.signal })
    .catch((cause: unknown) => {
      if (bytes === 0 || !(cause instanceof SkeinError) || !cause.kind.retryable) throw cause;
      const message = `The upload of ${name} was interrupted after ${bytes} bytes: ${cause.message}`;
      throw new SkeinError(cause.code, message, { cause, hint });
    });
  if (stored.hash === hash.digest("hex")) return stored;
  throw new SkeinError("payload_differs", `${name} was corrupted during the upload.`, {
    hint,
  });
}
