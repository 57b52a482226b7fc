// Connects the leader's handling of blobs to the network, the disk and the other parts of a master.

import { lookup } from "node:dns/promises";
import { get } from "node:http";
import { hostname } from "node:os";
import { asError } from "../../lib/as-error.ts";
import { systemClock } from "../../lib/clock.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { makeGrant, workerKey } from "../../payloads/transfer/grants.ts";
import { limits } from "../../protocol/limits.ts";
import type { BlobPorts, OwnCopies } from "../data/blobs/blob-ports.ts";
import { Blobs } from "../data/blobs/blobs.ts";
import { probePort, type ProbePorts } from "../data/blobs/port-probe.ts";
import type { Master } from "./parts.ts";
import type { Standby } from "../masters/peers/peer-ports.ts";
import { reachableHost } from "../workers/rounds.ts";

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

/** The members of a gang reach a worker at the host at which other workers fetch its blobs. */
export function workerHost(master: Master, worker: number): string | undefined {
  const { sessions, loop, blobs, tls, identity } = master;
  const remote = sessions.remoteOf(worker);
  // The verdict waits for the check of the worker's port.
  if (remote === undefined || !loop.peek((state) => sessions.isConnected(state, worker)))
    return undefined;
  const probed = blobs.term?.locations.membership.latest.get(worker)?.endpoint?.address;
  return reachableHost({ remote, probed, ownHost: tls ? hostOf(identity) : undefined });
}

function ownCopies(id: string, parts: () => Master): OwnCopies {
  return {
    id,
    host: process.env["SKEIN_HOSTNAME"] || hostname(),
    farStandbys: () => farStandbys(parts()).map(({ incarnation }) => incarnation),
    isOnFarStandby(hash) {
      const confirmed = parts().copies.standbysWith(hash);
      return farStandbys(parts()).some((standby) => confirmed.includes(standby.id));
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

/** The live standbys on other machines than this master's. Their addresses tell machines apart. */
export function farStandbys({ peers, identity }: Pick<Master, "peers" | "identity">): Standby[] {
  const own = hostOf(identity);
  return peers.live().filter((standby) => hostOf(standby) !== own);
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
