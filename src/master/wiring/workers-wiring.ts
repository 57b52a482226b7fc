// Connects the sessions of workers, and finds the addresses at which workers can be reached.

import { lookup } from "node:dns/promises";
import { asError } from "../../lib/as-error.ts";
import { networkId } from "../../lib/network-id.ts";
import { workerKey } from "../../payloads/transfer/grants.ts";
import { unseal } from "../access/sealing.ts";
import type { BlobPorts } from "../data/blobs/blob-ports.ts";
import type { Blobs } from "../data/blobs/blobs.ts";
import { ping } from "../data/blobs/ping.ts";
import { probePort, type ProbePorts } from "../data/blobs/port-probe.ts";
import { headTerm } from "../deciding/loop/journal-ports.ts";
import { holdsLease } from "../masters/leading/known-leader.ts";
import { hostOf } from "../masters/peers/addresses.ts";
import { exitDial } from "../workers/exit-probe.ts";
import type { LogRelay } from "../workers/log-relay.ts";
import { reachableHost } from "../workers/rounds.ts";
import { WorkerSessions } from "../workers/sessions.ts";
import type { Wiring } from "./context.ts";
import type { Master } from "./parts.ts";

export function wireSessions(wiring: Wiring, blobs: Blobs, logs: LogRelay): WorkerSessions {
  const { stores, loop, log, version, identity, token, lostAfterMs, parts, clock } = wiring;
  return new WorkerSessions({
    clock,
    log,
    loop,
    journalId: stores.journal.journalId,
    version,
    identity,
    lostAfterMs,
    disposable: stores.journal.engine === "postgres",
    unconfirmed: () => parts().unconfirmed,
    headTerm: (done) => headTerm(stores.journal, done),
    blobs,
    forPort: ({ id, incarnation }, appToken) => {
      const { tls } = parts();
      const key = workerKey(token, id, incarnation, appToken);
      return { key, wall: clock.wall(), listens: Boolean(tls), ...(tls && { pin: tls.pin }) };
    },
    unseal: (name, sealed) => unseal(token, name, sealed),
    recent: (job) => parts().hub.recent(job),
    hasListener: (job) => parts().hub.hasListener(job),
    token,
    probe: portProbe(wiring),
    workAt: (replica) => parts().services.term?.workAt(replica),
    dial: exitDial(networkId()),
    isBypassed: () => parts().router.isBypassed,
    refusesSessions: () => wiring.settings.publicUrl !== undefined && !holdsLease(parts()),
    onForbidden: (detail, from) =>
      parts().refusals.add({ code: "forbidden", detail }, { what: "hello", ...from }),
    onAhead: (...testimony) => parts().lostCommits.report(...testimony),
    onLogChunk: (worker, chunk) => logs.chunk(worker, chunk),
    onWorkerGone: (worker) => logs.gone(worker),
  });
}

export function portProbe({ identity, parts }: Wiring): BlobPorts["probe"] {
  const network: ProbePorts = {
    ownHost: () => (parts().tls ? hostOf(identity) : undefined),
    lookup: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
    ping,
  };
  return (port, done) => void probePort(port, network).catch(asError).then(done);
}

/** The host at which gang members can reach a worker. It is the one from which other workers fetch its blobs. */
export function workerHost(master: Master, worker: number): string | undefined {
  const { sessions, loop, blobs, tls, identity } = master;
  const remote = sessions.remoteOf(worker);
  // A worker counts as connected only after its verdict, which is sent once its port has been probed.
  if (remote === undefined || !loop.peek((state) => sessions.isConnected(state, worker)))
    return undefined;
  const probed = blobs.term?.locations.membership.latest.get(worker)?.endpoint?.address;
  return reachableHost({ remote, probed, ownHost: tls ? hostOf(identity) : undefined });
}
