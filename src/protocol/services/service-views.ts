// The API's response schemas for services.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { replicaStates } from "../model/services.ts";

/** `short` has fewer ready replicas than wanted. `failed` has no version that ever started. */
export const serviceStates = [
  "ready",
  "starting",
  "deploying",
  "short",
  "asleep",
  "failed",
  "removing",
] as const;
export type ServiceState = (typeof serviceStates)[number];

const callsSchema = lazyObject(() => ({
  perSecond: z.number(),
  failedPerSecond: z.number(),
  /** The time until a response begins. Null without calls. */
  p50Ms: z.number().nullable(),
  p99Ms: z.number().nullable(),
}));

export const serviceSchema = lazyObject(() => ({
  name: z.string(),
  state: z.enum(serviceStates),
  /** The name of the token that created it. */
  by: z.string(),
  /** The last successfully deployed version, and the one that is being deployed. */
  current: z.int().nullable(),
  next: z.int().nullable(),
  replicas: z.object({ min: z.int(), max: z.int(), wanted: z.int(), ready: z.int() }),
  /** As entered by the user: "/", "api.localhost/v1". */
  routes: z.array(z.string()),
  functions: z.array(z.string()),
  /** Rates cover the last 10 s. Only the leader knows them, so they are null on a standby. */
  calls: callsSchema.extend({ running: z.int(), waiting: z.int(), sockets: z.int() }).nullable(),
  /** Where its replicas listen beyond loopback. It is absent if none does, and on a standby. */
  exposed: z.array(z.object({ worker: z.string(), address: z.string() })).optional(),
}));
export type ServiceView = z.infer<typeof serviceSchema>;

const versionSchema = lazyObject(() => ({
  number: z.int(),
  /** The id of its job. */
  job: z.string(),
  /** An `old` version is kept for a rollback. */
  state: z.enum(["current", "next", "old", "failed"]),
  /** Why its last deploy did not make it the current version. */
  failure: z.string().nullable(),
  wasCurrent: z.boolean(),
  by: z.string(),
  /** An ISO 8601 time. */
  created: z.string(),
  /** The shell-quoted command line, or null for a module. */
  command: z.string().nullable(),
  /** The hash of a module's bundle. */
  bundle: z.string().nullable(),
  /** Names only, because every value is a secret. */
  env: z.array(z.string()),
  needs: z.object({
    amounts: z.record(z.string(), z.number()),
    required: z.record(z.string(), z.string()),
    preferred: z.record(z.string(), z.string()),
  }),
  concurrency: z.int(),
  timeoutMs: z.int(),
  startMs: z.int(),
  drainMs: z.int(),
  health: z.string(),
  stopFirst: z.boolean(),
  /** The names of the layers of its environment, if it has one. */
  layers: z.array(z.string()).optional(),
}));
export type ServiceVersionView = z.infer<typeof versionSchema>;

const replicaSchema = lazyObject(() => ({
  version: z.int(),
  job: z.string(),
  task: z.int(),
  attempt: z.int(),
  state: z.enum(replicaStates),
  worker: z.string().nullable(),
  zone: z.string().nullable(),
  /** When it entered this state, in ISO 8601. */
  since: z.string(),
  /** The number of consecutive unexpected exits, and the last reason. */
  ends: z.int(),
  lastEnd: z.string().nullable(),
  calls: z.int().nullable(),
}));
export type ReplicaView = z.infer<typeof replicaSchema>;

export const serviceDetailSchema = lazyObject(() => ({
  ...serviceSchema.shape,
  /** Newest first. */
  versions: z.array(versionSchema),
  replicaList: z.array(replicaSchema),
  /** The default target version of a rollback. */
  rollbackTo: z.int().nullable(),
  /** The first sentence of `why`. */
  verdict: z.string(),
  /** The last 15 minutes in 5 s intervals, oldest first, as far as this leader has seen them. */
  series: z.array(callsSchema.extend({ wall: z.number(), replicas: z.int() })),
}));
export type ServiceDetailView = z.infer<typeof serviceDetailSchema>;

export const serviceChangedSchema = lazyObject(() => ({
  ...serviceDetailSchema.shape,
  /** The version that the request created or selected, or else the newest running version. */
  version: z.int(),
  /** False if nothing differed. A repeated request gets the same value as the first. */
  changed: z.boolean(),
  /** All replicas of `version` that fit are ready, or the version has started successfully and has since scaled to zero. */
  done: z.boolean(),
}));
export type ServiceChangedView = z.infer<typeof serviceChangedSchema>;

export const serviceWhySchema = lazyObject(() => ({
  service: z.string(),
  state: z.enum(serviceStates),
  /** One sentence. */
  verdict: z.string(),
  /** Further sentences. */
  reasons: z.array(z.string()),
  /** What would help. Empty if waiting is enough. */
  change: z.array(z.object({ text: z.string(), command: z.string() })),
}));
export type ServiceWhyView = z.infer<typeof serviceWhySchema>;
