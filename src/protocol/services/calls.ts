// The HTTP conventions that callers, gateways and replicas share. This file has no imports, so short commands can load
// it.
//
//   caller → gateway    `Skein-To: web` names a service, and any request follows. `Skein-Call: square` names a
//                       function, and the request is a POST of one JSON value. Both need `Skein-Key`. Without
//                       either, the routes decide.
//   gateway → replica   No `Skein-` field passes, except that the gateway sets `Skein-Call`.
//   replica → gateway   A function answers 200 with one JSON value, or a problem (RFC 9457): `bad_input`,
//                       `task_failed`, `call_timeout` or `unknown_service`. A module that takes no more calls
//                       answers 503 with `Skein-Refused`, before any user code has seen the call.
//   gateway → caller    The gateway's own errors are problems with `Skein-Error: CODE`, so that a caller can
//                       tell them from the responses of a service.

export const callHeaders = {
  to: "skein-to",
  call: "skein-call",
  key: "skein-key",
  refused: "skein-refused",
  error: "skein-error",
} as const;

/**
 * A gateway reaches a replica on another machine by `GET forwardPath + replicaId` at its worker's port, with
 * `Upgrade: forwardProtocol` and its grant as the bearer token. After the 101, the connection is the replica's.
 */
export const forwardPath = "/v1/replicas/";
export const forwardProtocol = "skein-replica";

export const gatewayPort = 7480;

/** A gateway answers 200 here while it has a table and is not stopping, and 503 otherwise. */
export const gatewayReadyPath = "/.skein/ready";

/** How a call ended, as gateways count it. `error` is a 5xx of the service, and `gone` a client that left. */
export const callOutcomes = ["ok", "error", "full", "down", "broken", "timeout", "gone"] as const;
export type CallOutcome = (typeof callOutcomes)[number];

/** The upper bounds of the buckets for the time until a response begins. One more bucket takes the rest. */
export const callBucketsMs = [
  0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000,
] as const;

/** Identifies one attempt of one replica, in routing tables and in the heartbeats of gateways. */
export function replicaId(job: number, task: number, attempt: number): string {
  return `${job}.${task}.${attempt}`;
}
