// Puts links under the HTTP transport of a client, which keeps retrying and failing over as it does without them.

import type { Transport, TransportResponse } from "../client/transport.ts";
import { dialFor } from "../lib/http/pool.ts";
import { databaseHeader } from "../lib/http/request.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import { tokenPrefix } from "../protocol/access/token.ts";
import { linkedRouteOf, linkHeader } from "../protocol/routes/link.ts";
import type { Connect } from "./handshake.ts";
import { chunksOf, type LinkResponse } from "./link.ts";
import type { Links } from "./links.ts";
import { linkKey, releaseLinks, sharedLinks } from "./shared-links.ts";

export interface LinkedTransport extends Transport {
  /** Fails its requests on links. A link closes when its last transport does. */
  readonly close: () => void;
  /** Closes its links for all their transports, because another master leads. */
  readonly cut: () => void;
}

/** With `leader`, all links go to that address, whatever a request's URL, and the first needs no offer. */
export function linkedTransport(http: Transport, dialer: Dialer, leader?: string): LinkedTransport {
  const used = new Map<string, Links>();
  let isClosed = false;
  const connect: Connect = ({ origin }, { signal, onSocket }, authorization) => {
    const id = dialer.database?.id;
    if (id !== undefined) connect.head = `${databaseHeader}: ${id}\r\n`;
    // The address may have become a proxy since it offered the link.
    return dialFor(dialer, { origin, headers: { authorization }, signal }, onSocket);
  };
  const linksTo = (origin: string, authorization = ""): Links => {
    const { pin, certificateFile } = dialer.trusted;
    const trust = { pin, certificateFile, databaseId: dialer.database?.id };
    const key = linkKey(origin, authorization, trust);
    const known = used.get(key);
    if (known) return known;
    const links = sharedLinks(key, origin);
    links.users++;
    used.set(key, links);
    return links;
  };
  if (leader !== undefined) linksTo(leader, `Bearer ${tokenPrefix}`).offered();
  const send: Transport = async (request) => {
    const { url, headers, body, signal, order, alarm, fresh, silenceMs } = request;
    const slash = url.indexOf("/", "https://".length);
    const path = url.slice(slash);
    if (typeof body !== "string" || isClosed || !linkedRouteOf(path)) return http(request);
    const links = linksTo(leader ?? url.slice(0, slash), headers["authorization"]);
    const onLink = { path, headers, body, signal, order, alarm, fresh, silenceMs, connect };
    const sent = links.send(onLink);
    const linked = sent && (await sent);
    if (linked) return responseOf(linked);
    const response = await http(request);
    if (response.status < 300 && response.header(linkHeader) && !isClosed) links.offered(onLink);
    return response;
  };
  const close = () => {
    isClosed = true;
    for (const [key, links] of used) {
      links.abandon(connect);
      releaseLinks(key, links);
    }
    used.clear();
  };
  const cut = () => {
    for (const links of used.values()) links.close();
  };
  return Object.assign(send, { close, cut });
}

function responseOf(response: LinkResponse): TransportResponse {
  const { status, headers, text } = response;
  const header = (name: string) => headers[name];
  const bytes = async () => new TextEncoder().encode(text);
  return { status, header, text: async () => text, bytes, body: chunksOf(response) };
}
