// HTTP reads from one master to another: payloads, logs, and the files that a new master starts from.

import type { Readable } from "node:stream";
import type { Agent } from "undici";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { SkeinError } from "../../protocol/errors.ts";

/** With this header a master answers from its own disk only, and asks nobody else. */
export const fromPeerHeader = "skein-from-master";
/** After this long without a byte, the other master is taken to be stopped or cut off. */
const idleMs = 5_000;

export interface PeerAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** Consume it or destroy it. */
  readonly body: Readable;
}

/** A token, and the dialer that knows to whom it may be sent (D5). */
export interface PeerAccess {
  readonly token: string;
  readonly dialer: Dialer;
}

export interface PeerGet extends PeerAccess {
  readonly signal?: AbortSignal | undefined;
  readonly range?: { readonly start: number } | undefined;
  /** The timeout for the headers, for a file that must be prepared first. */
  readonly beginMs?: number | undefined;
}

/** Rejects if there is no response. An error status does not reject. */
export async function getFromPeer(
  address: string,
  path: string,
  { token, dialer, signal, range, beginMs = idleMs }: PeerGet,
): Promise<PeerAnswer> {
  // Imported lazily, because it is a hundred files that a lone master never needs.
  const { Agent, request } = await import("undici");
  const pool = pools.get(dialer) ?? new Agent({ connect: dialer.connector() });
  pools.set(dialer, pool);
  const { statusCode, headers, body } = await request(new URL(path, address), {
    headers: {
      authorization: `Bearer ${token}`,
      [fromPeerHeader]: "1",
      ...(range && { range: `bytes=${range.start}-` }),
    },
    dispatcher: pool,
    headersTimeout: beginMs,
    bodyTimeout: idleMs,
    ...(signal && { signal }),
  });
  return { status: statusCode, headers, body };
}

/** A pool needs no closing: its idle connections time out, and keep no process alive. */
const pools = new WeakMap<Dialer, Agent>();

/** Returns the body of a successful response, and throws on any other status. */
export async function openFromPeer(address: string, path: string, get: PeerGet): Promise<Readable> {
  const { status, body } = await getFromPeer(address, path, get);
  if (status === 200 || status === 206) return body;
  body.on("error", () => {}); // the rest of the body is not needed
  body.destroy();
  const code = status === 404 ? "not_found" : "unreachable";
  throw new SkeinError(code, `The master at ${address} answered ${path} with ${status}.`);
}

/** The routes from which a new master copies its files. */
export const peerFilePaths = {
  snapshot: "/v1/peer/snapshot",
  archive: "/v1/peer/archive",
  history: "/v1/peer/history",
} as const;

/** Returns a master's newest batch as `{position}`, which is null before the first election. */
export const peerPositionPath = "/v1/peer/position";

/** Names the file in a response, so that an interrupted download resumes only the same file. */
export const fileNameHeader = "skein-file";

/** The routes for reading another master's stored logs. `?ask=` holds a query of the log store. */
export const peerLogPaths = {
  bytes: "/v1/peer/logs",
  lines: "/v1/peer/log-lines",
  given: "/v1/peer/given-log-lines",
} as const;
