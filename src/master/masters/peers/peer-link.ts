// Dials another master: a WebSocket to /v1/peer with the cluster's token. Failures are classified here,
// because only a refused connection proves that nothing is listening (see leader-link.ts).

import type { IncomingMessage } from "node:http";
import { WebSocket } from "ws";
import type { Log } from "../../../lib/log.ts";
import type { FromStandby, ToStandby } from "../../../protocol/peer-messages.ts";
import { limits } from "../../../protocol/limits.ts";
import { peerPath } from "../../../protocol/routes.ts";
import { checkToStandby } from "./peer-checks.ts";
import type { DialEnd, DialEvents, PeerConnection, PeersPorts } from "./peer-ports.ts";
import { peerWeight } from "./peer-server.ts";
import { listenTo, Wire } from "../../access/sockets/wire.ts";
import type { PeerAccess } from "./peer-http.ts";

export interface PeerDialOptions extends PeerAccess {
  readonly log: Log;
}

/** Implements `PeersPorts.dial` on real sockets. The caller enforces the timeout. */
export function peerDial({ token, dialer, log }: PeerDialOptions): PeersPorts["dial"] {
  return (address, events) => {
    const target = urlOf(address);
    if (target === undefined) return nowhere(address, events);
    const unneeded = new AbortController();
    const socket = new WebSocket(target, {
      createConnection: dialer.connectionTo(target, unneeded.signal),
      headers: { authorization: `Bearer ${token}` },
      perMessageDeflate: false,
      maxPayload: limits.frameBytesMax,
    });
    socket.once("close", () => unneeded.abort());
    return new Dialled(socket, address, events, log);
  };
}

class Dialled implements PeerConnection<FromStandby> {
  readonly remote: string;
  readonly #socket: WebSocket;
  readonly #wire: Wire<FromStandby, ToStandby>;
  #end: DialEnd = { how: "failed", reason: "the connection was closed" };
  #isClosed = false;

  constructor(socket: WebSocket, address: string, events: DialEvents, log: Log) {
    this.remote = address;
    this.#socket = socket;
    const options = { remote: address, check: checkToStandby, weight: peerWeight };
    this.#wire = new Wire<FromStandby, ToStandby>(socket, options);
    socket.on("open", () => {
      this.#end = { how: "cut", reason: "the connection was lost" };
      if (!this.#isClosed) events.opened();
    });
    socket.on("unexpected-response", (_request, response) => {
      if (!this.#isClosed) this.#turnedAway(response, events);
    });
    // This also catches errors before the socket opens, whose code shows a refusal.
    socket.on("error", (error) => this.#failed(error));
    listenTo(socket, this.#wire, {
      received: (messages) => events.received(messages),
      failed: (error) => {
        log.warn("received an invalid frame from a master", { remote: address, error });
        this.#wire.close("failed to parse a frame");
      },
      closed: () => {
        if (!this.#isClosed) events.ended(this.#end);
      },
    });
  }

  send(messages: readonly FromStandby[]): void {
    if (!this.#isClosed) this.#wire.send(messages);
  }

  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#socket.readyState === WebSocket.CONNECTING) this.#socket.terminate();
    else this.#wire.close(reason);
  }

  #failed(error: Error): void {
    const { how } = this.#end;
    const refused = how === "failed" && isRefused(error);
    this.#end = { how: refused ? "refused" : how, reason: error.message };
  }

  /** Turns a rejected upgrade into a readable refusal. */
  #turnedAway(response: IncomingMessage, events: DialEvents): void {
    const { statusCode = 0 } = response;
    response.resume();
    // A master that starts or stops answers so. A refusal would keep this one out of all elections.
    if (statusCode >= 500) return this.#socket.terminate();
    const what = `The master at ${this.remote} rejected the connection with status ${statusCode}.`;
    const code = statusCode === 401 ? "unauthorized" : "bad_request";
    const hint = statusCode === 401 ? " Both need the same token." : "";
    events.received([{ kind: "refuse", code, message: `${what}${hint}` }]);
    this.#socket.terminate();
  }
}

/** If a name resolves to several addresses, all of them must refuse. */
function isRefused(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.every(isRefused);
  return error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
}

function urlOf(address: string): URL | undefined {
  if (!URL.canParse(peerPath, address)) return undefined;
  const url = new URL(peerPath, address);
  const secure = url.protocol === "https:";
  if (!secure && url.protocol !== "http:") return undefined;
  url.protocol = secure ? "wss:" : "ws:";
  return url;
}

function nowhere(address: string, events: DialEvents): PeerConnection<FromStandby> {
  let isClosed = false;
  setImmediate(() => {
    if (!isClosed) events.ended({ how: "failed", reason: `${address} is not a valid address` });
  });
  return { remote: address, send() {}, close: () => (isClosed = true) };
}
