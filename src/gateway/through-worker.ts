// Reaches a replica through the port of its worker, which passes the bytes on.
//
// No part of a call is sent before the worker has responded with 101. So after any failure here, the call has not
// reached a replica, and may be sent to another replica (G5).

import type { Socket } from "node:net";
import { requestOnce } from "../lib/http/pool.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { forwardPath, forwardProtocol } from "../protocol/services/calls.ts";
import type { TableWorker } from "../protocol/services/gateway-views.ts";

/**
 * A dialer caches the certificate of its pin, which saves a handshake. It is garbage-collected with its routing table.
 */
const dialers = new WeakMap<TableWorker, Dialer>();

export async function dialThroughWorker(
  worker: TableWorker,
  replica: string,
  signal: AbortSignal,
): Promise<Socket> {
  if (worker.via === "") {
    throw new Error(
      `the leader cannot reach the port of worker ${worker.id}, so it has no known address`,
    );
  }
  const dialer = dialers.get(worker) ?? new Dialer({ pin: worker.pin || undefined });
  dialers.set(worker, dialer);
  const authorization = `Bearer ${worker.grant}`;
  const { statusCode, socket, body } = await requestOnce(dialer, {
    origin: worker.via,
    method: "GET",
    path: forwardPath + replica,
    headers: { authorization, connection: "upgrade", upgrade: forwardProtocol },
    signal,
  });
  if (socket) return socket;
  body.cancel();
  const reason = refusals[statusCode] ?? `responded with status ${statusCode}`;
  throw new Error(`worker ${worker.id} ${reason}`);
}

const refusals: Readonly<Record<number, string>> = {
  401: "rejected the grant, possibly because it restarted",
  404: "no longer runs this replica",
  503: "cannot connect to the replica, or has too many connections",
};
