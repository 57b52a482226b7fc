// Adapts a pool of HTTP connections to the client's `Transport` interface. Short commands use it directly, without links.

import type { Transport, TransportResponse } from "../client/transport.ts";
import { HttpPool } from "../lib/http/pool.ts";
import { headOf, type HttpResponse } from "../lib/http/exchange.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { SkeinError } from "../protocol/errors.ts";
import { idleMs } from "../protocol/headers/own-headers.ts";

export type HttpTransport = Transport & { readonly close: () => void };

/** Requests beyond `connectionsMax` to one master are queued. Idle connections do not keep the process alive. */
export function httpTransportBy(dialer: Dialer, connectionsMax?: number): HttpTransport {
  const pool = new HttpPool(dialer, { idleMs, connectionsMax });
  const send: Transport = async (request) => {
    // The caller does not retry a SkeinError from the transport.
    if (pool.isClosed) {
      const message = "The connection to the cluster was closed.";
      throw new SkeinError("unreachable", message, { closed: true });
    }
    const { url, stream, body = stream } = request;
    const slash = url.indexOf("/", "https://".length);
    const [origin, path] = [url.slice(0, slash), url.slice(slash)];
    return transportResponse(await pool.request({ origin, path, ...request, body }));
  };
  return Object.assign(send, { close: () => pool.destroy() });
}

/** For the cluster's own token, and masters on this machine. */
export const httpTransport: Transport = httpTransportBy(new Dialer());

export function transportResponse(response: HttpResponse): TransportResponse {
  const [{ status, header }, { body }] = [headOf(response), response];
  return {
    status,
    header,
    body,
    text: () => body.text(),
    bytes: () => body.bytes().then(ownBytes),
  };
}

/** Returns a plain array with memory of its own. A Buffer may share its memory with unrelated data. */
function ownBytes(bytes: Buffer): Uint8Array {
  return bytes.length === bytes.buffer.byteLength
    ? new Uint8Array(bytes.buffer)
    : new Uint8Array(bytes);
}
