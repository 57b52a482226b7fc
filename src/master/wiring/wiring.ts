// Step 2 of master.ts: creates every part of a master and connects it to the others. `wire` lists the parts by
// subject, and the sections below it implement their ports in the same order. parts.ts describes each part.
//
// A part does I/O only through its ports, so the simulator can run the same parts on a virtual clock and network.
//
// Many parts depend on each other, so no construction order could pass every dependency to a constructor. Instead,
// dependencies are bound late: a port calls `parts()` to look up the other part each time it is invoked.

import { createHmac } from "node:crypto";
import { lookup } from "node:dns/promises";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { scalingTimes, type ScalingTimes } from "../../autoscaler/times.ts";
import { isUsedBlob } from "../../core/data/users.ts";
import type { State } from "../../core/state.ts";
import { asError } from "../../lib/as-error.ts";
import { processMemory } from "../../lib/capacity.ts";
import type { Closer } from "../../lib/closer.ts";
import { networkId } from "../../lib/network-id.ts";
import { killNamed, stopOf } from "../../lib/own-process.ts";
import { makeGrant, workerKey } from "../../payloads/transfer/grants.ts";
import { limits } from "../../protocol/limits.ts";
import { RefusalLog } from "../access/refusal-log.ts";
import { unseal } from "../access/sealing.ts";
import { newJobId } from "../api/jobs/submit.ts";
import { Pools, type PoolsPorts } from "../controllers/scaling/pools.ts";
import { ReplicaScaler } from "../controllers/scaling/replica-scaler.ts";
import { Planner } from "../controllers/schedules/planner.ts";
import { Services } from "../controllers/services/services.ts";
import type { BlobPorts, OwnCopies } from "../data/blobs/blob-ports.ts";
import { Blobs } from "../data/blobs/blobs.ts";
import { ping } from "../data/blobs/ping.ts";
import { probePort, type ProbePorts } from "../data/blobs/port-probe.ts";
import { Relay } from "../data/relay/relay.ts";
import { OutcomeHub } from "../deciding/hub.ts";
import { admit } from "../deciding/loop/admission.ts";
import { createDefer } from "../deciding/loop/defer.ts";
import { headTerm, journalPorts } from "../deciding/loop/journal-ports.ts";
import type { LoopPorts } from "../deciding/loop/loop-ports.ts";
import { Loop } from "../deciding/loop/loop.ts";
import { JournalTail } from "../deciding/loop/tail.ts";
import { MemoryBudget } from "../deciding/memory-budget.ts";
import { adopted, confirmMaster, perform } from "../deciding/perform.ts";
import { readInStep } from "../deciding/recovery/load-state.ts";
import { PeerFiles } from "../deciding/recovery/peer-files.ts";
import type { LoadedState } from "../deciding/state-machine/state-machine.ts";
import { backlogSampler } from "../health/metrics/backlogs.ts";
import { WatchedWaits } from "../deciding/watched-waits.ts";
import { Metrics } from "../health/metrics/metrics.ts";
import { traceQueued } from "../health/metrics/queued-spans.ts";
import { Series } from "../health/metrics/series.ts";
import { WorkerEnds } from "../health/troubles/worker-ends.ts";
import { watchedProblems } from "../health/troubles/cluster-problems.ts";
import { ProgressWatch } from "../health/progress/progress-watch.ts";
import { archivedDuration } from "../health/progress/usual-durations.ts";
import { blockingStalls } from "../health/troubles/of-progress.ts";
import { databaseOf } from "../../journal/postgres/database.ts";
import { LossWatch } from "../health/troubles/loss-watch.ts";
import { watchTroubles, type Troubles } from "../health/troubles/troubles.ts";
import { DigestDisputes } from "../masters/leading/disputes.ts";
import { holdsLease, journalFailure } from "../masters/leading/known-leader.ts";
import { handOverIfCutOff, offeredReach } from "../masters/leading/hand-over.ts";
import { Leadership } from "../masters/leading/leadership.ts";
import { ReachWatch } from "../masters/leading/reach-watch.ts";
import { RouterWatch } from "../masters/leading/router-watch.ts";
import { StoppedWriters } from "../masters/leading/stopped-writer.ts";
import { PayloadCopies } from "../masters/payloads/payload-copies.ts";
import {
  farStandbys,
  hostOf,
  otherMasters,
  sourcesAmong,
  standbysOf,
} from "../masters/peers/addresses.ts";
import { peerDial } from "../masters/peers/peer-link.ts";
import type { PeersPorts } from "../masters/peers/peer-ports.ts";
import { Peers } from "../masters/peers/peers.ts";
import { namesakeAnswers } from "../masters/peers/who-answers.ts";
import { PastClient } from "../past/past-client.ts";
import { archiveLimit, isArchiveCrowded } from "../storage/disk/archive-limit.ts";
import { InputRetention } from "../storage/disk/input-retention.ts";
import type { Neighbors } from "../storage/disk/neighbors.ts";
import { lastKnownWall, MasterRetention } from "../storage/disk/retention.ts";
import { stopsWork, type UsageWatch } from "../storage/disk/usage-watch.ts";
import { KeptLogs } from "../storage/logs/kept-logs.ts";
import { checkBucket } from "../storage/store/store.ts";
import { exitDial } from "../workers/exit-probe.ts";
import { LogRelay } from "../workers/log-relay.ts";
import { reachableHost } from "../workers/rounds.ts";
import { WorkerSessions } from "../workers/sessions.ts";
import { wireAbsences, wirePresence } from "./absence-wiring.ts";
import { storeCopies } from "./blob-store.ts";
import { startCheckpoints } from "./checkpoint-wiring.ts";
import { wireDatabase } from "./database-wiring.ts";
import type { Master, Stores } from "./parts.ts";
import { wireRepair } from "./repair-wiring.ts";
import { storedPayloads, wireStore } from "./store-wiring.ts";
import { AppPayloads } from "../access/app-payloads.ts";
import { StallWarnings } from "../workers/stall-warnings.ts";
import { StrandedJobs } from "../workers/stranded-jobs.ts";
import type { SendWarning } from "../workers/warning-schedule.ts";

export interface WiringOptions extends Pick<
  Master,
  "identity" | "version" | "token" | "dialer" | "journalUrl" | "settings" | "log" | "clock"
> {
  /** The master's own folder. */
  readonly dir: string;
  /** Where the workers of the same data directory have their folders. */
  readonly workersDir?: string;
  readonly stores: Stores;
  readonly usage: Pick<UsageWatch, "usage" | "dispatchMax">;
  /** Overrides the memory that the master finds. */
  readonly memoryBytes?: number | undefined;
  readonly lostAfterMs?: number | undefined;
  readonly scalingTimes?: ScalingTimes | undefined;
  readonly loadState: () => Promise<LoadedState>;
  /** The addresses of other masters from outside the state: --join and the data directory. */
  readonly others: () => readonly string[];
  readonly neighbors?: Neighbors;
  readonly halt: (why: Error) => void;
}

/** The context that the functions below use to create their parts. */
interface Wiring extends WiringOptions, Pick<Master, "loop" | "metrics" | "nearest"> {
  /** Returns the complete master. It does not exist until `wire` returns, so call this only from inside a port. */
  readonly parts: () => Master;
  /** The addresses at which this process can dial the other masters. */
  readonly otherAddresses: () => readonly string[];
}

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
    // Health, the past and access
    metrics,
    series: new Series({ clock, peek: (see) => loop.peek(see) }),
    workerEnds: new WorkerEnds(clock),
    troubles: wireTroubles(wiring),
    losses: wireLosses(wiring),
    past: wirePast(wiring),
    refusals: new RefusalLog({ log, metrics }, clock),
  };
  stores.journal.follow?.(() => master.tail.look());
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
export function superviseParts(master: Master, closer: Closer): void {
  closer.defer(() => master.repairFiles.idle());
  closer.defer(() => master.loop.stop());
  closer.defer(() => master.repair.stop());
  closer.defer(() => master.tail.stop());
  closer.defer(() => master.memory.stop());
  closer.defer(() => master.leadership.stop());
  closer.defer(() => master.absences.stop());
  closer.defer(() => master.troubles.stop());
  closer.defer(() => master.series.stop());
  closer.defer(() => master.past.stop());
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

// ── storage ──────────────────────────────────────────────────────────────────────────────

function wireKeptLogs(wiring: Wiring): KeptLogs {
  const { identity, stores, token, dialer, parts, log, clock } = wiring;
  const store = stores.logStore;
  const others = () => sourcesAmong(wiring.otherAddresses(), parts());
  const refresh = () => parts().database?.logs.refresh();
  return new KeptLogs({ id: identity.id, store, token, dialer, others, refresh, log, clock });
}

function startRetention(master: Master): MasterRetention {
  master.retentionClock.beginAt(master.loop.peek(lastKnownWall) ?? master.clock.wall());
  return new MasterRetention({
    ...master,
    archiveLimit: () => archiveLimit(master),
    isArchiveCrowded: () => isArchiveCrowded(master),
    inputs: new InputRetention(master),
    logs: master.logStore,
  });
}

// ── deciding ─────────────────────────────────────────────────────────────────────────────

function loopPorts(options: WiringOptions, parts: () => Master, metrics: Metrics): LoopPorts {
  const { stores, usage, log, halt, clock } = options;
  const ofJournal = journalPorts(stores.journal, halt);
  const append = metrics.timed(ofJournal.append);
  const isStored = (hash: string) => stores.payloads.has(hash);
  const needsStore = stores.objects.database !== undefined;
  const isOnWorkers = (hash: string) => parts().blobs.has(hash);
  return {
    clock,
    log,
    ...ofJournal,
    defer: createDefer(clock),
    append(expected, batch, done) {
      const { stalls } = parts().troubles;
      stalls.appending(batch.index);
      append(expected, batch, (result) => {
        if (result.kind === "refused") stalls.refused();
        done(result);
      });
    },
    refusal() {
      const { refusal } = stores.journal;
      if (refusal) parts().troubles.stalls.withheld(parts().loop.durableIndex + 1);
      return refusal?.text;
    },
    appending: (index, isRenewal) => parts().peers.appending(index, isRenewal),
    look: (done) => parts().tail.look(done),
    perform(durable) {
      const { loop } = parts();
      const wrongBucket = loop.peek(({ store }) => checkBucket(store.bucket, stores.objects));
      if (wrongBucket) return halt(wrongBucket);
      perform(parts(), durable, halt);
      parts().keyWatch?.look();
      loop.peek((state) => {
        metrics.performed(state, durable, loop.leads);
        parts().workerEnds.performed(state, durable.effects);
        parts().troubles.evidence.performed(state, durable.effects);
        parts().troubles.progress.performed(state, durable.effects);
        if (durable.bytes.length > 0) parts().troubles.stalls.performed(state);
        if (loop.leads) traceQueued(state, durable);
      });
    },
    rebuild: (why) => void rebuild(options, parts(), why),
    stuck: () => parts().stoppedWriters?.stuck(),
    deposed: () => endTerm(parts()),
    mayHaveHiddenStandby: () => parts().leadership.mayHaveHiddenStandby,
    leaderElsewhere: () => parts().leadership.leaderElsewhere(),
    halt,
    admit(request, turn) {
      const admitted = admit(request, turn, isStored, isOnWorkers, needsStore);
      return "ok" in admitted ? admitted : parts().appPayloads.screen(turn.state, admitted);
    },
    get blobs() {
      return parts().blobs.facts;
    },
    retentionClock: stores.retentionClock,
    isArchiveCrowded: () => isArchiveCrowded(parts()),
    memory: () => parts().memory.masters(),
    dispatchMax: () => (parts().memory.mayDispatch() ? usage.dispatchMax() : 0),
    recalling: () => parts().sessions.recalls.recalling(),
    hostOf: (worker) => workerHost(parts(), worker),
    waits: () => parts().waits.ifAny(),
    runsApp: (worker) => parts().sessions.conditions.runsApp(worker),
    resting() {
      const { conditions, recalls } = parts().sessions;
      return conditions.resting(recalls.resting());
    },
  };
}

function endTerm({ tail, sessions, services, planner, store, database, waits }: Master): void {
  tail.resume();
  waits.clear();
  database?.logs.deposed();
  sessions.deposed();
  services.deposed();
  planner.stop();
  store?.deposed();
}

/** Any journal error halts the master, except for an unavailable engine, which the load waits for. */
async function rebuild(
  { loadState, log, halt }: WiringOptions,
  master: Master,
  why: string,
): Promise<void> {
  const { loop } = master;
  log.warn("rebuilding state", { why });
  master.losses.rememberPosition();
  try {
    await master.repairFiles.install();
    const loaded = await loadState();
    loop.adopt(loaded);
    loop.peek((state) => adopted(master, state));
    master.keyWatch?.look();
  } catch (error) {
    halt(asError(error));
  }
}

function wireMemory({ identity, memoryBytes, loop, stores, clock }: Wiring): MemoryBudget {
  const own = { master: identity.id, ...processMemory(memoryBytes) };
  return new MemoryBudget({ own, loop, archive: stores.archive, clock });
}

function wireWaits({ loop, parts }: Wiring): Pick<Master, "hub" | "waits"> {
  const waits = new WatchedWaits(() => loop.peek((state) => state), {
    isStarted: (worker, attempt) => parts().sessions.isStarted(worker, attempt),
    onReport: () => loop.poke(),
  });
  return { hub: new OutcomeHub(() => void loop.hurry()), waits };
}

function wireTail({ stores, loop, log, halt, clock }: Wiring): JournalTail {
  const { journal, archive } = stores;
  return new JournalTail({
    clock,
    log,
    loop,
    readAfter: (index, done) => void readInStep(journal, archive, index).then(done, done),
    highestHead: () => journal.highestHead,
    head: (done) => void journal.head().then(({ index }) => done(index), done),
    refusal: () => journal.refusal?.text,
    overtaken: (why) => loop.overtaken(why),
    halt,
  });
}

// ── other masters ────────────────────────────────────────────────────────────────────────

function wireLeadership(wiring: Wiring): Leadership {
  const { stores, loop, log, identity, token, dialer, halt, parts, clock } = wiring;
  const isBehindRouter = wiring.settings.publicUrl !== undefined;
  return new Leadership({
    clock,
    log,
    loop,
    identity,
    look: (done) => {
      const stopChecking = parts().stoppedWriters?.reading();
      lookNow(parts(), (answered) => {
        stopChecking?.();
        done(answered);
      });
    },
    headAt: () => parts().tail.headAt,
    gaps: () => parts().repair.gaps,
    live: () => standbysOf(parts()),
    ...(stores.journal.engine === "postgres" && {
      excusesSilence: () => parts().presence?.excusesSilence === true,
    }),
    isBehindRouter,
    unconfirmed: () => parts().unconfirmed,
    leaderCutMs: () => parts().peers.leaderCutMs(),
    askNamesake: (leader, done) => {
      const { presence } = parts();
      // A failed dial proves nothing there. If the leader is dead, its silence leads to the election.
      if (presence && isBehindRouter) return presence.askNamesake(() => done(true));
      const own = { token, dialer, journalId: stores.journal.journalId, identity };
      // Skip this master's own addresses. They were checked before it listened, and now it would only reach itself.
      const elsewhere = leader.addresses.filter((one) => !identity.addresses.includes(one));
      void namesakeAnswers(elsewhere, own).then(done, () => done(false));
    },
    halt,
    campaigning: () => parts().stoppedWriters?.campaigning(),
    survivesStopped: () => stores.journal.engine !== "sqlite" || identity.process !== undefined,
  });
}

function wireStoppedWriters(wiring: Wiring): StoppedWriters | undefined {
  const { stores, loop, log, identity, parts, clock } = wiring;
  const { journal } = stores;
  if (journal.engine !== "sqlite") return undefined;
  return new StoppedWriters({
    clock,
    log,
    isCandidate: () => loop.isCandidate,
    ready: () => !loop.leads && !loop.halted && !loop.rebuilding && loop.doubts === 0,
    silentMs: () => parts().leadership.silentMs(),
    look: (done) => lookNow(parts(), done),
    others: () =>
      loop.peek(({ masters }) =>
        [...masters.values()].flatMap(({ id, process: name }) =>
          id === identity.id || name === null ? [] : [{ id, process: name }],
        ),
      ),
    lockedBy: () => journal.lockedBy?.(),
    stopOf,
    kill: killNamed,
  });
}

/** Makes the tail read the journal. Calls `done(false)` if the journal did not answer. */
function lookNow({ tail, clock }: Master, done: (answered: boolean) => void): void {
  const asked = clock.now();
  tail.look(() => done(tail.answeredAt >= asked));
}

function wirePeers(
  wiring: Wiring,
): Pick<Master, "peers" | "presence" | "absences" | "router" | "reachWatch"> {
  const ports = peersPorts(wiring);
  return {
    peers: new Peers(ports),
    presence: wirePresence(wiring, ports),
    absences: wireAbsences(wiring),
    router: new RouterWatch(wiring.clock),
    reachWatch: new ReachWatch(wiring.clock),
  };
}

function peersPorts(wiring: Wiring): PeersPorts {
  const { stores, loop, log, identity, version, nearest, halt, parts, clock } = wiring;
  const disputes = new DigestDisputes({
    log,
    halt,
    loop: () => loop,
    live: () => standbysOf(parts()),
    refold: (index, done) => void stores.snapshots.refold(index).then(done, done),
  });
  return {
    clock,
    log,
    identity,
    version,
    tzdata: process.versions["tz"],
    levels: identity.levels,
    journalId: stores.journal.journalId,
    leads: () => (loop.leads ? loop.peek(({ term }) => term) : 0),
    term: () => loop.peek(({ term }) => term),
    level: () => loop.peek(({ featureLevel }) => featureLevel),
    standing: () => ({
      applied: loop.durableIndex,
      watermark: stores.archive.watermark,
      snapshot: stores.snapshots.newest,
      doubts: loop.doubts,
      wall: clock.wall(),
      troubles: parts().troubles.watch.offered(),
      ...(parts().losses.offered && { lost: parts().losses.offered }),
      ...(parts().repair.gaps && { gaps: parts().repair.gaps }),
      ...offeredReach(parts()),
      memoryBytes: parts().memory.own.bytes,
      heapBytes: parts().memory.own.heapBytes,
    }),
    heard: (workers) => loop.peek((state) => parts().sessions.hears(state, workers)),
    dial: (address, events) => peerDial(wiring)(nearest(address), events),
    onLeaderGone: (term) => parts().leadership.gone(term),
    onAppended: (notification) => parts().tail.notified(notification),
    onHello: ({ id, incarnation, addresses, levels }) => {
      const master = { id, incarnation, addresses, levels };
      loop.request({ kind: "joinMaster", ...master }, 256, () => {});
    },
    onStanding: (standby) => {
      const { memory, incarnation, isUnreachable } = standby;
      // An announcement may have been copied with the database, so only a connection counts.
      if (!isUnreachable) loop.peek((state) => confirmMaster(parts(), state, incarnation));
      if (memory) parts().memory.heard(memory);
      disputes.heard();
      stores.snapshots.standbysMoved();
      handOverIfCutOff(parts(), standby);
    },
    onGoodbye: (id) => parts().troubles.evidence.saidGoodbye(id),
    onHave: (standby, hashes, applied) => parts().copies.had(standby, hashes, applied),
    fetch: (hash, from, done) => parts().copies.fetch(hash, nearest(from), done),
    onRefused: (code, why) => {
      log.error("the master at the leader's address rejected this master", { code, why });
      parts().leadership.refused(code);
    },
  };
}

// ── workers ──────────────────────────────────────────────────────────────────────────────

function wireSessions(wiring: Wiring, blobs: Blobs, logs: LogRelay): WorkerSessions {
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
    onAhead: (...testimony) => parts().losses.report(...testimony),
    onLogChunk: (worker, chunk) => logs.chunk(worker, chunk),
    onWorkerGone: (worker) => logs.gone(worker),
  });
}

function portProbe({ identity, parts }: Wiring): BlobPorts["probe"] {
  const network: ProbePorts = {
    ownHost: () => (parts().tls ? hostOf(identity) : undefined),
    lookup: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
    ping,
  };
  return (port, done) => void probePort(port, network).catch(asError).then(done);
}

/** The host at which gang members can reach a worker. It is the one from which other workers fetch its blobs. */
function workerHost(master: Master, worker: number): string | undefined {
  const { sessions, loop, blobs, tls, identity } = master;
  const remote = sessions.remoteOf(worker);
  // A worker counts as connected only after its verdict, which is sent once its port has been probed.
  if (remote === undefined || !loop.peek((state) => sessions.isConnected(state, worker)))
    return undefined;
  const probed = blobs.term?.locations.membership.latest.get(worker)?.endpoint?.address;
  return reachableHost({ remote, probed, ownHost: tls ? hostOf(identity) : undefined });
}

// ── data ─────────────────────────────────────────────────────────────────────────────────

function wireBlobs(wiring: Wiring): Blobs {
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

function ownCopies({ identity, nearest, stores, parts }: Wiring): OwnCopies {
  return {
    id: identity.id,
    host: process.env["SKEIN_HOSTNAME"] || hostname(),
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
    hasRoom: (bytes) => parts().relay.hasRoom(bytes),
    take: (hash, size, done) => void parts().relay.take({ hash, size }).then(done),
  };
}

function wirePayloads(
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

// ── controllers ──────────────────────────────────────────────────────────────────────────

function wireServices(wiring: Wiring): Pick<Master, "services" | "pools"> {
  const { stores, loop, log, token, parts, scalingTimes: times = scalingTimes(), clock } = wiring;
  const services: Services = new Services({
    clock,
    log,
    loop,
    headTerm: (done) => headTerm(stores.journal, done),
    key: createHmac("sha256", token).update("skein key for calls").digest("base64url"),
    grant: ({ id, incarnation }, to) =>
      makeGrant(workerKey(token, id, incarnation), { to, what: "calls" }),
    onWaiting: (name) => scaler.wake(name),
  });
  const scaler = new ReplicaScaler({
    clock,
    loop,
    times,
    loadOf: (name) => services.loadOf(name),
    coresOf: (job, task) => parts().sessions.serving.coresOf(job, task),
    hasSilentGateway: () => services.term?.hasSilentGateway ?? true,
  });
  services.watch(() => scaler.changed());
  const isStopped = () => stopsWork(parts().usage());
  const lastCopiesOn = (worker: number) => parts().blobs.lastCopiesOn(worker);
  const isBuilding: PoolsPorts["isBuilding"] = (job, worker) =>
    parts().sessions.conditions.preparing(job, worker) !== undefined;
  return { services, pools: new Pools({ loop, times, isStopped, lastCopiesOn, isBuilding }) };
}

function wirePlanner({ usage, loop, clock }: Wiring): Planner {
  const isFull = () => usage.usage.share >= limits.refuseSubmitsAt;
  return new Planner({ clock, loop, newJobId, isFull });
}

// ── health and the past ──────────────────────────────────────────────────────────────────

function wireTroubles(wiring: Wiring): Troubles {
  const { identity, loop, metrics, dir, workersDir, log, parts, clock } = wiring;
  const sampleBacklog = backlogSampler(clock, wiring.stores.archive);
  const send: SendWarning = (worker, warning) => parts().sessions.sendTo(worker, warning);
  const [stranded, stallWarnings] = [new StrandedJobs(send), new StallWarnings(send)];
  const progress = new ProgressWatch({
    clock,
    activeAt: (...attempt) => parts().sessions.activity.lastAt(...attempt),
    isStarted: (...attempt) => parts().sessions.isStarted(...attempt),
    awaitedBy: (...task) => parts().waits.awaitedBy(...task),
    ailing: (state) => parts().sessions.conditions.ailing(state),
    recallDuration: (task) => archivedDuration(parts().archive, task, clock.wall()),
  });
  return watchTroubles({
    progress,
    clock,
    loop,
    log,
    metrics,
    own: identity.id,
    dataDir: workersDir === undefined ? dir : dirname(workersDir),
    ownDir: dir,
    sample(state) {
      sampleBacklog(state);
      parts().losses.look(state);
      const canCommit = !journalFailure(parts());
      progress.tick(state, loop.time(), { term: loop.leads ? state.term : 0, canCommit });
      if (!loop.leads) return;
      stranded.look(state, clock.now());
      stallWarnings.look(state, clock.now(), blockingStalls(state, loop.time(), progress));
    },
    live: () => standbysOf(parts()),
    problems: (state) => watchedProblems(parts(), state, loop.time()),
  });
}

function wireLosses({ identity, loop, dir, stores, log, parts, clock }: Wiring): LossWatch {
  const [database, live] = [databaseOf(stores.journal), () => parts().peers.live()];
  return new LossWatch({ clock, log, loop, own: identity.id, dir, database, live });
}

function wirePast({ identity, loop, dir, stores, log, parts, clock }: Wiring): PastClient {
  const { history, journal } = stores;
  return new PastClient({
    owner: { master: identity.id, dir, journalId: journal.journalId },
    clock,
    log,
    write: () => history.write(),
    present: () => ({
      index: history.added,
      wall: clock.wall(),
      isCurrent: loop.leads || parts().leadership.leaderElsewhere() !== undefined,
    }),
  });
}
