// A worker's rules about blobs, with a disk that only records what it is asked.

import { HandClock } from "../../lib/hand-clock.fixture.ts";
import type { BlobNews, Peer } from "../../protocol/data/blob-messages.ts";
import { packHashes, unpackHashes } from "../../protocol/data/hash-block.ts";
import { Blobs, type BlobsOptions } from "./blobs.ts";
import type { BlobPorts, BlobRef } from "./ports.ts";

export const blob = (n: number, size = 100): BlobRef => ({
  hash: String(n).padStart(64, "0"),
  size,
});
export const block = (...all: number[]): Uint8Array => packHashes(all.map((n) => blob(n).hash));
export const peer = (id: string): Peer => ({ id, address: "", grant: "" });

export class BlobWorld {
  readonly clock = new HandClock();
  readonly blobs: Blobs;
  /** When each running transfer began. None of them gets any bytes. */
  readonly transfers = new Map<number, number>();
  disk = { size: 1e9, free: 1e9 };
  readonly #events: string[] = [];

  constructor(options: Partial<BlobsOptions> = {}, ports: Partial<BlobPorts> = {}) {
    const note = (...events: string[]) => void this.#events.push(...events);
    this.blobs = new Blobs(
      { found: [], disk: this.disk, ...options },
      {
        clock: this.clock,
        send: (_session, messages) => note(...messages.flatMap(textOf)),
        offer: () => (options.bytesMax === 0 ? undefined : { port: 1 }),
        relay: () => peer("leader"),
        disk: {
          fetch: (id, { hash }) => {
            this.transfers.set(id, this.clock.now());
            note(`fetch ${Number(hash)}`);
          },
          addPeers: (_id, peers) => note(`from ${peers.map(({ id }) => id).join()}`),
          cancel: (id) => this.transfers.delete(id),
          remove: (hashes) => note(`remove ${hashes.map(Number).join()}`),
        },
        ...ports,
      },
    );
  }

  /** Registers in the session that has the term's number. */
  follow(term: number, isOn = true): string[] {
    this.blobs.begin(term, term);
    this.blobs.sendList();
    this.blobs.verdict(isOn);
    return this.take();
  }

  pass(seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      this.clock.pass(1_000);
      const transfers = [...this.transfers].map(([id, began]) => {
        return { id, bytes: 0, from: [], idleMs: this.clock.now() - began };
      });
      this.blobs.tick({ disk: this.disk, transfers, sentBytes: 0, receivedBytes: 0 });
    }
  }

  /** What the leader and the disk were told since the last call. */
  take(): string[] {
    return this.#events.splice(0);
  }
}

const listOf = (hashes: Uint8Array) => unpackHashes(hashes).map(Number).join();

function textOf(news: BlobNews): string[] {
  if (news.kind === "stock") return [];
  if ("hash" in news) return [`${news.kind} ${Number(news.hash)}`];
  if (news.kind !== "have") return [`${news.kind} ${listOf(news.hashes)}`];
  if (news.gone.length > 0) return [`gone ${listOf(news.gone)}`];
  return [news.last ? "last" : `have [${listOf(news.hashes)}] seen ${news.seen}`];
}
