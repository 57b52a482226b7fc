// The HTTP transport of an application's main thread. The SDK's own would import undici, which sets the global
// dispatcher, and `fetch` cannot verify the pin of a token.

import type { Transport } from "../../client/transport.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { linkedTransport, withStreamsApart } from "../../link/linked-transport.ts";
import { Links } from "../../link/links.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { HttpPool } from "../sessions/http-pool.ts";

/** Its idle connections close automatically, and do not keep the process alive. */
export function poolTransport(token: string, connections: number): Transport {
  const dialer = new Dialer({ pin: parseToken(token)?.pin });
  const links = new Links((target, signal) => dialer.connectionTo(target, signal));
  const http = withStreamsApart(sendOn(dialer, connections), sendOn(dialer, Infinity));
  return Object.assign(linkedTransport(http, links), { aside: sendOn(dialer, 1) });
}

function sendOn(dialer: Dialer, connections: number): Transport {
  // Each request has its own `silenceMs`.
  const pool = new HttpPool(dialer, { connections, silenceMs: 0 });
  return async ({ url, stream, ...request }) => {
    const slash = url.indexOf("/", "https://".length);
    const { statusCode, headers, body } = await pool.request({
      ...request,
      origin: url.slice(0, slash),
      path: url.slice(slash),
      body: request.body ?? stream,
    });
    return {
      status: statusCode,
      header: (name) => [headers[name]].flat()[0],
      body,
      text: () => body.text(),
      // A Buffer may share its memory with unrelated data.
      bytes: async () => new Uint8Array(await body.bytes()),
    };
  };
}
