// The single checks of a replica. Each resolves with what is wrong, or with undefined, and never rejects.

import { get } from "node:http";
import { connect, type NetConnectOpts } from "node:net";
import { healthHeader } from "./shared/wire.ts";

export type Check = (signal: AbortSignal) => Promise<string | undefined>;

/** The replica is healthy if `path` answers 2xx. */
export function pathCheck(local: string, path: string): Check {
  const headers = { host: "localhost", connection: "close", [healthHeader]: "1" };
  const createConnection = () => connect(targetOf(local));
  return (signal) =>
    new Promise((resolve) => {
      const request = get({ path, headers, createConnection, signal }, (response) => {
        const { statusCode = 0 } = response;
        resolve(
          statusCode >= 200 && statusCode < 300 ? undefined : `${path} answers ${statusCode}`,
        );
        // Some servers log an error if the client leaves early. The signal ends a body that is endless.
        response.on("error", () => {}).resume();
      });
      request.on("error", (error: NodeJS.ErrnoException) => {
        resolve(signal.aborted ? `${path} does not answer` : `${path} fails with ${error.code}`);
      });
    });
}

/**
 * The replica is healthy if its port is open. The kernel also accepts connections for a process that hangs,
 * so the check closes its half and waits for the server to close the other. It demands that only of a server
 * that has done so before.
 */
export function portCheck(local: string): Check {
  let closes = false;
  return (signal) =>
    new Promise((resolve) => {
      let isOpen = false;
      const socket = connect({ ...targetOf(local), signal }, () => {
        isOpen = true;
        if (!closes) resolve(undefined);
        socket.end();
      });
      // `close` follows, and the outcome is the same for every error.
      socket.on("error", () => {}).resume();
      socket.on("close", () => {
        if (!isOpen) return resolve("its port is closed");
        closes ||= !signal.aborted;
        resolve(signal.aborted ? "it does not take connections from its port" : undefined);
      });
    });
}

function targetOf(local: string): NetConnectOpts {
  if (local.startsWith("/")) return { path: local };
  const [host, port] = local.split(":");
  return { host, port: Number(port) };
}
