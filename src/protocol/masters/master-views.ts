// The masters of a cluster, as the API lists them.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

export const archiveGapsSchema = lazyObject(() => ({
  /** The ranges of batches that the archive is missing. */
  missing: z.array(z.object({ first: z.int(), last: z.int() })).readonly(),
  /** A standby takes over as usual only if the repair is `impossible`, because no master has the batches. */
  repair: z.enum(["running", "pending", "impossible"]),
  /** Why the last attempt at a repair failed. */
  error: z.string().optional(),
}));

export const masterSchema = lazyObject(() => ({
  id: z.string(),
  /** Only the leader knows the state of the standbys. A standby reports the others as "unknown". */
  state: z.enum(["leading", "standing by", "away", "unknown"]),
  /** Present for a standby that has no connection to the leader, and follows it through PostgreSQL alone. */
  unreachable: z.boolean().optional(),
  incarnation: z.string(),
  address: z.string(),
  version: z.string().nullable(),
  /** The release of its time zone data, such as "2025c". Schedules use the leader's. */
  tzdata: z.string().optional(),
  /** The term that the master leads in or has last applied. */
  term: z.int().nullable(),
  /** The last batch that the master applied. `lag` is the number of batches it is behind the leader. */
  applied: z.int().nullable(),
  lag: z.int().nullable(),
  /** The index up to which the master's archive is on disk. */
  watermark: z.int().nullable(),
  /** Present if the master reports that its archive is incomplete. */
  gaps: archiveGapsSchema.optional(),
  /** The index of the master's newest verified snapshot, or 0. */
  snapshot: z.int().nullable(),
  /** The master's wall clock minus that of the responding master. */
  clockMs: z.number().nullable(),
  /** The time of the master's election. */
  since: z.string().nullable(),
}));
export type MasterView = z.infer<typeof masterSchema>;

export const mastersSchema = lazyObject(() => ({
  items: z.array(masterSchema),
  term: z.int(),
  /** A description of the failures that the cluster can survive. */
  survives: z.string(),
  /** The parts of the storage's identity that the leader can read. A restore is noticed if it changes one of them. */
  storageParts: z.array(z.string()).optional(),
  /** Present if the set of masters can change. A client then drops the addresses that are no longer listed. */
  disposable: z.boolean().optional(),
}));
export type MastersView = z.infer<typeof mastersSchema>;
