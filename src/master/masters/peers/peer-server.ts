// Accepts connections from other masters on the WebSocket at /v1/peer. peers.ts handles pings and timeouts.

import { asError } from "../../../lib/as-error.ts";
import type { Log } from "../../../lib/log.ts";
import { may } from "../../../protocol/access/may.ts";
import type { FromStandby, ToStandby } from "../../../protocol/peer-messages.ts";
import { MessageError } from "../../access/sockets/check-message.ts";
import { checkFromStandby } from "./peer-checks.ts";
import type { Peers } from "./peers.ts";
import { remoteOf, type ServeSocket } from "../../access/sockets/upgrades.ts";
import { listenTo, Wire } from "../../access/sockets/wire.ts";

export interface PeerServerOptions {
  readonly peers: Pick<Peers, "opened" | "received" | "closed">;
  readonly log: Log;
}

export function servePeers({ peers, log }: PeerServerOptions): ServeSocket {
  const serve: ServeSocket["serve"] = (socket, request) => {
    const remote = remoteOf(request);
    const check = checkFromStandby;
    const wire = new Wire<ToStandby, FromStandby>(socket, { remote, check, weight: peerWeight });
    peers.opened(wire);
    listenTo(socket, wire, {
      received: (messages) => peers.received(wire, messages),
      failed(error) {
        const why = asError(error).message;
        log.warn("received an invalid frame from a master", { remote, why });
        const code = error instanceof MessageError ? error.code : "bad_request";
        const message = `This master cannot accept the other master's message: ${why}.`;
        wire.send([{ kind: "refuse", code, message }]);
        wire.close(`failed to parse a frame: ${why}`);
      },
      closed: () => peers.closed(wire),
    });
  };
  return { may: may.replicate, act: "connect as a master", serve };
}

export function peerWeight(message: FromStandby | ToStandby): number {
  return "hashes" in message ? 256 + 70 * message.hashes.length : 1_024;
}
