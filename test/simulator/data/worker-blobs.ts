// The real `Blobs` of one worker process, over a simulated disk and simulated transfers. This class stands in
// for the data thread and for result-places.ts, which use promises.

import type { Peer } from "../../../src/protocol/data/blob-messages.ts";
import { unpackHashes } from "../../../src/protocol/data/hash-block.ts";
import type { MasterMessage } from "../../../src/protocol/messages.ts";
import { Blobs } from "../../../src/worker/data/blobs.ts";
import type { BlobPorts, BlobRef } from "../../../src/worker/data/ports.ts";
import type { ResultKeeper } from "../../../src/worker/payloads/results.ts";
import type { Process } from "../process.ts";
import type { SimData, World } from "../world.ts";
import { blobOf } from "./knobs.ts";

type SimWorker = World["workers"][number];

interface Transfer {
  readonly blob: BlobRef;
  readonly peers: Peer[];
  bytes: number;
  movedAt: number;
}

export class WorkerBlobs {
  readonly blobs: Blobs;
  readonly transfers = new Map<number, Transfer>();
  readonly results: ResultKeeper = {
    bytes: 0,
    begin: () => {},
    end: () => {},
    areDelivered: () => true,
    bring: () => {},
    forget: (hashes) => {
      for (const hash of hashes) this.#references.get(hash)?.shift()?.();
    },
  };
  readonly #data: SimData;
  readonly #worker: SimWorker;
  readonly #process: Process;
  /** For each unrecorded result, the function that ends its claim. */
  readonly #references = new Map<string, (() => void)[]>();
  /** The results that wait for `secured`. */
  readonly #waiting = new Set<BlobRef>();
  #receivedBytes = 0;

  constructor(data: SimData, worker: SimWorker, process: Process, send: BlobPorts["send"]) {
    this.#data = data;
    this.#worker = worker;
    this.#process = process;
    const { files, space } = worker.disk;
    if (files.size > 0) data.counts.restarts++;
    this.blobs = new Blobs(
      { found: [...files].map(blobOf), disk: space },
      {
        clock: process.clock,
        send,
        offer: () => ({ port: 7_421 }),
        relay: () => ({ id: "leader", address: "", grant: "", master: true }),
        disk: {
          fetch: (id, blob) => {
            this.transfers.set(id, { blob, peers: [], bytes: 0, movedAt: process.clock.now() });
            this.#stepSoon(id, 0);
          },
          addPeers: (id, peers) => void this.transfers.get(id)?.peers.push(...peers),
          cancel: (id) => void this.transfers.delete(id),
          remove: (hashes) => {
            const isNamed = [...this.#waiting].some(({ hash }) => hashes.includes(hash));
            data.world.check(
              !isNamed,
              `B6: ${worker.node} deletes a result that waits for its copy`,
            );
            for (const hash of hashes) if (files.delete(hash)) data.checker.deleted(worker, hash);
          },
        },
      },
    );
    const blocks = worker.spool.flatMap((report) => report.blocks);
    for (const hash of blocks.flatMap(({ payloads }) => payloads ?? [])) {
      this.#refer(hash, files.has(hash) ? this.blobs.claim(blobOf(hash), false) : () => {});
    }
    this.#tick();
  }

  /** Stores a result, and calls `done` when it may be reported. Until then the returned function gives it up. */
  store(hash: string, scratch: boolean, done: () => void): () => void {
    const { checker, withMasters, counts } = this.#data;
    let release: (() => void) | undefined;
    let isWanted = true;
    const blob = blobOf(hash);
    const end = (isSecured: boolean) => {
      if (!isWanted) return;
      this.#waiting.delete(blob);
      if (!isSecured) withMasters.add(hash);
      const forget = isSecured ? checker.secured(this.#worker, hash, scratch) : undefined;
      if (!isSecured) release?.();
      this.#refer(hash, () => {
        forget?.();
        release?.();
      });
      done();
    };
    const endSoon = (isSecured: boolean) => this.#process.later(0, "stored", () => end(isSecured));
    if (checker.holders(hash).length > 0) counts.madeAgain++;
    if (this.blobs.isOn && this.#worker.disk.write(hash)) {
      this.#data.trace(`${this.#process.name} makes`, hash);
      this.#waiting.add(blob);
      release = this.blobs.claim(blob, scratch, (how) => endSoon(how === "secured"));
    } else endSoon(false);
    return () => {
      isWanted = false;
      this.#waiting.delete(blob);
      release?.();
    };
  }

  /** Fetches an input, and keeps it until the returned function is called. */
  read(hash: string, done: (isHere: boolean) => void): () => void {
    const { checker, counts } = this.#data;
    let isRead = false;
    const release = this.blobs.need(blobOf(hash), undefined, ({ kind }) => {
      isRead = kind === "here";
      counts[isRead ? "inputs" : "missedInputs"]++;
      done(isRead);
    });
    return () => {
      if (isRead) checker.wasRead(this.#worker, hash);
      release();
    };
  }

  /** The last byte of a transfer or an upload has come. Returns false if the disk is full. */
  arrived(hash: string): boolean {
    const { disk } = this.#worker;
    if (!disk.write(hash)) return false;
    this.#data.trace(`${this.#process.name} gets`, hash);
    this.blobs.stored(blobOf(hash), disk.space);
    return true;
  }

  /** Lets an upload or a task's `put` bring the same bytes just before their `free`. By chance that is too rare. */
  beforeReceiving(messages: readonly MasterMessage[]): void {
    const data = this.#data;
    const freed = messages.flatMap((one) => (one.kind === "free" ? unpackHashes(one.hashes) : []));
    for (const hash of freed) {
      if (!data.fails(0.15)) continue;
      data.counts.crossedFrees++;
      if (data.random.chance(0.5)) this.arrived(hash);
      else this.store(hash, false, () => this.#references.get(hash)?.pop()?.());
    }
  }

  #refer(hash: string, release: () => void): void {
    this.#references.set(hash, [...(this.#references.get(hash) ?? []), release]);
  }

  #stepSoon(id: number, leastMs: number): void {
    const { random, knobs } = this.#data;
    this.#process.later(leastMs + random.float() * knobs.stepMs, "transfer", () => this.#step(id));
  }

  #step(id: number): void {
    const transfer = this.transfers.get(id);
    if (!transfer) return;
    const data = this.#data;
    const { hash, size } = transfer.blob;
    const moves = data.isUp(this.#worker) && transfer.peers.some((peer) => data.sends(peer, hash));
    if (!moves) return this.#stepSoon(id, 250);
    transfer.bytes += size / 2;
    transfer.movedAt = this.#process.clock.now();
    this.#receivedBytes += size / 2;
    if (transfer.bytes < size) return this.#stepSoon(id, 0);
    if (!data.fails(data.knobs.transferFails) && this.arrived(hash)) return;
    data.counts.failedTransfers++;
    this.blobs.fetches.ended(id, { kind: "failed", why: "the transfer broke" });
  }

  #tick(): void {
    const { clock } = this.#process;
    const transfers = [...this.transfers].map(([id, { bytes, movedAt }]) => {
      return { id, bytes, from: [], idleMs: clock.now() - movedAt };
    });
    const disk = this.#worker.disk.space;
    this.blobs.tick({ disk, transfers, sentBytes: 0, receivedBytes: this.#receivedBytes });
    if (this.blobs.room.bytes === 0) this.#data.counts.fullDisks++;
    clock.after(1_000, () => this.#tick());
  }
}
