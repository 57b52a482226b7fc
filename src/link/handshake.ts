// Opens the WebSocket of a link (RFC 6455, section 4). No redirect is followed.
//
// It writes to the socket itself, because `ws` would use node:http, which must not see a token (D5),
// and lib/http is too large for a producer.
//
// Node's modules are not imported, because a bundler may choose Node's entry point for a runtime that lacks them.

import type { Socket } from "node:net";
import { userAgent } from "../protocol/headers/own-headers.ts";
import { linkHeader, linkPath } from "../protocol/routes/link.ts";

export interface Dial {
  readonly signal: AbortSignal;
  /** Called with each socket as soon as it exists. A `Connect` that waits for its socket must do that itself. */
  readonly onSocket: (socket: Socket) => void;
}

/** Opens a connection to an address. It is responsible for TLS, and for the safety of the token that will be sent (D5). */
export interface Connect {
  (target: URL, dial: Dial, authorization: string): Socket | Promise<Socket>;
  /** Further header lines for the upgrade, each with its line break. */
  head?: string;
}

export interface Upgraded {
  readonly socket: Socket;
  /** The space-separated values of `linkHeader`, unless a router has removed that header. */
  readonly words: readonly string[];
}

const acceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const headCharsMax = 65_536;

/**
 * Returns a socket that does not keep the process alive, or the status with which the upgrade was rejected.
 * By default, https uses the authorities that Node trusts, as `fetch` does.
 */
export async function handshake(
  origin: string,
  authorization: string,
  dial: Dial,
  connect: Connect = connectDirectly,
): Promise<Upgraded | number> {
  const { hash, randomBytes } = process.getBuiltinModule("node:crypto");
  const target = new URL(origin);
  const key = randomBytes(16).toString("base64");
  // `fetch` trims a header's value. A line break that remained would begin another header.
  const bearer = authorization.trim();
  if (/[\r\n]/.test(bearer)) return 400;
  const socket = await connect(target, dial, bearer);
  dial.onSocket(socket);
  // The socket closes after an error, and its user listens for that.
  socket.unref().on("error", () => {});
  process.getBuiltinModule("node:stream").addAbortSignal(dial.signal, socket);
  socket.write(
    `GET ${linkPath} HTTP/1.1\r\nhost: ${target.host}\r\nauthorization: ${bearer}\r\n` +
      `user-agent: ${userAgent}\r\naccept-encoding: identity\r\n` +
      "connection: upgrade\r\nupgrade: websocket\r\n" +
      `sec-websocket-version: 13\r\nsec-websocket-key: ${key}\r\n${connect.head ?? ""}\r\n`,
  );
  const head = await readHead(socket);
  const status = Number(head.split(" ")[1]);
  const accept = /^sec-websocket-accept:\s*(\S+)/im.exec(head)?.[1];
  const words = new RegExp(`^${linkHeader}:(.*)`, "im").exec(head)?.[1]?.split(" ") ?? [];
  if (status === 101 && accept === hash("sha1", key + acceptSuffix, "base64"))
    return { socket: socket.setNoDelay(true), words };
  socket.destroy();
  return status;
}

/**
 * A TLS socket holds back what is written until it has verified the certificate. NODE_TLS_REJECT_UNAUTHORIZED must not
 * turn that off, because a hosted worker may share the link.
 */
function connectDirectly({ protocol, hostname, port }: URL): Socket {
  const net = process.getBuiltinModule("node:net");
  const host = hostname.replace(/^\[|\]$/g, "");
  if (protocol === "http:") return net.connect({ host, port: Number(port || 80) });
  const servername = net.isIP(host) ? "" : host;
  return process
    .getBuiltinModule("node:tls")
    .connect({ host, port: Number(port || 443), servername, rejectUnauthorized: true });
}

/** Leaves the bytes after the head in the socket. */
async function readHead(socket: Socket): Promise<string> {
  let text = "";
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    text += chunk.toString("latin1");
    const end = text.indexOf("\r\n\r\n");
    if (end >= 0) {
      socket.unshift(text.slice(end + 4), "latin1");
      return text.slice(0, end);
    }
    if (text.length > headCharsMax) break;
  }
  return "";
}
