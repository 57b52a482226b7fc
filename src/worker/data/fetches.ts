// Decides when a worker starts to fetch a blob, whom it asks, and when it gives up (B10).
//
// - A whole blob has one transfer, however many tasks and orders want it. Each slice has its own.
// - A transfer starts only when there is room for all of it.
// - Time without a leader does not count, because an outage of the masters must not end an attempt.

import type { FetchProgress, MasterFetch } from "../../protocol/data/blob-messages.ts";
import type { BlobPorts, BlobRef, Slice, TransferReading } from "./ports.ts";

export type Fetched =
  | { readonly kind: "here" | "away" | "no room" }
  | { readonly kind: "failed"; readonly why: string };

export interface FetchesOptions extends Pick<BlobPorts, "clock" | "disk" | "relay"> {
  /** Asks the leader for peers. Returns false if this worker reads through the leader instead. */
  readonly seek: (hash: string, isSlice: boolean) => boolean;
  /** How many bytes are missing for a transfer of this size. */
  readonly lacks: (bytes: number, isSlice: boolean) => number;
  /** Called when this worker stops fetching a whole blob without having it. */
  readonly onGivenUp: (hash: string) => void;
}

interface Transfer {
  readonly id: number;
  readonly blob: BlobRef;
  readonly slice: Slice | undefined;
  readonly size: number;
  readonly wants: Set<(fetched: Fetched) => void>;
  isOrdered: boolean;
  /** When the wait for room or for peers began. */
  since: number;
  soughtAt: number;
  reading: TransferReading | undefined;
}

const seekMs = 5_000;
const giveUpMs = 10_000;
/** An input may name thousands of blobs, and each running transfer holds a file and buffers. */
const runningMax = 32;

export class Fetches {
  readonly #o: FetchesOptions;
  readonly #whole = new Map<string, Transfer>();
  readonly #queued = new Set<Transfer>();
  readonly #withoutRoom = new Set<Transfer>();
  readonly #running = new Map<number, Transfer>();
  #lastId = 0;

  constructor(options: FetchesOptions) {
    this.#o = options;
  }

  /** Calls `done` once, unless the returned function is called first. */
  want(blob: BlobRef, slice: Slice | undefined, done: (fetched: Fetched) => void): () => void {
    const transfer = this.#transferOf(blob, slice);
    transfer.wants.add(done);
    this.#startQueued();
    return () => {
      if (!transfer.wants.delete(done) || transfer.wants.size > 0 || transfer.isOrdered) return;
      this.#end(transfer, { kind: "away" });
    };
  }

  /** Starts a copy that the leader has ordered. It bypasses the queue, because an outcome is waiting for it. */
  order(blob: BlobRef): void {
    const transfer = this.#transferOf(blob, undefined);
    transfer.isOrdered = true;
    transfer.since = this.#o.clock.now();
    if (!this.#running.has(transfer.id)) this.#start(transfer);
  }

  addPeers({ hash, peers }: MasterFetch): void {
    if (peers.length === 0) return;
    for (const { id, blob } of this.#running.values()) {
      if (blob.hash === hash) this.#o.disk.addPeers(id, peers);
    }
  }

  #transferOf({ hash, size: wholeSize }: BlobRef, slice: Slice | undefined): Transfer {
    const known = slice ? undefined : this.#whole.get(hash);
    if (known) return known;
    const transfer: Transfer = {
      id: ++this.#lastId,
      blob: { hash, size: wholeSize },
      slice,
      size: slice ? slice.end - slice.start : wholeSize,
      wants: new Set(),
      isOrdered: false,
      since: 0,
      soughtAt: this.#o.clock.now(),
      reading: undefined,
    };
    if (!slice) this.#whole.set(hash, transfer);
    this.#queued.add(transfer);
    return transfer;
  }

  #startQueued(): void {
    for (const transfer of this.#queued) {
      if (this.#running.size >= runningMax) return;
      this.#queued.delete(transfer);
      transfer.since = this.#o.clock.now();
      if (this.#lacks(transfer) > 0) this.#withoutRoom.add(transfer);
      else this.#start(transfer);
    }
  }

  #lacks({ size, slice }: Transfer): number {
    return this.#o.lacks(size, slice !== undefined);
  }

  #start(transfer: Transfer): void {
    this.#queued.delete(transfer);
    this.#withoutRoom.delete(transfer);
    this.#running.set(transfer.id, transfer);
    this.#o.disk.fetch(transfer.id, transfer.blob, transfer.slice);
    if (!transfer.isOrdered) this.#seek(transfer);
  }

  #seek(transfer: Transfer): void {
    transfer.soughtAt = this.#o.clock.now();
    if (this.#o.seek(transfer.blob.hash, transfer.slice !== undefined)) return;
    const relay = this.#o.relay();
    if (relay) this.#o.disk.addPeers(transfer.id, [relay]);
  }

  /** Asks a new leader for peers, and restarts the timeout of every wait. */
  seekAgain(): void {
    const now = this.#o.clock.now();
    for (const transfer of [...this.#withoutRoom, ...this.#running.values()]) transfer.since = now;
    for (const transfer of this.#running.values()) this.#seek(transfer);
  }

  /** Starts the transfers for which there is room by now. */
  roomChanged(): void {
    for (const transfer of this.#withoutRoom) {
      if (this.#lacks(transfer) > 0) continue;
      this.#withoutRoom.delete(transfer);
      this.#queued.add(transfer);
      this.#startQueued();
    }
  }

  tick(readings: readonly TransferReading[], hasLeader: boolean): void {
    for (const reading of readings) {
      const transfer = this.#running.get(reading.id);
      if (transfer) transfer.reading = reading;
    }
    this.roomChanged();
    if (!hasLeader) return;
    const now = this.#o.clock.now();
    for (const transfer of this.#withoutRoom) {
      if (now - transfer.since >= giveUpMs) this.#end(transfer, { kind: "no room" });
    }
    for (const transfer of this.#running.values()) {
      const idleMs = Math.min(transfer.reading?.idleMs ?? 0, now - transfer.since);
      if (idleMs >= giveUpMs) this.#end(transfer, { kind: "away" });
      else if (now - transfer.soughtAt >= seekMs) this.#seek(transfer);
    }
  }

  /** The blob is on disk, by a transfer or because a task has made the same bytes. */
  arrived(hash: string): void {
    const transfer = this.#whole.get(hash);
    if (transfer) this.#end(transfer, { kind: "here" });
  }

  ended(id: number, fetched: Fetched): void {
    const transfer = this.#running.get(id);
    if (!transfer) return;
    // A successful transfer of an entire blob ends in `arrived`. This blob was lost again before that could happen.
    this.#end(transfer, fetched.kind === "here" && !transfer.slice ? { kind: "away" } : fetched);
  }

  #end(transfer: Transfer, fetched: Fetched): void {
    const { id, blob, slice } = transfer;
    this.#queued.delete(transfer);
    this.#withoutRoom.delete(transfer);
    if (!slice) this.#whole.delete(blob.hash);
    if (this.#running.delete(id)) {
      this.#o.disk.cancel(id);
      if (!slice && fetched.kind !== "here") this.#o.onGivenUp(blob.hash);
    }
    const wants = [...transfer.wants];
    transfer.wants.clear();
    for (const done of wants) done(fetched);
    this.#startQueued();
  }

  isRunning(hash: string): boolean {
    return this.#running.has(this.#whole.get(hash)?.id ?? 0);
  }

  /** Whether bytes for a task are on their way. */
  get isBusy(): boolean {
    return [...this.#running.values()].some(({ wants }) => wants.size > 0);
  }

  /** The size of the blobs that are being fetched, and the bytes that transfers will still write. */
  get reserved(): { readonly blobs: number; readonly disk: number } {
    const sum = { blobs: 0, disk: 0 };
    for (const { size, slice, reading } of this.#running.values()) {
      if (!slice) sum.blobs += size;
      sum.disk += Math.max(0, size - (reading?.bytes ?? 0));
    }
    return sum;
  }

  /** How many bytes must be freed before the first transfer that waits for space can start. */
  get lackingBytes(): number {
    const [first] = this.#withoutRoom;
    return first ? this.#lacks(first) : 0;
  }

  get progress(): FetchProgress[] {
    return [...this.#running.values()].map(({ blob: { hash }, size, reading }) => {
      return { hash, size, bytes: reading?.bytes ?? 0, from: reading?.from ?? [] };
    });
  }
}
