// The transport of the SDK, of slots and of hosted workers: HTTP and links, all on connections from a dialer.

import { eventStreamType } from "../protocol/routes/content-types.ts";
import type { Transport } from "../client/transport.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import { httpTransportBy, type HttpTransport } from "./http-transport.ts";
import { linkedTransport } from "./linked-transport.ts";

export interface NodeTransport {
  readonly transport: Transport;
  /**
   * Closes all connections, so that pending requests fail. Idle connections never keep the process alive, so calling this
   * is optional.
   */
  readonly close: () => void;
}

/** Requests beyond `connectionsMax` to one master are queued. Streams of events and probes do not count. */
export function nodeTransport(dialer: Dialer, connectionsMax = 256): NodeTransport {
  const http = linklessTransport(dialer, connectionsMax);
  const aside = httpTransportBy(dialer, 1);
  const linked = linkedTransport(http, dialer);
  return {
    transport: Object.assign(linked, { aside }),
    close: () => {
      for (const part of [linked, http, aside]) part.close();
    },
  };
}

/** A stream of events may stay open for days, so it must not use up the connections of other requests. */
export function linklessTransport(dialer: Dialer, connectionsMax: number): HttpTransport {
  const requests = httpTransportBy(dialer, connectionsMax);
  const streams = httpTransportBy(dialer);
  const send: Transport = (request) =>
    (request.headers["accept"] === eventStreamType ? streams : requests)(request);
  return Object.assign(send, { close: () => [requests, streams].forEach((one) => one.close()) });
}
