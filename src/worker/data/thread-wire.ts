// The calls and notices between a worker and its data thread.

import type { LogFields, LogLevel } from "../../lib/log.ts";
import type { Trusted } from "../../lib/tls/pinned.ts";
import type { Peer } from "../../protocol/data/blob-messages.ts";
import type { ResultSource } from "../payloads/upload.ts";
import type { Fetched } from "./fetches.ts";
import type { BlobRef, Reading, Slice } from "./ports.ts";
import type { DiskSpace } from "./room.ts";

export interface ThreadSettings {
  readonly workerDir: string;
  readonly storeDir: string;
  /** The name with which the port identifies itself. */
  readonly name: string;
  readonly masters: Trusted;
  readonly bytesMax: number | undefined;
  readonly bytesPerSecond: number | undefined;
}

export interface Opened {
  /** The port on loopback, which stays open for as long as the worker lives (W5). */
  readonly port: number;
  readonly found: readonly BlobRef[];
  readonly disk: DiskSpace;
}

export interface ListenAddress {
  readonly host: string | undefined;
  readonly port: number;
  readonly nextFree: boolean;
  readonly tls: boolean;
}

export interface HandoffRequest {
  readonly target: string;
  readonly range?: Omit<Slice, "path"> | undefined;
  /** The target must not share its bytes with the store. */
  readonly isCopy: boolean;
  /** The blob has just arrived, and was verified then. */
  readonly isFresh: boolean;
}

export interface DataCalls {
  open(settings: ThreadSettings): Opened;
  /** Opens the port that is advertised to peers, replacing an earlier one. */
  listen(endpoint: ListenAddress): { readonly port: number; readonly pin?: string };
  /** Assigns the store to this cluster. The blobs that were set aside for that cluster are announced as stored. */
  workFor(journalId: string): void;
  /** Sets the key that signs grants, and the masters' time. */
  trust(key: string, wall: number): void;
  /** Lets gateways reach a replica at `local`. Undefined removes the route. */
  replica(id: string, local: string | undefined): void;
  /** Sets the address to which the leader tunnel forwards. */
  leader(address: string): void;
  /** Opens the tunnel by which replicas reach the leader, unless it is open, and returns its origin. */
  tunnel(): string;
  /** The caller keeps its file, which shares its bytes with the store from then on. */
  put(source: ResultSource): BlobRef | undefined;
  /** Returns false if the blob is missing or damaged. */
  hand(hash: string, handing: HandoffRequest): boolean;
  read(hash: string): Uint8Array | undefined;
  fetch(id: number, blob: BlobRef, slice: Slice | undefined): void;
  addPeers(id: number, peers: readonly Peer[]): void;
  cancel(id: number): void;
  /** Responds as soon as the blobs are removed from the store's index. Their files are deleted afterwards. */
  remove(hashes: readonly string[]): void;
}

export type DataNotice =
  | { readonly kind: "stored"; readonly blob: BlobRef; readonly disk: DiskSpace }
  | { readonly kind: "lost"; readonly hashes: readonly string[] }
  | { readonly kind: "ended"; readonly id: number; readonly fetched: Fetched }
  | { readonly kind: "reading"; readonly reading: Reading }
  | {
      readonly kind: "log";
      readonly level: LogLevel;
      readonly message: string;
      readonly fields: LogFields;
    };

export interface DataFailure {
  /** A Skein error code or a system error code. */
  readonly code: string | undefined;
  readonly message: string;
}
