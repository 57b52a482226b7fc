// The tunnel of `skein ui`: a port on 127.0.0.1 whose HTTP requests are forwarded to the leader over TLS (D10).
//
// - The browser's session stays in this process, and the page gets a random key in its place. So the session ends
//   with the process, even if that is killed, and whoever binds the port next receives nothing of value.
// - The tunnel has no token, so it opens nothing to other users of this machine.
// - When the leader changes, all open requests are aborted. The page retries them automatically.
// - A request waits for a master that answers, so a reload during a failover shows no error page.

import { randomBytes } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { linkAbortController } from "../../lib/abort.ts";
import type { HttpResponse } from "../../lib/http/exchange.ts";
import { HttpPool } from "../../lib/http/pool.ts";
import { endToEnd, type HttpHeaders } from "../../lib/http/request.ts";
import { listenAsTunnel, redialMs, waitMs } from "../../lib/port/tunnel.ts";
import type { Tunnel, TunnelOptions } from "../../lib/port/tunnel.ts";
import { hashOfSecret } from "../../lib/tls/certificate.ts";
import {
  loginPath,
  pageKeyHeader,
  tunnelKeyPrefix,
} from "../../protocol/access/browser-session.ts";
import { idleMs } from "../../protocol/headers/own-headers.ts";

export async function openBrowserTunnel(options: TunnelOptions): Promise<Tunnel> {
  const { dialer, leader } = options;
  const pool = new HttpPool(dialer, { idleMs });
  const sessions = new HeldSessions();
  const forward = async (request: IncomingMessage, response: ServerResponse) => {
    const headers = { ...endToEnd(request.headers), ...sessions.headersFor(request) };
    const answer = await sendToLeader(pool, leader, response, headers);
    const { "set-cookie": cookie, ...passed } = endToEnd(answer.headers);
    if (request.url === loginPath && answer.statusCode === 200) {
      const body = sessions.hold(String(cookie), await answer.body.text());
      response.writeHead(200, { ...passed, "content-length": Buffer.byteLength(body) }).end(body);
      return;
    }
    response.writeHead(answer.statusCode, passed).flushHeaders();
    await pipeline(answer.body.stream(), response);
  };
  const server = createServer((request, response) => {
    // The page treats a closed connection as an outage, and retries.
    forward(request, response).catch(() => response.destroy());
  });
  const tunnel = await listenAsTunnel(server, options);
  return {
    origin: tunnel.origin,
    [Symbol.dispose]() {
      tunnel[Symbol.dispose]();
      pool.destroy();
    },
  };
}

class HeldSessions {
  /** By the hash of the page's key, so that the timing of a lookup reveals nothing about a key. */
  readonly #headers = new Map<string, HttpHeaders>();

  /** Takes a master's response to a login, and returns the body for the page. */
  hold(setCookie: string, body: string): string {
    const login: { key: string } = JSON.parse(body);
    const key = tunnelKeyPrefix + randomBytes(24).toString("base64url");
    const [cookie] = setCookie.split(";", 1);
    this.#headers.set(hashOfSecret(Buffer.from(key)), { cookie, [pageKeyHeader]: login.key });
    return JSON.stringify({ ...login, key });
  }

  headersFor({ url = "", headers }: IncomingMessage): HttpHeaders | undefined {
    // A roaming key would outlive the tunnel.
    if (url.startsWith(loginPath)) return undefined;
    return this.#headers.get(hashOfSecret(Buffer.from(String(headers[pageKeyHeader]))));
  }
}

/** Tries again only while nothing was sent. The tunnel's owner notices a master that cannot be dialed, and finds another. */
async function sendToLeader(
  pool: HttpPool,
  leader: TunnelOptions["leader"],
  response: ServerResponse,
  headers: HttpHeaders,
): Promise<HttpResponse> {
  const { method = "GET", url: path = "", headers: given } = response.req;
  const hasBody = Number(given["content-length"]) > 0 || given["transfer-encoding"] !== undefined;
  const request = { method, path, headers, body: hasBody ? response.req : undefined };
  for (const endAt = performance.now() + waitMs; ; await sleep(redialMs)) {
    const onward = linkAbortController(leader.left);
    const abort = () => onward.abort();
    response.once("close", abort);
    let wasSent = false;
    const sending = { signal: onward.signal, onSend: () => void (wasSent = true) };
    try {
      return await pool.request({ ...request, ...sending, origin: leader.address });
    } catch (error) {
      response.off("close", abort);
      abort();
      if (wasSent || response.destroyed || performance.now() > endAt) throw error;
    }
  }
}
