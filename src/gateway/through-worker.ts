// Reaches a replica through the port of its worker, which passes the bytes on.
//
// Nothing of a call is sent before the worker has said 101. So after any failure here, the call has not reached a
// replica, and may go to another one (G5).

import { request, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { Dialer } from "../lib/tls/dialer.ts";
import { forwardPath, forwardProtocol } from "../protocol/services/calls.ts";
import type { TableWorker } from "../protocol/services/gateway-views.ts";

/** A dialer remembers the certificate of its pin, which saves a handshake. It goes with its table. */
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
  const socket = await dialer.dial(new URL(worker.via), signal);
  const abort = () => socket.destroy();
  signal.addEventListener("abort", abort);
  try {
    signal.throwIfAborted();
    await upgrade(socket, worker, replica);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

function upgrade(socket: Socket, { id, grant }: TableWorker, replica: string): Promise<void> {
  const authorization = `Bearer ${grant}`;
  const headers = { authorization, connection: "upgrade", upgrade: forwardProtocol };
  return new Promise((resolve, reject) => {
    request({ path: forwardPath + replica, headers, createConnection: () => socket })
      .on("upgrade", (_response, _socket, early: Buffer) => {
        socket.unshift(early);
        resolve();
      })
      .on("response", ({ statusCode = 0 }: IncomingMessage) => {
        reject(
          new Error(
            `worker ${id} ${refusals[statusCode] ?? `responded with status ${statusCode}`}`,
          ),
        );
      })
      .on("error", reject)
      .end();
  });
}

const refusals: Readonly<Record<number, string>> = {
  401: "rejected the grant, possibly because it restarted",
  404: "no longer runs this replica",
  503: "cannot connect to the replica, or has too many connections",
};
