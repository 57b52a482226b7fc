// Opens the WebSocket of a link (RFC 6455, section 4). No redirect is followed.
//
// Node's modules are not imported, because a bundler may choose Node's entry point for a runtime that lacks them.

import type { Socket } from "node:net";
import { linkPath } from "../protocol/routes/link.ts";

/** Returns the `createConnection` option for an address. It is responsible for TLS, and for the pin of a token. */
export type Connect = (target: URL, signal: AbortSignal) => () => Socket;

export interface Handshake {
  readonly origin: string;
  readonly authorization: string;
  /** Without it, https uses the authorities that Node trusts, as `fetch` does. */
  readonly connect: Connect | undefined;
  readonly signal: AbortSignal;
}

export class UpgradeRejected extends Error {
  readonly status: number;

  constructor(status: number) {
    super(`the upgrade was rejected with status ${status}`);
    this.status = status;
  }
}

const acceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/** The socket does not keep the process alive. @throws Error if the other side does not accept the upgrade */
export function handshake({ origin, authorization, connect, signal }: Handshake): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const { hash, randomBytes } = process.getBuiltinModule("node:crypto");
    const target = new URL(origin);
    const key = randomBytes(16).toString("base64");
    const headers = {
      host: target.host,
      authorization,
      connection: "upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": key,
    };
    const options = { path: linkPath, headers, signal };
    const http = process.getBuiltinModule("node:http");
    const ofScheme = target.protocol === "https:" ? process.getBuiltinModule("node:https") : http;
    const request = connect
      ? http.get({ ...options, createConnection: connect(target, signal) })
      : ofScheme.get(target, { ...options, agent: false });
    request.on("socket", (socket) => socket.unref());
    request.on("error", reject);
    request.on("response", ({ statusCode = 0 }) => {
      reject(new UpgradeRejected(statusCode));
      request.destroy();
    });
    request.on("upgrade", (response, socket, head) => {
      // The socket closes after an error, and its user listens for that.
      socket.on("error", () => {});
      if (response.headers["sec-websocket-accept"] !== hash("sha1", key + acceptSuffix, "base64")) {
        socket.destroy();
        return reject(new Error("the response is not that of a WebSocket server"));
      }
      if (head.length > 0) socket.unshift(head);
      resolve(socket.setNoDelay(true));
    });
  });
}
