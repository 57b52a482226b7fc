// The interfaces through which a worker's blob logic (blobs.ts, fetches.ts) uses the disk and the network. The data
// thread implements them, and so does the simulator.

import type { Clock } from "../../lib/clock.ts";
import type { BlobNews, DataOffer, Peer } from "../../protocol/data/blob-messages.ts";
import type { SessionNumber } from "../sessions/session.ts";
import type { DiskSpace } from "./room.ts";

export interface BlobRef {
  readonly hash: string;
  readonly size: number;
}

/** These bytes of a blob go to a file of their own. `end` is exclusive. */
export interface Slice {
  readonly start: number;
  readonly end: number;
  readonly path: string;
}

/** No method may invoke a callback synchronously. */
export interface BlobPorts {
  readonly clock: Pick<Clock, "now">;
  readonly send: (session: SessionNumber, messages: readonly BlobNews[]) => void;
  /** Undefined if this worker keeps no blobs, or if the session's master does not support blobs. */
  readonly offer: (session: SessionNumber) => Omit<DataOffer, "room"> | undefined;
  /** The leader as a peer. A worker whose offer was not taken reads blobs through it. */
  readonly relay: () => Peer | undefined;
  readonly disk: DiskPort;
}

export interface DiskPort {
  /** Starts a transfer without peers. It ends with `Blobs.stored` for a whole blob, then `Fetches.ended`. */
  fetch(id: number, blob: BlobRef, slice: Slice | undefined): void;
  addPeers(id: number, peers: readonly Peer[]): void;
  cancel(id: number): void;
  remove(hashes: readonly string[]): void;
}

/** The state of the disk and the transfers, which `Blobs.tick` gets once a second. */
export interface Reading {
  readonly disk: DiskSpace;
  readonly transfers: readonly TransferReading[];
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

export interface TransferReading {
  readonly id: number;
  readonly bytes: number;
  readonly from: readonly string[];
  /** How long no peer has been able to send. */
  readonly idleMs: number;
}
