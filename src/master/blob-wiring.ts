// Connects the leader's handling of blobs to the network, the disk and the other parts of a master.

import { lookup } from "node:dns/promises";
import { get } from "node:http";
import { hostname } from "node:os";
import { asError } from "../lib/as-error.ts";
import { systemClock } from "../lib/clock.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { makeGrant, workerKey } from "../payloads/transfer/grants.ts";
import { limits } from "../protocol/limits.ts";
import type { BlobPorts, OwnCopies } from "./blobs/blob-ports.ts";
import { Blobs } from "./blobs/blobs.ts";
import { probePort, type ProbePorts } from "./blobs/port-probe.ts";
import type { Master } from "./parts.ts";

export function wireBlobs(
  { loop, log, token, identity }: Pick<Master, "loop" | "log" | "token" | "identity">,
  parts: () => Master,
): Blobs {
  return new Blobs({
    clock: systemClock,
    log,
    loop,
    master: ownCopies(identity.id, parts),
    probe: portProbe(identity, parts),
    grant({ id, incarnation }, to, what) {
      const until = systemClock.wall() + limits.grantMs;
      return makeGrant(workerKey(token, id, incarnation), { to, what, until });
    },
  });
}

export function portProbe(identity: Master["identity"], parts: () => Master): BlobPorts["probe"] {
  const network: ProbePorts = {
    ownHost: () => (parts().tls ? hostOf(identity) : undefined),
    lookup: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
    ping,
  };
  return (port, done) => void probePort(port, network).catch(asError).then(done);
}

function ownCopies(id: string, parts: () => Master): OwnCopies {
  const own = process.env["SKEIN_HOSTNAME"] || hostname();
  return {
    id,
    host() {
      const { peers, identity } = parts();
      const isElsewhere = peers.live().some((standby) => hostOf(standby) !== hostOf(identity));
      return isElsewhere ? "several machines" : own;
    },
    address(isLocal) {
      const [address = ""] = parts().identity.addresses;
      return isLocal ? parts().nearest(address) : address;
    },
    size: (hash) => parts().payloads.size(hash),
    finds: (hash) => parts().relay.leftovers.has(hash),
    hasRoom: (bytes) => parts().relay.hasRoom(bytes),
    take: (hash, size, done) => void parts().relay.take({ hash, size }).then(done),
  };
}

function hostOf({ addresses }: { readonly addresses: readonly string[] }): string | undefined {
  return /^https?:\/\/(\[.*\]|[^:/]*)/.exec(addresses[0] ?? "")?.[1];
}

const pingMs = 5_000;
const pongCharsMax = 512;

/** Every master with a worker sends this request, so it does not load the client for transfers. */
function ping({ address, pin }: { address: string; pin?: string }): Promise<string | undefined> {
  const url = new URL(address);
  const signal = AbortSignal.timeout(pingMs);
  const createConnection = new Dialer({ pin }).connectionTo(url, signal);
  return new Promise((resolve) => {
    const headers = { host: url.host, connection: "close" };
    const request = get({ path: "/v1/ping", headers, createConnection, signal }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (piece: string) => {
        text += piece;
        if (text.length > pongCharsMax) request.destroy();
      });
      response.on("close", () => resolve(text));
    });
    // Node reports an upgrade only by closing the request.
    signal.addEventListener("abort", () => resolve(undefined));
    request.on("error", () => resolve(undefined));
  });
}
