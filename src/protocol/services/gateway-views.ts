// The heartbeat that a gateway sends to the leader each second, and the routing table that it receives in response (G1,
// G2).

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { limits } from "../limits.ts";
import { callBucketsMs, callOutcomes } from "./calls.ts";

const count = z.int().min(0);

/** Counters run from the start of the gateway's process, so a heartbeat that is lost or repeated does no harm. */
export const serviceLoadSchema = z.object({
  /** The calls at replicas now, without WebSockets. */
  calls: count,
  waiting: count,
  sockets: count,
  /**
   * A counter: the total time that calls have spent at replicas or in the wait queue. Its rate of increase is the average
   * number of calls.
   */
  busyMs: z.number().min(0),
  /** Counters of the calls that have ended. */
  outcomes: z.partialRecord(z.enum(callOutcomes), count),
  /** Counters, one for each of `callBucketsMs` and one for the rest. They are not cumulative. */
  buckets: z.array(count).max(callBucketsMs.length + 1),
  /** A counter: the sum of the times in `buckets`. */
  sumMs: z.number().min(0),
});
export type ServiceLoad = z.infer<typeof serviceLoadSchema>;

export const heartbeatSchema = z.object({
  incarnation: z.string().min(1).max(64),
  /** A sequence number that increases with each heartbeat of an incarnation. The leader ignores an older heartbeat. */
  n: count,
  /** The gateway's uptime by its own clock. It keeps a delayed heartbeat from looking like a burst of calls. */
  uptimeMs: z.number().min(0).optional(),
  /** The table that the gateway uses. Null and 0 before the first. */
  journalId: z.string().max(256).nullable(),
  have: count,
  port: z.int().min(1).max(65_535),
  /** The host, or host:port, that others dial. The default is the host that the heartbeat comes from. */
  advertise: z.string().max(300).optional(),
  /** `loopback`: plain HTTP on its machine only. `pinned`: also TLS by `pin`. `trusted`: also TLS by --cert. */
  listens: z.enum(["loopback", "pinned", "trusted"]),
  pin: z.string().max(64).optional(),
  /** Its kernel and network (lib/network-id.ts). */
  network: z.string().max(512),
  /** `stopping`: programs must not be sent here anymore. `gone`: its last heartbeat, with no call left. */
  state: z.enum(["serving", "stopping", "gone"]),
  /** By `replicaId`: the calls that a replica has now, without WebSockets. Replicas without any are left out. */
  calls: z.record(z.string().max(64), count),
  /** The replicas at which a call that takes a second or more has made progress in the last 3 s. */
  progressing: z.array(z.string().max(64)).optional(),
  /** By name. Services that have never had a call are left out. */
  services: z
    .record(z.string().max(128), serviceLoadSchema)
    .refine((all) => Object.keys(all).length <= 2 * limits.servicesMax, "too many services"),
});
export type Heartbeat = z.infer<typeof heartbeatSchema>;

const tableReplicaSchema = lazyObject(() => ({
  /** See `replicaId`. */
  id: z.string(),
  task: z.int(),
  version: z.int(),
  /**
   * `sick` and then `silent` replicas are used only as a last resort. A replica is `silent` if its worker is unresponsive
   * or lost.
   */
  state: z.enum(["ready", "sick", "silent"]),
  /** An id in `workers`. */
  worker: z.string(),
  /** See `ReplicaEndpoint`. */
  local: z.string(),
}));

const tableServiceSchema = lazyObject(() => ({
  name: z.string(),
  routes: z.array(z.object({ host: z.string(), path: z.string() })),
  /** The versions that have replicas or may get some, newest first. */
  versions: z.array(
    z.object({
      number: z.int(),
      concurrency: z.int(),
      timeoutMs: z.int(),
      startMs: z.int(),
      functions: z.array(z.object({ name: z.string(), repeatable: z.boolean() })),
    }),
  ),
  /** A replica that is leaving is not listed. */
  replicas: z.array(tableReplicaSchema),
  replicasMax: z.int(),
  /** The service has scaled to zero, or its first replica is starting. A call may then wait for up to `startMs`. */
  wakes: z.boolean(),
  /** For `service_down`: the first sentence of `why`. Empty while a replica is ready. */
  why: z.string(),
}));

const tableWorkerSchema = lazyObject(() => ({
  id: z.string(),
  /** A gateway with the same, non-empty value dials `local` itself. */
  network: z.string(),
  /** See `ReplicaEndpoint`. */
  via: z.string(),
  pin: z.string(),
  /** The grant that this gateway presents at `via`. It expires when the worker's process exits. */
  grant: z.string(),
}));

export const tableSchema = lazyObject(() => ({
  journalId: z.string(),
  index: z.int(),
  /** The journal was restored from an older copy, so this table is valid although its index is lower. */
  rewound: z.boolean().optional(),
  /** The value of `Skein-Key`. */
  key: z.string(),
  services: z.array(tableServiceSchema),
  workers: z.array(tableWorkerSchema),
}));
export type Table = z.infer<typeof tableSchema>;
export type TableService = z.infer<typeof tableServiceSchema>;
export type TableReplica = z.infer<typeof tableReplicaSchema>;
export type TableWorker = z.infer<typeof tableWorkerSchema>;

export const gatewaysSchema = lazyObject(() => ({
  /** The value of `Skein-Key`. It is empty on the public port. */
  key: z.string(),
  items: z.array(
    z.object({
      id: z.string(),
      /** Plain HTTP for programs whose network is `network`. */
      localUrl: z.string(),
      network: z.string(),
      /** https://… for other machines, or null if the gateway listens on loopback only. */
      url: z.string().nullable(),
      /** Null if `url` has a certificate that clients trust without a pin. */
      pin: z.string().nullable(),
      /** It has the leader's newest table. */
      upToDate: z.boolean(),
      silentMs: z.number(),
    }),
  ),
}));
export type GatewaysView = z.infer<typeof gatewaysSchema>;
