// Connects the parts that keep and move large values: blobs on workers, copies between masters, and the relay.

import { hostname } from "node:os";
import { isUsedBlob } from "../../core/data/users.ts";
import type { State } from "../../core/state.ts";
import { makeGrant, workerKey } from "../../payloads/transfer/grants.ts";
import { limits } from "../../protocol/limits.ts";
import type { OwnCopies } from "../data/blobs/blob-ports.ts";
import { Blobs } from "../data/blobs/blobs.ts";
import { Relay } from "../data/relay/relay.ts";
import { PayloadCopies } from "../masters/payloads/payload-copies.ts";
import { farStandbys, sourcesAmong } from "../masters/peers/addresses.ts";
import type { Peers } from "../masters/peers/peers.ts";
import { storeCopies } from "./blob-store.ts";
import type { Wiring } from "./context.ts";
import type { Master } from "./parts.ts";
import { storedPayloads } from "./storage-wiring.ts";
import { portProbe } from "./workers-wiring.ts";

export function wireBlobs(wiring: Wiring): Blobs {
  const { loop, log, token, clock } = wiring;
  return new Blobs({
    clock,
    log,
    loop,
    master: ownCopies(wiring),
    store: storeCopies(wiring.stores, wiring.parts),
    isSilent: (worker) => wiring.parts().sessions.liveness.isSilent(worker),
    probe: portProbe(wiring),
    grant({ id, incarnation }, to, what) {
      const until = clock.wall() + limits.grantMs;
      return makeGrant(workerKey(token, id, incarnation), { to, what, until });
    },
  });
}

function ownCopies({ identity, nearest, stores, parts, hasTemporaryDisk }: Wiring): OwnCopies {
  return {
    id: identity.id,
    host: process.env["SKEIN_HOSTNAME"] || hostname(),
    // With any other engine, the cluster's own state depends on the masters' disks.
    isTemporary: hasTemporaryDisk === true && stores.objects.database !== undefined,
    farStandbys: () => farStandbys(parts()).map(({ incarnation }) => incarnation),
    isOnFarStandby(hash) {
      const confirmed = parts().copies.standbysWith(hash);
      return farStandbys(parts()).some((standby) => confirmed.includes(standby.id));
    },
    address(isLocal) {
      const [address = ""] = identity.addresses;
      return isLocal ? nearest(address) : address;
    },
    size: (hash) => stores.payloads.size(hash),
    finds: (hash) => parts().relay.leftovers.has(hash),
    workersChanged: () => parts().relay.workersChanged(),
    hasRoom: (bytes) => parts().relay.hasRoom(bytes),
    take: (hash, size, done) => void parts().relay.take({ hash, size }).then(done),
  };
}

export function wirePayloads(
  wiring: Wiring,
  peers: Peers,
  blobs: Blobs,
): Pick<Master, "copies" | "relay"> {
  const { stores, loop, log, token, dialer, identity, nearest, dir, workersDir, clock } = wiring;
  const stored = storedPayloads(wiring);
  const copies = new PayloadCopies({
    clock,
    log,
    payloads: stores.payloads,
    token,
    dialer,
    peers: {
      // A second copy belongs on another machine, if a master runs on one.
      live() {
        const far = farStandbys({ peers, identity });
        return far.length > 0 ? far : peers.live();
      },
      fetch: (standby, hashes, after) => peers.fetch(standby, hashes, after),
    },
    others(hash = "") {
      // A payload in use is requested only if the store has failed to supply it, and then any copy is worth a wait.
      const isInUse = loop.peek(
        ({ payloads, store }) => payloads.has(hash) || store.objects.has(hash),
      );
      const all = wiring.otherAddresses();
      return isInUse ? all : sourcesAmong(all, wiring.parts());
    },
    index: () => loop.durableIndex,
    named: () => loop.peek((state) => keptByMasters(state, stored)),
    stored,
    blobs: {
      exist: () => loop.peek(({ copiesWanted }) => copiesWanted > 0),
      isUsed: (hash) =>
        loop.peek((state) => isUsedBlob(state, hash) && !state.store.objects.has(hash)),
      hasRoom: (bytes): boolean => relay.hasRoom(bytes),
    },
  });
  const leader = () => {
    if (wiring.parts().presence?.isApart) return undefined;
    const known = loop.peek((state) => state.leader);
    const address = known?.id === identity.id ? undefined : known?.addresses[0];
    return address === undefined ? undefined : nearest(address);
  };
  const parts = {
    log,
    loop,
    payloads: stores.payloads,
    copies,
    blobs,
    store: () => wiring.parts().store,
  };
  const own = { dir, workersDir, retentionClock: stores.retentionClock };
  const relay: Relay = new Relay({ ...parts, ...own, token, dialer, leader, clock });
  return { copies, relay };
}

/**
 * Yields the hashes of the payloads that masters must keep. A payload that is kept by workers or the store yields
 * undefined instead of being skipped, so that the caller can still pause during a long sequence of them.
 */
function* keptByMasters(
  { payloads }: State,
  stored?: { has(hash: string): boolean },
): Generator<string | undefined> {
  for (const [hash, { copies }] of payloads)
    yield copies === undefined && !stored?.has(hash) ? hash : undefined;
}
