// A master's access to the bytes of blobs. Clients talk to masters only, so a master passes their uploads on
// (uploads.ts) and reads for them (payload-locator.ts). It keeps a copy itself only if no second worker can (B2).
//
// Owns: the connections to the workers' ports, and the watch on the folders of stopped workers.

import { setMaxListeners } from "node:events";
import { statfsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { linkAbortController } from "../../../lib/abort.ts";
import { asError } from "../../../lib/as-error.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { nextTick, restTickMs } from "../../../lib/deadline.ts";
import type { BlobId } from "../../../payloads/blobs/blob-files.ts";
import type { PeerClient } from "../../../payloads/transfer/peer-client.ts";
import { limits } from "../../../protocol/limits.ts";
import { PayloadLocator } from "./payload-locator.ts";
import { OfflineBlobs } from "./offline-blobs.ts";
import type { RelayParts } from "./relay-parts.ts";
import { Uploads } from "./uploads.ts";

export interface RelayOptions extends Omit<RelayParts, "client"> {
  /** The master's own folder. */
  readonly dir: string;
  readonly workersDir: string | undefined;
  readonly clock: Clock;
  readonly retentionClock: Pick<Clock, "wall">;
}

const askMastersMs = 60_000;
/** Copies may not use the last 30 % of the disk. On a large disk, that would be more than a master needs. */
const reserveShare = 0.3;
const reserveBytesMax = 10 * 2 ** 30;
/** A standby gets the time to copy at 10 MB/s. */
const spreadBytesPerMs = 10_000;

export class Relay {
  readonly finder: PayloadLocator;
  readonly uploads: Uploads;
  readonly leftovers: OfflineBlobs;
  /** The bytes of payloads in responses and uploads. */
  readonly traffic = { sentBytes: 0, receivedBytes: 0 };
  readonly #options: RelayOptions;
  readonly #stop = new AbortController();
  readonly #taking = new Map<string, Promise<boolean>>();
  readonly #watching: Promise<void>;
  /** Ends the pause of the watch. */
  #wake = new AbortController();
  #client: Promise<PeerClient> | undefined;
  #roomBytes = 0;
  #asked = { at: -Infinity, hashes: new Set<string>() };

  constructor(options: RelayOptions) {
    this.#options = options;
    const parts = { ...options, client: () => (this.#client ??= openClient()) };
    this.leftovers = new OfflineBlobs(options);
    this.finder = new PayloadLocator(parts, this.leftovers);
    this.uploads = new Uploads(parts);
    setMaxListeners(0, this.#stop.signal);
    this.#watching = this.#watch();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#wake.abort();
    await this.#watching;
    (await this.#client)?.[Symbol.dispose]();
  }

  /** Wakes the watch immediately, because a stopped worker's blobs are reported as unreadable until its folder is found. */
  workersChanged(): void {
    this.#wake.abort();
  }

  hasRoom(bytes: number): boolean {
    return bytes <= this.#roomBytes;
  }

  /** Stores a blob on this master, and offers it to the standbys. Never rejects. */
  take(blob: BlobId): Promise<boolean> {
    const { hash } = blob;
    const taking =
      this.#taking.get(hash) ?? this.#take(blob).finally(() => this.#taking.delete(hash));
    this.#taking.set(hash, taking);
    return taking;
  }

  async #take(blob: BlobId): Promise<boolean> {
    const { payloads, log } = this.#options;
    const { hash, size } = blob;
    const reading = linkAbortController(this.#stop.signal);
    try {
      if (!payloads.has(hash) && !(await this.leftovers.link(hash))) {
        await this.finder.copyHere(blob, reading.signal);
        this.#roomBytes -= size;
      }
      await this.#spread(blob);
    } catch (error) {
      log.warn("failed to copy a blob to the masters", {
        hash,
        why: asError(error).message,
      });
    }
    reading.abort();
    return payloads.has(hash);
  }

  /** The next leader must find the copy too. */
  async #spread({ hash, size }: BlobId): Promise<void> {
    const { copies, loop } = this.#options;
    for (let left = size / spreadBytesPerMs; ; left -= limits.payloadSpreadMs) {
      try {
        return await copies.secure([hash]);
      } catch (error) {
        if (left < limits.payloadSpreadMs || !loop.leads || this.#stop.signal.aborted) throw error;
      }
    }
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stop;
    let failure = "";
    while (!signal.aborted) {
      if (this.#wake.signal.aborted) this.#wake = new AbortController();
      try {
        // This also runs on an idle master, where an asynchronous call would wake two threads.
        const { blocks, bavail, bsize } = statfsSync(this.#options.dir);
        this.#roomBytes = bavail * bsize - Math.min(blocks * bsize * reserveShare, reserveBytesMax);
        this.#askOtherMasters();
        await this.leftovers.poll();
      } catch (error) {
        const why = asError(error).message;
        if (why !== failure)
          this.#options.log.warn("failed to verify the blobs on this disk", { why });
        failure = why;
      }
      // The wait rejects only when it is cut short.
      const waitMs = Math.ceil(nextTick(systemClock, restTickMs) - systemClock.now());
      await delay(waitMs, undefined, { signal: this.#wake.signal, ref: false }).catch(() => {});
    }
  }

  /** This master may have been away when an earlier leader took the last copy of a blob. */
  #askOtherMasters(): void {
    const { blobs, copies, loop, clock } = this.#options;
    if (loop.peek(({ copiesWanted }) => copiesWanted === 0)) return;
    const now = clock.now();
    if (now - this.#asked.at > askMastersMs) this.#asked = { at: now, hashes: new Set() };
    for (const hash of blobs.summary().missingHashes) {
      if (!this.#asked.hashes.has(hash)) void copies.size(hash);
      this.#asked.hashes.add(hash);
    }
  }
}

/** A master that never sees a blob does not load this code. */
async function openClient(): Promise<PeerClient> {
  const { PeerClient } = await import("../../../payloads/transfer/peer-client.ts");
  return new PeerClient();
}
