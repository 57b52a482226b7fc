// What the status says about a cluster's history, its database and its store.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

export const databaseSchema = lazyObject(() => ({
  /** It has no user or password. */
  address: z.string(),
  /** The bytes that count against `bytesMax`, which is `--database-max`. */
  bytes: z.number(),
  bytesMax: z.number(),
  /** The bytes that cannot be evicted, including what unfinished work will take in checkpoints. Submits are admitted by this. */
  committedBytes: z.number(),
  journalBytes: z.number(),
  /** Values, checkpoints and history, including `leavingBytes`. */
  objectBytes: z.number(),
  /** Unreferenced bytes, which are deleted after the grace period. */
  leavingBytes: z.number(),
  logBytes: z.number(),
  /** The room for logs, which shrinks when the database fills up. */
  logBytesMax: z.number(),
  /** When submits will be refused at the present rate. Absent unless the tables grow steadily. */
  fullInMs: z.number().optional(),
  /** What protects this master's connection. */
  security: z.enum(["verified", "local", "unverified", "plain"]),
  hasSynchronousStandby: z.boolean(),
  /** Whoever reads the schema has the cluster's token or key. */
  hasSecrets: z.boolean(),
  /** The server's settings that log statements, as "name=value". */
  logSettings: z.array(z.string()).optional(),
  /** The publications that include any of Skein's tables. */
  publications: z.array(z.string()).optional(),
}));

export const storeSchema = lazyObject(() => ({
  /** `failure` says why the latest call failed, and what to do. */
  bucket: z
    .object({
      address: z.string(),
      bytes: z.number(),
      failure: z.object({ why: z.string(), todo: z.string() }).optional(),
      /** How long freed data stays in the bucket. */
      graceMs: z.number(),
      /** Present for a versioned bucket. Old versions are `kept` unless a lifecycle rule is known to expire them. */
      versioning: z.enum(["kept", "expiring"]).optional(),
    })
    .optional(),
  /** The newest checkpoint of the cluster, or null before the first. Only a cluster on PostgreSQL has any. */
  checkpoint: z.object({ index: z.int(), at: z.string(), bytes: z.number() }).nullish(),
  /** What would be lost with all machines. `state` stands for jobs and results. Null while it is being counted. */
  onlyOnMachines: z.object({ state: z.boolean(), payloads: z.int(), blobs: z.int() }).nullable(),
}));
