// The messages between masters, sent over the WebSocket /v1/peer. A standby dials the leader named in the
// last `elected` entry that it applied. Frames are the same as in worker sessions (see messages.ts).
//
// Only the journal decides anything. A message is a notification, evidence, or a go-ahead (for a trim or a
// payload copy), and it may arrive late, twice, or never. See docs/internals/protocol-of-masters.md.

import { z } from "zod";
import { limits } from "./limits.ts";
import { pastLimits } from "./limits/past.ts";
import type { ArchiveGaps } from "./masters/archive-gaps.ts";
import {
  hash,
  incarnation,
  message,
  name,
  shortText,
  text,
  textMax,
  textUpTo,
  versions,
  whole,
  type Valid,
} from "./message-schema.ts";
import type { Ages, NamedAlert } from "./model/alerts.ts";
import type { FeatureLevels } from "./model/cluster.ts";

export const peerProtocol = { min: 1, max: 1 } as const;

/** Larger than any cluster needs, but small enough that one message cannot stall the receiver. */
const itemsMax = 100_000;
const addressesMax = 16;
const abort = true;
const hashes = z.array(hash).max(itemsMax);
const levels: z.ZodType<FeatureLevels> = versions;

/** Identifies the sender. */
const identity = z.object({
  id: name,
  incarnation,
  version: shortText,
  /** The release of the time zone data in the sender's Node, such as "2025c". */
  tzdata: shortText.optional(),
  /** The feature levels that the sender can read and write. */
  levels,
  journalId: shortText,
  /** The sender's wall clock at the time of sending. */
  wall: z.number(),
});
export type PeerIdentity = Valid<typeof identity>;

/** The sender is exiting or following another leader. This is handled like a dropped connection. */
const goodbye = message("goodbye", { reason: text });

// ── standby to leader ────────────────────────────────────────────────────────────────────

/** The first message on a connection. */
const hello = message("hello", {
  ...identity.shape,
  protocol: versions,
  addresses: z.array(z.url({ abort }).max(textMax, { abort })).max(addressesMax),
});
export type PeerHello = Valid<typeof hello>;

/** The number of workers that can reach a master (L8). */
const reach = z.object({
  workers: whole,
  /** How many of them the journal shows as silent or lost, or does not know. */
  unserved: whole,
});
export type WorkerReach = Valid<typeof reach>;

const alertText = textUpTo(pastLimits.alertTextMax);

/** An alert about the sending master. It has ages instead of timestamps, because the masters' clocks may differ. */
export type PeerAlert = Pick<NamedAlert, "name" | "level" | "text" | "hint" | "facts"> & Ages;
const alert: z.ZodType<PeerAlert> = z.object({
  name: shortText,
  level: z.enum(["warn", "bad"]),
  text: alertText,
  hint: alertText.nullable(),
  facts: z
    .record(text, z.union([text, z.number(), z.boolean()]))
    .refine((all) => JSON.stringify(all).length <= pastLimits.alertTextMax, {
      abort,
      error: "too long",
    })
    .exactOptional(),
  firstMs: whole,
  lastMs: whole,
});

const gaps: z.ZodType<ArchiveGaps> = z.object({
  missing: z.array(z.object({ first: whole, last: whole })).max(itemsMax),
  repair: z.enum(["running", "pending", "impossible"]),
  error: text.optional(),
});

/** The standby's progress. It is sent after hello, on every change, and at least twice a second. */
const standing = message("standing", {
  applied: whole,
  /** The index up to which the standby's archive is on disk. */
  watermark: whole,
  /** The index of the newest snapshot that was verified by loading it, or 0. */
  snapshot: whole,
  /** The index of a batch whose digest differs from the standby's even after recomputing it, or 0. */
  doubts: whole,
  /** The standby's wall clock at the time of sending. */
  wall: whole,
  /** The standby's own alerts. Each is sent until it has been journaled and has ended. */
  troubles: z.array(alert).max(limits.alertsMax),
  /** Absent if the archive is complete. */
  gaps: gaps.optional(),
  /** The memory limits of the standby's process and of its heap. */
  memoryBytes: whole,
  heapBytes: whole,
  /** Absent if the standby could not take over. */
  reach: reach.optional(),
  /** The first batch of a commit loss that the journal has not recorded (X30). */
  lost: whole.optional(),
});
export type PeerStanding = Valid<typeof standing>;

/** Answers `fetch`, fully or in part: these payloads are fsynced on the standby as of index `applied`. */
const have = message("have", { hashes, applied: whole });

export const fromStandby = [hello, standing, have, goodbye];
export type FromStandby = Valid<(typeof fromStandby)[number]>;

// ── leader to standby ────────────────────────────────────────────────────────────────────

/** Answers hello, and is sent again whenever `leads` changes. */
const welcome = message("welcome", {
  ...identity.shape,
  /** The negotiated protocol version. */
  protocol: whole,
  /** Whether the sender leads in `term`. */
  leads: z.boolean(),
  /** The term of the last `elected` entry that the sender applied. */
  term: whole,
});
export type PeerWelcome = Valid<typeof welcome>;

/** The journal has grown to this index. It is also sent twice a second as a heartbeat. */
const appended = message("appended", {
  index: whole,
  /**
   * True if the batch is a renewal that has just been stored. The leader then sends false as it begins to append anything
   * but another renewal. Heartbeats leave it out.
   */
  isIdle: z.boolean().optional(),
  /** The keys of the open alerts that the leader no longer finds, if there are any. */
  stopped: z.array(text).max(itemsMax).optional(),
});
export type PeerAppended = Valid<typeof appended>;

/**
 * Asks the standby to copy these payloads and answer with `have`. It must apply index `after` first: a
 * payload freed by an earlier entry may have been stored again, and that entry would delete the new copy. The
 * request is repeated until it is answered.
 */
const fetch = message("fetch", { hashes, after: whole });
export type PeerFetch = Valid<typeof fetch>;

/** The two masters are incompatible, and the connection is closed. */
const refuse = message("refuse", {
  /** An error code from errors.ts. */
  code: shortText,
  message: text,
});
export type PeerRefuse = Valid<typeof refuse>;

export const toStandby = [welcome, appended, fetch, refuse, goodbye];
export type ToStandby = Valid<(typeof toStandby)[number]>;

export type PeerMessage = FromStandby | ToStandby;
