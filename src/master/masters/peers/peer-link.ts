// Dials another master: a WebSocket to /v1/peer with the cluster's token. Failures are classified here,
// because only a refused connection proves that nothing is listening (see leader-link.ts).

import type { WebSocket } from "ws";
import { openWebSocket } from "../../../lib/http/web-socket.ts";
import type { Log } from "../../../lib/log.ts";
import type { FromStandby, ToStandby } from "../../../protocol/peer-messages.ts";
import { limits } from "../../../protocol/limits.ts";
import { ForeignResponse, isFromMaster } from "../../../protocol/responses.ts";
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
export function peerDial(options: PeerDialOptions): PeersPorts["dial"] {
  return (address, events) => new Dialled(address, events, options);
}

class Dialled implements PeerConnection<FromStandby> {
  readonly remote: string;
  readonly #events: DialEvents;
  readonly #closing = new AbortController();
  #wire: Wire<FromStandby, ToStandby> | undefined;

  constructor(origin: string, events: DialEvents, { token, dialer, log }: PeerDialOptions) {
    this.remote = origin;
    this.#events = events;
    if (!isHttpUrl(origin)) {
      setImmediate(() => this.#end("failed", `${origin} is not a valid address`));
      return;
    }
    const { signal } = this.#closing;
    const messageBytesMax = limits.frameBytesMax;
    openWebSocket(dialer, { origin, path: peerPath, token, messageBytesMax, signal }).then(
      (upgrade) => {
        if (upgrade.kind === "open") this.#begin(upgrade.socket, log);
        else if (isFromMaster(upgrade.head, upgrade.text)) this.#turnedAway(upgrade.head.status);
        else this.#end("failed", new ForeignResponse(upgrade.head, upgrade.text).message);
      },
      (error: Error) => this.#end(isRefused(error) ? "refused" : "failed", error.message),
    );
  }

  send(messages: readonly FromStandby[]): void {
    if (!this.#closing.signal.aborted) this.#wire?.send(messages);
  }

  close(reason: string): void {
    this.#closing.abort();
    this.#wire?.close(reason);
  }

  #begin(socket: WebSocket, log: Log): void {
    const { remote } = this;
    const options = { remote, check: checkToStandby, weight: peerWeight };
    const wire = new Wire<FromStandby, ToStandby>(socket, options);
    this.#wire = wire;
    listenTo(socket, wire, {
      received: (messages) => this.#events.received(messages),
      failed: (error) => {
        log.warn("received an invalid frame from a master", { remote, error });
        wire.close("failed to parse a frame");
      },
      closed: (reason) => this.#end("cut", reason),
    });
    if (this.#closing.signal.aborted) wire.close("the connection is no longer needed");
    else this.#events.opened();
  }

  /** Turns a rejected upgrade into a readable refusal. */
  #turnedAway(status: number): void {
    const what = `rejected the connection with status ${status}`;
    // A master that starts or stops responds with 5xx. A refusal would keep this one out of all elections.
    if (status < 500 && !this.#closing.signal.aborted) {
      const code = status === 401 ? "unauthorized" : "bad_request";
      const hint = status === 401 ? " Both need the same token." : "";
      const message = `The master at ${this.remote} ${what}.${hint}`;
      this.#events.received([{ kind: "refuse", code, message }]);
    }
    this.#end("failed", `it ${what}`);
  }

  #end(how: DialEnd["how"], reason: string): void {
    if (!this.#closing.signal.aborted) this.#events.ended({ how, reason });
  }
}

/** If a name resolves to several addresses, all of them must refuse. */
function isRefused(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.every(isRefused);
  return error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
}

function isHttpUrl(address: string): boolean {
  return URL.canParse(address) && /^https?:$/.test(new URL(address).protocol);
}
