// What the leader's handling of blobs needs from the outside world. The simulator supplies its own.

import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { BlobOrder, DataOffer, Peer } from "../../../protocol/data/blob-messages.ts";
import type { Loop } from "../../deciding/loop/loop.ts";

export interface BlobPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly loop: Pick<Loop, "peek" | "read" | "request" | "time" | "poke">;
  readonly master: OwnCopies;
  readonly store?: StoreCopies | undefined;
  /** Whether a worker has missed its pings. The state does not show that for one that is cordoned or draining. */
  isSilent(worker: number): boolean;
  /** Checks that a worker's port answers as that worker. An error says why it does not. */
  probe(port: OfferedPort, done: (found: Endpoint | Error) => void): void;
  /** Lets `to` read from a worker's port, or upload to it. */
  grant(worker: WorkerIncarnation, to: string, what: "data" | "store"): string;
}

/** This master as a location for copies. */
export interface OwnCopies {
  readonly id: string;
  readonly host: string;
  /** The cluster outlives this master's disk, which may disappear (B15). */
  readonly isTemporary?: boolean;
  /** The incarnations of the live standbys on other machines. */
  farStandbys(): readonly string[];
  /** Whether such a standby has confirmed its copy to this leader. A replaced standby has confirmed none. */
  isOnFarStandby(hash: string): boolean;
  address(isLocal: boolean): string;
  /** The size of a payload that this master stores. */
  size(hash: string): number | undefined;
  /** Whether this master can read the blob in the folder of a stopped worker. */
  finds(hash: string): boolean;
  /** A worker may have stopped, and left such a folder. */
  workersChanged(): void;
  hasRoom(bytes: number): boolean;
  /** Stores a blob that workers have, unless it is here already. Then it has the standbys copy it. */
  take(hash: string, size: number, done: (isStored: boolean) => void): void;
}

/** The store as a location for copies. The state lists what it has. */
export interface StoreCopies {
  /** Whether a blob of this size belongs there, unless it is scratch data. */
  takes(size: number): boolean;
  /** Whether it takes a blob of this size that would otherwise be only on temporary disks (B15). */
  takesAsLastResort?(size: number): boolean;
  /** Stores a blob from any copy. Without an error, the durable state lists it. */
  take(hash: string, size: number, done: (error: Error | undefined) => void): void;
  /** Reads the entire object. If it is damaged, the store removes it from its list. */
  verify(hash: string, done: (isIntact: boolean) => void): void;
}

export interface WorkerIncarnation {
  readonly id: string;
  readonly incarnation: string;
}

export interface OfferedPort extends WorkerIncarnation {
  readonly offer: Omit<DataOffer, "room">;
  /** The host:port that the worker's session comes from. */
  readonly remote: string;
}

export interface Endpoint {
  readonly address: string;
  /** The loopback address of a worker on this master's machine, for readers on that machine. */
  readonly local?: string;
}

/** A worker's connection. */
export interface BlobLink {
  readonly remote: string;
  send(messages: readonly BlobOrder[]): void;
}

/** A worker or master that gets a peer's address in order to read a blob. */
export interface Reader extends Pick<Peer, "id"> {
  /** It runs on this master's machine. */
  readonly isLocal: boolean;
}
