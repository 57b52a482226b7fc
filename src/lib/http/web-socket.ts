// Opens a WebSocket on a dialer's connection (RFC 6455, section 4).
//
// `ws` would send the handshake through node:http, which must not see a token (D5). It has no public way to take over
// an upgraded socket, so this file uses the private one of its own server. That is why its version is pinned.

import { hash, randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { WebSocket } from "ws";
import type { Dialer } from "../tls/dialer.ts";
import { requestOnce } from "./pool.ts";
import { errorCharsMax, headOf } from "./exchange.ts";

interface WebSocketRequest {
  readonly origin: string;
  readonly path: string;
  readonly token: string | undefined;
  readonly messageBytesMax: number;
  /** It aborts only the handshake. */
  readonly signal: AbortSignal;
}

export type Upgrade =
  | { readonly kind: "open"; readonly socket: WebSocket; readonly tcp: Socket }
  | { readonly kind: "rejected"; readonly head: ReturnType<typeof headOf>; readonly text: string };

interface Unconnected extends WebSocket {
  _isServer: boolean;
  setSocket(socket: Socket, head: Buffer, options: object): void;
}

const acceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/** `ws` applies these defaults only in its own handshake. */
const defaults = {
  allowSynchronousEvents: true,
  autoPong: true,
  closeTimeout: 30_000,
  maxBufferedChunks: 256 * 1024,
  maxFragments: 16 * 1024,
  maxPendingAutoPongs: 60,
};

/** Add the listeners as soon as it resolves, because events begin in the next tick. */
export async function openWebSocket(dialer: Dialer, request: WebSocketRequest): Promise<Upgrade> {
  const { origin, path, token, messageBytesMax, signal } = request;
  const key = randomBytes(16).toString("base64");
  const headers = {
    authorization: token === undefined ? undefined : `Bearer ${token}`,
    connection: "upgrade",
    upgrade: "websocket",
    "sec-websocket-key": key,
    "sec-websocket-version": "13",
  };
  const response = await requestOnce(dialer, { origin, method: "GET", path, headers, signal });
  const { socket: tcp, body } = response;
  if (!tcp)
    return { kind: "rejected", head: headOf(response), text: await body.excerpt(errorCharsMax) };
  if (response.headers["sec-websocket-accept"] !== hash("sha1", key + acceptSuffix, "base64")) {
    tcp.destroy();
    throw new Error("the response is not that of a WebSocket server");
  }
  const socket: Unconnected = Reflect.construct(WebSocket, [null, undefined, defaults]);
  socket._isServer = false;
  socket.setSocket(tcp, Buffer.alloc(0), { ...defaults, maxPayload: messageBytesMax });
  return { kind: "open", socket, tcp: tcp.resume() };
}
