// Locates a payload, which may be on this master, on workers, in the store, in the folder of a stopped worker, or on
// another master. Only the leader knows the workers' copies, so a standby reads those through the leader.

import { createReadStream } from "node:fs";
import { addAbortSignal, type Readable } from "node:stream";
import { json } from "node:stream/consumers";
import type { BlobId } from "../../../payloads/blobs/blob-files.ts";
import type { PayloadRange, PayloadRead } from "../../../payloads/payload-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { PullOptions } from "../../masters/payloads/payload-pull.ts";
import { openFromPeer } from "../../masters/peers/peer-http.ts";
import { download, type DownloadOptions, type Source } from "./download.ts";
import type { OfflineBlobs } from "./offline-blobs.ts";
import { listsKnown, type RelayParts } from "./relay-parts.ts";
import { whereText } from "./error-text.ts";

const pieceBytes = 256 * 1024;

export class PayloadLocator {
  readonly #parts: RelayParts;
  readonly #leftovers: OfflineBlobs;

  constructor(parts: RelayParts, leftovers: OfflineBlobs) {
    this.#parts = parts;
    this.#leftovers = leftovers;
  }

  /** The size of a payload that can be read now. */
  async size(hash: string, options?: PullOptions): Promise<number | undefined> {
    const { payloads, copies, blobs, loop } = this.#parts;
    const onWorkers = () => (blobs.readers(hash).length > 0 ? blobs.sizeOf(hash) : undefined);
    if (payloads.has(hash) || !blobs.isBlob(hash)) {
      const size = await copies.size(hash, options);
      if (size !== undefined) return size;
    }
    const stored = this.#parts.store()?.find(hash)?.size;
    const near = stored ?? onWorkers() ?? (await this.#leftovers.find(hash))?.size;
    if (near !== undefined) return near;
    if (!loop.leads) return this.#sizeAtLeader(hash);
    if (options?.silenceMsMax !== 0) await listsKnown(this.#parts);
    // An earlier leader may have taken a copy.
    const silenceMsMax = options?.silenceMsMax ?? limits.suspectAfterMs;
    return onWorkers() ?? (blobs.isBlob(hash) ? copies.size(hash, { silenceMsMax }) : undefined);
  }

  async #sizeAtLeader(hash: string): Promise<number | undefined> {
    const { token, dialer, leader } = this.#parts;
    const address = leader();
    if (address === undefined) return undefined;
    try {
      const body = await openFromPeer(address, `/v1/payloads/${hash}/copies`, { token, dialer });
      // The leader's responses are trusted.
      return ((await json(body)) as { size: number | null }).size ?? undefined;
    } catch {
      // The client is sent to the leader, which says what is wrong.
      return undefined;
    }
  }

  /** For a payload that `size` did not find: the error to answer with, unless no worker can bring it back. */
  mayReturn(hash: string): SkeinError | undefined {
    const { blobs, loop } = this.#parts;
    const use = loop.peek(({ payloads }) => payloads.get(hash));
    if (use && use.copies === undefined) return undefined;
    if (!blobs.isReady) return notListedYet();
    const isAway = blobs.isNeeded(hash) && blobs.whereabouts(hash).workers.length > 0;
    return isAway ? this.#away(hash) : undefined;
  }

  #away(hash: string): SkeinError {
    const { blobs, loop } = this.#parts;
    if (!loop.leads) return new SkeinError("not_leading", "This master is not the leader.");
    const where = this.storeFault(hash) ?? whereText(blobs.whereabouts(hash));
    return new SkeinError("worker_away", `Payload ${hash} is currently unavailable. ${where}`);
  }

  /** Says why the store does not send a payload that it has, and what to do. */
  storeFault(hash: string): string | undefined {
    const store = this.#parts.store();
    const place = store?.find(hash)?.place;
    const failure = store?.facts().locations.find((one) => one.place === place)?.failure;
    return failure && `${failure.message} ${failure.todo}`;
  }

  /** Opens a payload that `size` has found. */
  async open(
    blob: BlobId,
    signal: AbortSignal,
    range: PayloadRange = { start: 0, end: blob.size },
  ): Promise<AsyncIterable<Uint8Array> | undefined> {
    const { hash } = blob;
    const { payloads, blobs, copies } = this.#parts;
    if (payloads.has(hash) && !blobs.isBlob(hash)) {
      return until(signal, await copies.read(hash, range));
    }
    return this.#download(blob, { range, signal });
  }

  /** Stores a blob on this master's disk. */
  async copyHere(blob: BlobId, signal: AbortSignal): Promise<void> {
    const { hash, size } = blob;
    const copy = (isUnchecked: boolean) => {
      const source = this.#download(blob, { range: { start: 0, end: size }, signal, isUnchecked });
      return this.#parts.payloads.put(hash, source, { maxBytes: size, bytes: size });
    };
    // The store checks the hash, which is much of the work. So a download does that only to find a damaged copy.
    await copy(true).catch((error: unknown) => {
      if (error instanceof SkeinError && error.code === "payload_differs") return copy(false);
      throw error;
    });
  }

  #download(blob: BlobId, options: Pick<DownloadOptions, "range" | "signal" | "isUnchecked">) {
    const { start, end } = options.range;
    const sources = () => this.#sources(blob.hash, end - start === blob.size);
    const away = () => this.#away(blob.hash);
    return download(blob, { ...options, sources, away, silenceMsMax: limits.heldMs });
  }

  /** Reads a payload that `size` has found into memory. */
  async bytes(blob: BlobId, signal: AbortSignal): Promise<Buffer | undefined> {
    const pieces = await this.open(blob, signal);
    if (!pieces) return undefined;
    const all: Uint8Array[] = [];
    // A source may reuse its buffer.
    for await (const piece of pieces) all.push(Buffer.from(piece));
    return Buffer.concat(all);
  }

  /** Opens a payload on this master's own disk, for a reader that checks the hash itself. */
  async openOwn(
    hash: string,
    signal: AbortSignal,
    range?: PayloadRange,
  ): Promise<AsyncIterable<Uint8Array> | undefined> {
    return until(signal, await this.#parts.payloads.read(hash, range));
  }

  #sources(hash: string, isWhole: boolean): Source[] {
    const { payloads, blobs, client, leader, token, dialer } = this.#parts;
    const own: Source = {
      id: "this master",
      open: async (range) => (await payloads.read(hash, range))?.stream,
      damaged: () => payloads.verify(hash),
    };
    const workers = blobs.readers(hash).map((peer): Source => ({
      id: peer.id,
      open: async (range, signal) => (await client()).read(peer, hash, { range, signal }),
      damaged: () => blobs.damaged(peer.id, hash),
    }));
    const viaLeader: Source = {
      id: "the leader",
      open: async (range, signal) => {
        const address = leader();
        const get = { token, dialer, range, signal, relayed: true };
        return address === undefined
          ? undefined
          : openFromPeer(address, `/v1/payloads/${hash}`, get);
      },
    };
    // A standby asks the leader first, because only the leader can remove a damaged object from the store's list.
    const stored: Source = {
      id: "the store",
      open: async (range, signal) => this.#parts.store()?.read(hash, { range, signal }),
    };
    const leftover = this.#leftover(hash);
    if (isWhole) return [own, ...workers, viaLeader, stored, leftover];
    // A file here may be a link to the very copy that a worker has just refused to send.
    const checked: Source = {
      id: own.id,
      open: async (range, signal) =>
        (await payloads.verify(hash)) === "intact" ? own.open(range, signal) : undefined,
    };
    return workers.length > 0 ? [...workers, checked, stored] : [viaLeader, own, stored, leftover];
  }

  #leftover(hash: string): Source {
    let path: string | undefined;
    return {
      id: "a stopped worker",
      open: async ({ start, end }) => {
        path = (await this.#leftovers.find(hash))?.path;
        if (path === undefined) return undefined;
        return createReadStream(path, { start, end: end - 1, highWaterMark: pieceBytes });
      },
      damaged: () => this.#leftovers.damaged(path ?? ""),
    };
  }
}

function until(signal: AbortSignal, read: PayloadRead | undefined): Readable | undefined {
  return read && addAbortSignal(signal, read.stream);
}

export function notListedYet(): SkeinError {
  const message =
    "The leader was just elected, and a worker has not yet reported which data it has.";
  return new SkeinError("worker_away", message, { retryAfter: 1 });
}
