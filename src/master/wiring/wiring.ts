// Step 2 of master.ts: creates every part of a master and connects it to the others. `wire` lists the parts by
// subject, and the `*-wiring.ts` file of each subject implements their ports. parts.ts describes each part.
//
// A part does I/O only through its ports, so the simulator can run the same parts on a virtual clock and network.
//
// Many parts depend on each other, so no construction order could pass every dependency to a constructor. Instead,
// dependencies are bound late: a port calls `parts()` to look up the other part each time it is invoked.

import { AppPayloads } from "../access/app-payloads.ts";
import { RefusalLog } from "../access/refusal-log.ts";
import { Loop } from "../deciding/loop/loop.ts";
import { adopted } from "../deciding/perform.ts";
import { PeerFiles } from "../deciding/recovery/peer-files.ts";
import { Metrics } from "../health/metrics/metrics.ts";
import { Series } from "../health/metrics/series.ts";
import { WorkerEnds } from "../health/alerts/worker-ends.ts";
import { otherMasters } from "../masters/peers/addresses.ts";
import { checkBucket } from "../storage/store/store.ts";
import { LogRelay } from "../workers/log-relay.ts";
import { startCheckpoints } from "./checkpoint-wiring.ts";
import type { Wiring, WiringOptions } from "./context.ts";
import { wireServices, wirePlanner } from "./controllers-wiring.ts";
import { wireBlobs, wirePayloads } from "./data-wiring.ts";
import { wireDatabase } from "./database-wiring.ts";
import { loopPorts, wireMemory, wireWaits, wireTail } from "./deciding-wiring.ts";
import { wireHealth, wireLostCommits, wirePointInTime } from "./health-wiring.ts";
import { wireLeadership, wireStoppedWriters, wirePeers } from "./masters-wiring.ts";
import type { Master } from "./parts.ts";
import { wireStore, wireKeptLogs, startRetention, wireRepair } from "./storage-wiring.ts";
import { wireSessions } from "./workers-wiring.ts";

/** Loads the state and creates all parts. The master does not campaign before `startParts`. */
export async function wire(options: WiringOptions): Promise<Master> {
  const { identity, version, token, dialer, journalUrl, settings, log, stores, clock } = options;
  const parts = () => master;
  const loaded = await loadChecked(options);
  // This starts a timer, which nothing would stop after a failed load.
  const metrics = new Metrics(clock);
  const loop = new Loop(loaded, identity, loopPorts(options, parts, metrics));
  const nearest = (address: string) =>
    loop.peek((state) => options.neighbors?.nearest(address, state, identity) ?? address);
  const others = () => [...new Set(knownMasters(loop, options).map(nearest))];
  const wiring: Wiring = { ...options, loop, metrics, nearest, parts, otherAddresses: others };
  // Other parts take these three as constructor arguments, so they are created first.
  const blobs = wireBlobs(wiring);
  const logs = new LogRelay((worker, message) => parts().sessions.sendTo(worker, message));
  const { peers, ...discovery } = wirePeers(wiring);
  const live = () => peers.live();
  const master: Master = {
    identity,
    version,
    token,
    tls: undefined,
    dialer,
    journalUrl,
    settings,
    log,
    clock,
    startedWall: clock.wall(),
    isLeaving: false,
    // Storage
    ...stores,
    ...wireRepair(wiring),
    appPayloads: new AppPayloads(),
    store: wireStore(wiring),
    usage: () => options.usage.usage,
    keptLogs: wireKeptLogs(wiring),
    database: wireDatabase(wiring),
    // Deciding
    loop,
    tail: wireTail(wiring),
    ...wireWaits(wiring),
    memory: wireMemory(wiring),
    // Other masters
    leadership: wireLeadership(wiring),
    stoppedWriters: wireStoppedWriters(wiring),
    ...discovery,
    peers,
    nearest,
    files: new PeerFiles({ ...stores, dir: options.dir, journalId: stores.journal.journalId }),
    // Workers
    sessions: wireSessions(wiring, blobs, logs),
    logs,
    // Data
    blobs,
    ...wirePayloads(wiring, peers, blobs),
    // Controllers
    ...wireServices(wiring),
    planner: wirePlanner(wiring),
    // Health, point-in-time queries and access
    metrics,
    series: new Series({ clock, peek: (select) => loop.peek(select) }),
    workerEnds: new WorkerEnds(clock),
    health: wireHealth(wiring),
    lostCommits: wireLostCommits(wiring),
    pointInTime: wirePointInTime(wiring),
    refusals: new RefusalLog({ log, metrics }, clock),
  };
  stores.journal.follow?.(() => master.tail.poll());
  stores.snapshots.serve(loop, { live, addresses: others }, () => master.memory.fitsSnapshot());
  return master;
}

function knownMasters(loop: Loop, options: WiringOptions): readonly string[] {
  return loop.peek((state) => otherMasters(state, options.identity.id, options.others()));
}

async function loadChecked(options: WiringOptions): ReturnType<WiringOptions["loadState"]> {
  const loaded = await options.loadState();
  const wrongBucket = checkBucket(loaded.state.store.bucket, options.stores.objects);
  if (wrongBucket) throw wrongBucket;
  return loaded;
}

/** Starts retention, and registers the parts with `closer`, which stops them in reverse order. */
export function superviseParts(master: Master, closer: AsyncDisposableStack): void {
  closer.defer(() => master.repairFiles.idle());
  closer.defer(() => master.loop.stop());
  closer.defer(() => master.repair.stop());
  closer.defer(() => master.tail.stop());
  closer.defer(() => master.memory.stop());
  closer.defer(() => master.leadership.stop());
  closer.defer(() => master.absences.stop());
  closer.defer(() => master.health.stop());
  closer.defer(() => master.series.stop());
  closer.defer(() => master.pointInTime.stop());
  closer.defer(() => master.metrics.stop());
  closer.defer(() => master.peers.stop("master stopping"));
  closer.defer(() => master.presence?.stop());
  closer.defer(() => master.database?.logs.stop());
  closer.defer(() => master.database?.room.stop());
  const retention = startRetention(master);
  closer.defer(() => retention.stop());
  closer.defer(() => master.sessions.stop());
  closer.defer(() => master.services.deposed());
  closer.defer(() => master.planner.stop());
  closer.defer(() => master.copies.stop());
  closer.defer(() => master.relay.stop());
  closer.defer(() => master.store?.stop());
  closer.defer(() => master.checkpoints?.stop());
}

/** Passes the loaded state to all parts, and allows this master to campaign. */
export function startParts(master: Master): void {
  startCheckpoints(master);
  master.database?.logs.start();
  master.presence?.wake();
  master.leadership.start();
  master.loop.peek((state) => adopted(master, state));
}
