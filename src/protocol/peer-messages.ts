// The messages between masters, sent over the WebSocket /v1/peer. A standby dials the leader named in the
// last `elected` entry that it applied. Frames are the same as in worker sessions (see messages.ts).
//
// Only the journal decides anything. A message is a notification, evidence, or a go-ahead (for a trim or a
// payload copy), and it may arrive late, twice, or never. See docs/internals/protocol-of-masters.md.

import type { Ages, NamedAlert } from "./model/alerts.ts";
import type { ArchiveGaps } from "./masters/archive-gaps.ts";
import type { Incarnation, PayloadHash } from "./ids.ts";
import type { FeatureLevels } from "./model/cluster.ts";

export const peerProtocol = { min: 1, max: 1 } as const;

/** Identifies the sender. */
export interface PeerIdentity {
  readonly id: string;
  readonly incarnation: Incarnation;
  readonly version: string;
  /** The release of the time zone data in the sender's Node, such as "2025c". */
  readonly tzdata?: string | undefined;
  /** The feature levels that the sender can read and write. */
  readonly levels: FeatureLevels;
  readonly journalId: string;
  /** The sender's wall clock at the time of sending. */
  readonly wall: number;
}

// ── standby to leader ────────────────────────────────────────────────────────────────────

/** The first message on a connection. */
export interface PeerHello extends PeerIdentity {
  readonly kind: "hello";
  readonly protocol: readonly [min: number, max: number];
  readonly addresses: readonly string[];
}

/** The standby's progress. It is sent after hello, on every change, and at least twice a second. */
export interface PeerStanding {
  readonly kind: "standing";
  readonly applied: number;
  /** The index up to which the standby's archive is on disk. */
  readonly watermark: number;
  /** The index of the newest snapshot that was verified by loading it, or 0. */
  readonly snapshot: number;
  /** The index of a batch whose digest differs from the standby's even after recomputing it, or 0. */
  readonly doubts: number;
  /** The standby's wall clock at the time of sending. */
  readonly wall: number;
  /** The standby's own alerts, until the journal has them and they are over. */
  readonly troubles: readonly PeerAlert[];
  /** Absent if the archive is complete. */
  readonly gaps?: ArchiveGaps | undefined;
  /** The limits of the standby's process and of its heap. */
  readonly memoryBytes: number;
  readonly heapBytes: number;
  /** Absent if the standby could not take over. */
  readonly reach?: WorkerReach | undefined;
  /** The first batch of a loss that the journal has not recorded (X30). */
  readonly lost?: number | undefined;
}

/** The workers that can reach a master (L8). */
export interface WorkerReach {
  readonly workers: number;
  /** How many of them the journal shows as silent or lost, or does not know. */
  readonly unserved: number;
}

/** An alert about its sender. It has ages instead of times, because the clocks may differ. */
export type PeerAlert = Pick<NamedAlert, "name" | "level" | "text" | "hint" | "facts"> & Ages;

/** Answers `fetch`, fully or in part: these payloads are fsynced on the standby as of index `applied`. */
export interface PeerHave {
  readonly kind: "have";
  readonly hashes: readonly PayloadHash[];
  readonly applied: number;
}

/** The sender is exiting or following another leader. This is handled like a dropped connection. */
export interface PeerGoodbye {
  readonly kind: "goodbye";
  readonly reason: string;
}

export type FromStandby = PeerHello | PeerStanding | PeerHave | PeerGoodbye;

// ── leader to standby ────────────────────────────────────────────────────────────────────

/** Answers hello, and is sent again whenever `leads` changes. */
export interface PeerWelcome extends PeerIdentity {
  readonly kind: "welcome";
  /** The negotiated protocol version. */
  readonly protocol: number;
  /** Whether the sender leads in `term`. */
  readonly leads: boolean;
  /** The term of the last `elected` entry that the sender applied. */
  readonly term: number;
}

/** The journal has grown to this index. It is also sent twice a second as a heartbeat. */
export interface PeerAppended {
  readonly kind: "appended";
  readonly index: number;
  /**
   * True if the batch is a renewal that has just been stored. The leader then sends false as it begins to append anything
   * but another renewal. Heartbeats leave it out.
   */
  readonly isIdle?: boolean | undefined;
  /** The keys of the open alerts that the leader no longer finds, if there are any. */
  readonly stopped?: readonly string[] | undefined;
}

/**
 * Asks the standby to copy these payloads and answer with `have`. It must apply index `after` first: a
 * payload freed by an earlier entry may have been stored again, and that entry would delete the new copy. The
 * request is repeated until it is answered.
 */
export interface PeerFetch {
  readonly kind: "fetch";
  readonly hashes: readonly PayloadHash[];
  readonly after: number;
}

/** The two masters are incompatible, and the connection is closed. */
export interface PeerRefuse {
  readonly kind: "refuse";
  /** An error code from errors.ts. */
  readonly code: string;
  readonly message: string;
}

export type ToStandby = PeerWelcome | PeerAppended | PeerFetch | PeerRefuse | PeerGoodbye;

export type PeerMessage = FromStandby | ToStandby;
