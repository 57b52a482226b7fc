// The transport of the SDK, of slots and of hosted workers: HTTP and links, all on connections from a dialer.

import type { Transport } from "../client/transport.ts";
import { databaseHeader } from "../lib/http/request.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import type { Connect } from "./handshake.ts";
import { httpTransportBy } from "./http-transport.ts";
import { linkedTransport, withStreamsApart } from "./linked-transport.ts";

export interface NodeTransport {
  readonly transport: Transport;
  /** Closes all connections, so that pending requests fail. Idle connections also close without it. */
  readonly close: () => void;
}

/** Requests beyond `connectionsMax` to one master are queued. Streams of events and probes do not count. */
export function nodeTransport(
  dialer: Dialer,
  connectionsMax = 256,
  connectLink: Connect = (target, signal) => dialer.dial(target, signal),
): NodeTransport {
  const requests = httpTransportBy(dialer, connectionsMax);
  const streams = httpTransportBy(dialer);
  const aside = httpTransportBy(dialer, 1);
  const http = withStreamsApart(requests, streams);
  const connect: Connect = (target, signal) => {
    const id = dialer.database?.id;
    if (id !== undefined) connect.head = `${databaseHeader}: ${id}\r\n`;
    return connectLink(target, signal);
  };
  const linked = linkedTransport(http, connect);
  return {
    transport: Object.assign(linked, { aside }),
    close: () => {
      for (const part of [linked, requests, streams, aside]) part.close();
    },
  };
}
