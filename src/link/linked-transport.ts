// Adds links to a client's HTTP transport. The client retries and fails over in the same way as without links.

import type { Transport, TransportResponse } from "../client/transport.ts";
import { dialFor } from "../lib/http/pool.ts";
import { databaseHeader } from "../lib/http/request.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import { tokenPrefix } from "../protocol/access/token.ts";
import { linkedRouteOf, linkHeader } from "../protocol/routes/link.ts";
import type { Connect } from "./handshake.ts";
import { chunksOf, type LinkPool, type LinkResponse } from "./link-pool.ts";
import { poolKey, releasePool, sharedPool } from "./shared-pools.ts";

export interface LinkedTransport extends Transport {
  /** Fails this transport's requests on links. A link closes when the last transport that uses it closes. */
  readonly close: () => void;
  /** Closes this transport's links, even if other transports share them, because another master has become the leader. */
  readonly cut: () => void;
}

/** With `leader`, all links go to that address, whatever a request's URL, and the first needs no offer. */
export function linkedTransport(http: Transport, dialer: Dialer, leader?: string): LinkedTransport {
  const used = new Map<string, LinkPool>();
  let isClosed = false;
  const connect: Connect = ({ origin }, { signal, onSocket }, authorization) => {
    const id = dialer.database?.id;
    if (id !== undefined) connect.head = `${databaseHeader}: ${id}\r\n`;
    // The address may have become a proxy since it offered the link.
    return dialFor(dialer, { origin, headers: { authorization }, signal }, onSocket);
  };
  const poolTo = (origin: string, authorization = ""): LinkPool => {
    const { pin, certificateFile } = dialer.trusted;
    const trust = { pin, certificateFile, databaseId: dialer.database?.id };
    const key = poolKey(origin, authorization, trust);
    const known = used.get(key);
    if (known) return known;
    const pool = sharedPool(key, origin);
    pool.users++;
    used.set(key, pool);
    return pool;
  };
  if (leader !== undefined) poolTo(leader, `Bearer ${tokenPrefix}`).offered();
  const send: Transport = async (request) => {
    const { method, url, headers, body = "", signal, order, alarm, fresh, silenceMs } = request;
    const slash = url.indexOf("/", "https://".length);
    const path = url.slice(slash);
    if (typeof body !== "string" || isClosed || !linkedRouteOf(path, method)) return http(request);
    const pool = poolTo(leader ?? url.slice(0, slash), headers["authorization"]);
    const onLink = { method, path, headers, body, signal, order, alarm, fresh, silenceMs, connect };
    const sent = pool.send(onLink);
    const linked = sent && (await sent);
    if (linked) return responseOf(linked);
    const response = await http(request);
    if (response.status < 300 && response.header(linkHeader) && !isClosed) pool.offered(onLink);
    return response;
  };
  const close = () => {
    isClosed = true;
    for (const [key, pool] of used) {
      pool.abandon(connect);
      releasePool(key, pool);
    }
    used.clear();
  };
  const cut = () => {
    for (const pool of used.values()) pool.close();
  };
  return Object.assign(send, { close, cut });
}

function responseOf(response: LinkResponse): TransportResponse {
  const { status, headers, text } = response;
  const header = (name: string) => headers[name];
  const bytes = async () => new TextEncoder().encode(text);
  return { status, header, text: async () => text, bytes, body: chunksOf(response) };
}
