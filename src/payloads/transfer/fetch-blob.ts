// Fetches a blob, or a slice of it, from other workers.
//
// Checksums detect accidental corruption in each chunk. A peer can forge them, so a copy is accepted only when its
// SHA-256 is correct. If it is wrong, the fetch restarts with one complete peer at a time, which identifies the faulty
// peer (B12).
//
// A fetch never gives up on its peers, because they may come back. Its owner watches `idleMs` and cancels it.

import { open, rm } from "node:fs/promises";
import { writeAt } from "../../lib/files/positioned.ts";
import { limits } from "../../protocol/limits.ts";
import { throwDiskError, type BlobId } from "../blobs/blob-files.ts";
import type { BlobStore } from "../blobs/blob-store.ts";
import { blockEnd, blockStart } from "../blobs/blocks.ts";
import { PartFile } from "../blobs/part-file.ts";
import type { PayloadRange } from "../payload-store.ts";
import { Download, type DownloadTools, type Sink } from "./download.ts";
import type { BlobPeer } from "./peer-client.ts";

export interface FetchTools extends DownloadTools {
  readonly store: BlobStore;
}

export interface Fetch {
  /** Rejects only if this worker's disk fails, or after `cancel`. Nothing is left on the disk then. */
  readonly done: Promise<void>;
  /** Adds peers and renews grants. If there are too many peers, the least recently added are dropped. */
  addPeers(peers: readonly BlobPeer[]): void;
  cancel(): void;
  progress(): Progress;
}

export interface Progress {
  readonly bytes: number;
  readonly size: number;
  /** The ids of the peers that have sent bytes. */
  readonly from: string[];
  /** The time since any peer last sent bytes or asked this reader to wait. */
  readonly idleMs: number;
}

export interface Slice extends PayloadRange {
  /** A new file, which gets exactly the bytes of the range. */
  readonly path: string;
}

/** Brings the blob into the store. Run only one of these for a hash at a time. */
export function fetchBlob(tools: FetchTools, blob: BlobId, peers: readonly BlobPeer[]): Fetch {
  return new BlobFetch(tools, blob, peers, undefined);
}

/** A slice has no hash of its own, so it comes only from peers that have checked the whole blob. */
export function fetchSlice(
  tools: FetchTools,
  blob: BlobId,
  peers: readonly BlobPeer[],
  slice: Slice,
): Fetch {
  const end = Math.min(slice.end, blob.size);
  return new BlobFetch(tools, blob, peers, { ...slice, start: Math.min(slice.start, end), end });
}

class BlobFetch implements Fetch {
  readonly done: Promise<void>;
  readonly #tools: FetchTools;
  readonly #blob: BlobId;
  readonly #size: number;
  /** Ordered from least to most recently added. */
  readonly #peers = new Map<string, BlobPeer>();
  /** The peers that have sent a whole copy with a wrong hash. */
  readonly #liars = new Set<string>();
  #uses: "all" | "complete" | "one";
  #only: { readonly id: string; readonly since: number } | undefined;
  #download: Download | undefined;
  #cancelled: Error | undefined;

  constructor(tools: FetchTools, blob: BlobId, peers: readonly BlobPeer[], slice?: Slice) {
    this.#tools = tools;
    this.#blob = { hash: blob.hash, size: blob.size };
    this.#size = slice ? slice.end - slice.start : blob.size;
    this.#uses = slice ? "complete" : "all";
    this.addPeers(peers);
    this.done = slice ? this.#fetchSlice(slice) : this.#fetchWhole();
  }

  addPeers(peers: readonly BlobPeer[]): void {
    for (const peer of peers) {
      this.#peers.delete(peer.id);
      this.#peers.set(peer.id, peer);
    }
    const surplus = [...this.#peers.keys()].slice(0, -limits.fetchPeersKeptMax);
    for (const id of surplus) this.#peers.delete(id);
    this.#download?.setPeers(this.#usable());
  }

  cancel(): void {
    this.#cancelled = new Error("the fetch was cancelled");
    this.#download?.stop(this.#cancelled);
  }

  progress(): Progress {
    const { bytes = 0, from = [], idleMs = 0 } = this.#download ?? {};
    return { bytes: Math.min(bytes, this.#size), size: this.#size, from: [...from], idleMs };
  }

  async #fetchWhole(): Promise<void> {
    const { store, log } = this.#tools;
    const { hash } = this.#blob;
    if ((await store.path(hash)) || (await store.link(this.#blob))) return;
    while (!(await this.#tryWhole())) {
      const { from } = this.progress();
      // Without bytes there is no peer to blame, and another try would end in the same way.
      if (from.length === 0) throw new Error(`payload ${hash} is not empty`);
      log?.warn("fetched blob has the wrong hash; retrying", { hash, from });
      // A partial peer may only have passed on what it was sent.
      const [id = ""] = from;
      if (from.length === 1 && !this.#peers.get(id)?.partial) this.#liars.add(id);
      this.#uses = "one";
    }
  }

  async #tryWhole(): Promise<boolean> {
    const { store } = this.#tools;
    const { hash, size } = this.#blob;
    await using part = new PartFile(this.#blob, await store.newTempFile());
    if (this.#uses === "all") store.parts.set(hash, part);
    try {
      await this.#run({ start: 0, end: size }, part);
      const measured = await part.measure();
      if (this.#cancelled) throw this.#cancelled;
      if (measured.hash === hash) await store.keep(part.temp, measured);
      return measured.hash === hash;
    } finally {
      if (store.parts.get(hash) === part) store.parts.delete(hash);
    }
  }

  async #fetchSlice({ start, end, path }: Slice): Promise<void> {
    if (await this.#tools.store.copyTo(this.#blob.hash, path, { start, end })) return;
    await using file = await open(path, "wx", 0o444).catch(throwDiskError);
    if (start === end) return;
    const write = (bytes: Buffer, position: number) => {
      const inside = bytes.subarray(Math.max(0, start - position), end - position);
      return writeAt(file, inside, Math.max(0, position - start)).catch(throwDiskError);
    };
    try {
      await this.#run({ start: blockStart(start), end: blockEnd(end, this.#blob.size) }, { write });
    } catch (error) {
      await rm(path, { force: true });
      throw error;
    }
  }

  async #run(range: PayloadRange, sink: Sink): Promise<void> {
    if (this.#cancelled) throw this.#cancelled;
    const download = new Download(this.#tools, this.#blob, range, sink);
    this.#download = download;
    await download.run(this.#usable(), () => {
      if (this.#uses === "one") download.setPeers(this.#usable());
    });
  }

  #usable(): BlobPeer[] {
    const all = [...this.#peers.values()];
    if (this.#uses === "all") return all;
    const complete = all.filter(({ id, partial }) => !partial && !this.#liars.has(id));
    return this.#uses === "complete" ? complete : this.#oneOf(complete);
  }

  /** Stays with one peer while it sends, and then moves on to the next. */
  #oneOf(peers: readonly BlobPeer[]): BlobPeer[] {
    const now = performance.now();
    const at = peers.findIndex(({ id }) => id === this.#only?.id);
    const silentMs = Math.min(this.progress().idleMs, now - (this.#only?.since ?? 0));
    if (at >= 0 && silentMs < limits.chunkLateMs) return peers.slice(at, at + 1);
    const next = peers[(at + 1) % peers.length];
    this.#only = next && { id: next.id, since: now };
    return next ? [next] : [];
  }
}
