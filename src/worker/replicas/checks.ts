// The individual health checks of a replica. Each resolves with a fault, or with undefined, and never rejects.

import { connect, type NetConnectOpts } from "node:net";
import { requestOnce } from "../../lib/http/pool.ts";
import { dialLocal } from "../../lib/tls/opening.ts";
import { healthHeader } from "./wire.ts";

export interface Fault {
  /** `late`: no response in time. `closed`: nothing listens. `refused`: a 3xx or 4xx, which waiting will not fix. */
  readonly kind: "late" | "closed" | "refused" | "failed";
  readonly text: string;
}

type Visitor = { readonly host: string; readonly "x-forwarded-proto"?: string };

export type Check = (signal: AbortSignal) => Promise<Fault | undefined>;

/**
 * The replica is healthy if `path` responds with 2xx. Servers may require their own host name or HTTPS, so the check
 * first imitates an external request to each of the `hosts`, and finally a local request. From then on, it uses the
 * first variant that succeeded.
 */
export function pathCheck(local: string, path: string, hosts: readonly string[]): Check {
  let requests: Visitor[] = [
    ...[...hosts, "localhost"].map((host) => ({ host, "x-forwarded-proto": "https" })),
    { host: "localhost" },
  ];
  return async (signal) => {
    const refusals = new Map<string, number>();
    for (const headers of requests) {
      const status = await statusOf(local, path, headers, signal);
      if (typeof status !== "number") return status;
      if (status >= 500) return { kind: "failed", text: `${path} returns ${status}` };
      if (status >= 300) {
        if (!refusals.has(headers.host)) refusals.set(headers.host, status);
        continue;
      }
      requests = [headers];
      return undefined;
    }
    const each = [...refusals].map(([host, status]) => `${status} for the host ${host}`);
    return { kind: "refused", text: `${path} returns ${each.join(", and ")}` };
  };
}

/** Resolves with the status, or with the reason why there is none. */
function statusOf(local: string, path: string, visitor: Visitor, signal: AbortSignal) {
  const headers = { ...visitor, [healthHeader]: "1" };
  const request = { origin: "http://replica.invalid", method: "GET", path, headers, signal };
  return requestOnce({ dial: () => dialLocal(local, signal) }, request).then(
    ({ statusCode, body }) => {
      // Some servers log an error if the client leaves early. The signal ends a body that is endless.
      body
        .stream()
        .on("error", () => {})
        .resume();
      return statusCode;
    },
    ({ code, message }: NodeJS.ErrnoException): Fault => {
      if (signal.aborted) return { kind: "late", text: `${path} does not respond` };
      const text = code ? `${path} fails with ${code}` : `${path} fails: ${message}`;
      return { kind: code === "ECONNREFUSED" ? "closed" : "failed", text };
    },
  );
}

/**
 * The replica is healthy if its port is open. The kernel also accepts connections for a hung process, so the check
 * half-closes the connection and waits for the server to close its side. This is required only of a server that has
 * closed its side in an earlier check.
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
        const text = "it is not accepting connections on its port";
        if (signal.aborted) return resolve({ kind: "late", text });
        closes ||= isOpen;
        resolve(isOpen ? undefined : { kind: "closed", text: "its port is closed" });
      });
    });
}

function targetOf(local: string): NetConnectOpts {
  if (local.startsWith("/")) return { path: local };
  const [host, port] = local.split(":");
  return { host, port: Number(port) };
}
