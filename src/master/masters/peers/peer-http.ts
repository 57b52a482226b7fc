// HTTP reads from one master to another: payloads, logs, and the files that a new master starts from.

import { Readable } from "node:stream";
import { HttpPool } from "../../../lib/http/pool.ts";
import { errorCharsMax, headOf } from "../../../lib/http/exchange.ts";
import type { Dialer } from "../../../lib/tls/dialer.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { ForeignResponse, isFromMaster, isSuccess } from "../../../protocol/responses.ts";
import { idleMs } from "../../../protocol/headers/own-headers.ts";

/** With this header a master answers from its own disk only, and asks nobody else. */
export const fromPeerHeader = "skein-from-master";
/** With this value of the header, a leader also reads from workers. */
export const relayedRead = "relayed";
/** A leader may wait for one silent worker, and then for another one that restarts. */
const relayedSilenceMs = 30_000;
/** After this long without a byte, the other master is taken to be stopped or cut off. */
const directSilenceMs = 5_000;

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
  readonly range?: { readonly start: number; readonly end?: number } | undefined;
  readonly relayed?: boolean | undefined;
  /** The timeout for the headers, for a file that must be prepared first. */
  readonly beginMs?: number | undefined;
}

/** Rejects if no master has responded (I22). A master's error does not reject. */
export async function getFromPeer(
  address: string,
  path: string,
  { token, dialer, signal, range, relayed, beginMs }: PeerGet,
): Promise<PeerAnswer> {
  const pool = pools.get(dialer) ?? new HttpPool(dialer, { idleMs });
  pools.set(dialer, pool);
  const silenceMs = relayed ? relayedSilenceMs : directSilenceMs;
  const { origin, pathname, search } = new URL(path, address);
  const response = await pool.request({
    origin,
    method: "GET",
    path: pathname + search,
    headers: {
      authorization: `Bearer ${token}`,
      [fromPeerHeader]: relayed ? relayedRead : "1",
      ...(range && {
        range: `bytes=${range.start}-${range.end === undefined ? "" : range.end - 1}`,
      }),
    },
    silenceMs,
    silenceMsIn: { head: beginMs ?? silenceMs },
    signal,
  });
  const [head, { statusCode: status, headers, body }] = [headOf(response), response];
  if (isSuccess(head)) return { status, headers, body: body.stream() };
  const text = await body.excerpt(errorCharsMax);
  if (!isFromMaster(head, text)) throw new ForeignResponse(head, text);
  return { status, headers, body: Readable.from(Buffer.from(text)) };
}

/** A pool needs no closing: its idle connections time out, and keep no process alive. */
const pools = new WeakMap<Dialer, HttpPool>();

/** Returns the body of a successful response, and throws on any other status. */
export async function openFromPeer(address: string, path: string, get: PeerGet): Promise<Readable> {
  return (await fetchFromPeer(address, path, get)).body;
}

/** Closes a body without reading the rest of it. */
export function drop(body: Readable): void {
  body.on("error", () => {}).destroy();
}

/** As `openFromPeer`, with the headers. */
export async function fetchFromPeer(
  address: string,
  path: string,
  get: PeerGet,
): Promise<PeerAnswer> {
  const answer = await getFromPeer(address, path, get);
  const { status, body } = answer;
  if (status === 200 || status === 206) return answer;
  drop(body);
  const message = `The master at ${address} returned status ${status} for ${path}.`;
  throw new SkeinError(status === 404 ? "not_found" : "unreachable", message);
}

/** The routes from which a new master copies its files. */
export const peerFilePaths = {
  snapshot: "/v1/peer/snapshot",
  archive: "/v1/peer/archive",
  history: "/v1/peer/history",
} as const;

/** Returns a master's newest batch as `{position}`, which is null before the first election. */
export const peerPositionPath = "/v1/peer/position";

/** Lists the blobs on a master's own disk, as lines of hash and size. */
export const peerBlobsPath = "/v1/peer/blobs";

/** Names the file in a response, so that an interrupted download resumes only the same file. */
export const fileNameHeader = "skein-file";

/** The routes for reading another master's stored logs. `?ask=` holds a query of the log store. */
export const peerLogPaths = {
  bytes: "/v1/peer/logs",
  lines: "/v1/peer/log-lines",
  given: "/v1/peer/given-log-lines",
} as const;
