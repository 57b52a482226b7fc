// Creates the parts of a master and connects them. Their ports look up the other parts only when called.

import { dirname } from "node:path";
import type { ScalingTimes } from "../../autoscaler/times.ts";
import { isUsedBlob } from "../../core/data/users.ts";
import type { State } from "../../core/state.ts";
import { asError } from "../../lib/as-error.ts";
import { systemClock } from "../../lib/clock.ts";
import { networkId } from "../../lib/network-id.ts";
import { stopOf } from "../../lib/own-process.ts";
import { workerKey } from "../../payloads/transfer/grants.ts";
import { limits } from "../../protocol/limits.ts";
import { RefusalLog } from "../access/refusal-log.ts";
import { unseal } from "../access/sealing.ts";
import { farStandbys, portProbe, wireBlobs, workerHost } from "./blob-wiring.ts";
import { watchedProblems } from "../health/troubles/cluster-problems.ts";
import { newJobId } from "../api/jobs/submit.ts";
import type { Master, Stores } from "./parts.ts";
import type { Neighbors } from "../storage/disk/neighbors.ts";
import type { UsageWatch } from "../storage/disk/usage-watch.ts";
import { handOverIfCutOff } from "../masters/leading/hand-over.ts";
import { Hub } from "../deciding/hub.ts";
import { Absences } from "../masters/leading/absences.ts";
import { Disputes } from "../masters/leading/disputes.ts";
import { Leadership } from "../masters/leading/leadership.ts";
import { StoppedWriters } from "../masters/leading/stopped-writer.ts";
import { KeptLogs } from "../storage/logs/kept-logs.ts";
import { admit } from "../deciding/loop/admission.ts";
import { headTerm, journalPorts } from "../deciding/loop/journal-ports.ts";
import type { LoopPorts } from "../deciding/loop/loop-ports.ts";
import { Loop } from "../deciding/loop/loop.ts";
import { JournalTail } from "../deciding/loop/tail.ts";
import { Metrics } from "../health/metrics/metrics.ts";
import { traceQueued } from "../health/metrics/queued-spans.ts";
import { Series } from "../health/metrics/series.ts";
import { WorkerEnds } from "../health/metrics/worker-ends.ts";
import { PastClient } from "../past/past-client.ts";
import { PayloadCopies } from "../masters/payloads/payload-copies.ts";
import { peerDial } from "../masters/peers/peer-link.ts";
import { Peers } from "../masters/peers/peers.ts";
import { namesakeAnswers } from "../masters/peers/who-answers.ts";
import { adopted, perform } from "../deciding/perform.ts";
import { PeerFiles } from "../deciding/recovery/peer-files.ts";
import { Relay } from "../data/relay/relay.ts";
import type { LoadedState } from "../deciding/state-machine/state-machine.ts";
import { Planner } from "../controllers/schedules/planner.ts";
import { wireServices } from "./service-wiring.ts";
import { watchTroubles, type Troubles } from "../health/troubles/troubles.ts";
import { exitDial } from "../workers/exit-probe.ts";
import { LogRelay } from "../workers/log-relay.ts";
import { WorkerSessions } from "../workers/sessions.ts";

export interface WiringOptions extends Pick<
  Master,
  "identity" | "version" | "token" | "dialer" | "journalUrl" | "settings" | "log"
> {
  /** The master's own folder. */
  readonly dir: string;
  /** Where the workers of the same data directory have their folders. */
  readonly workersDir?: string;
  readonly stores: Stores;
  readonly usage: Pick<UsageWatch, "usage" | "dispatchMax">;
  readonly lostAfterMs?: number | undefined;
  readonly scalingTimes?: ScalingTimes | undefined;
  readonly loadState: () => Promise<LoadedState>;
  /** The addresses of other masters from outside the state: --join and the data directory. */
  readonly others: () => readonly string[];
  readonly neighbors?: Neighbors;
  readonly halt: (why: Error) => void;
}

export async function wire(options: WiringOptions): Promise<Master> {
  const { identity, version, token, dialer, settings, log, stores, dir } = options;
  const parts = () => master;
  const metrics = new Metrics();
  const ports = loopPorts(options, parts, metrics);
  const loop = new Loop(await options.loadState(), identity, ports);
  const blobs = wireBlobs({ ...options, loop }, parts);
  const logs = new LogRelay((worker, message) => parts().sessions.sendTo(worker, message));
  const peers = wirePeers(options, parts);
  const nearest = (address: string) =>
    loop.peek((state) => options.neighbors?.nearest(address, state, identity) ?? address);
  const known = () => loop.peek((state) => otherMasters(state, identity.id, options.others()));
  const others = () => [...new Set(known().map(nearest))];
  const master: Master = {
    ...stores,
    identity,
    version,
    token,
    tls: undefined,
    dialer,
    journalUrl: options.journalUrl,
    settings,
    log,
    startedWall: systemClock.wall(),
    isLeaving: false,
    usage: () => options.usage.usage,
    loop,
    tail: wireTail(options, loop),
    leadership: wireLeadership(options, loop, parts),
    stoppedWriters: wireStoppedWriters(options, loop, parts),
    peers,
    nearest,
    ...wirePayloads(options, { loop, peers, blobs, nearest }, others),
    sessions: wireSessions(options, { loop, logs, blobs }, parts),
    blobs,
    ...wireServices({ ...options, loop, journal: stores.journal }, parts),
    planner: wirePlanner(options, loop),
    absences: new Absences({
      clock: systemClock,
      loop,
      own: identity.id,
      live: () => peers.live(),
    }),
    hub: new Hub(),
    past: wirePast(options, parts),
    logs,
    keptLogs: new KeptLogs({ id: identity.id, store: stores.logStore, token, dialer, others, log }),
    files: new PeerFiles({ dir, journalId: stores.journal.journalId, archive: stores.archive }),
    series: new Series({ clock: systemClock, peek: (see) => loop.peek(see) }),
    workerEnds: new WorkerEnds(systemClock),
    troubles: wireTroubles(options, { loop, peers, metrics }, parts),
    metrics,
    refusals: new RefusalLog({ log, metrics }, systemClock),
  };
  stores.journal.follow?.(() => master.tail.look());
  stores.snapshots.serve(loop, { live: () => peers.live(), addresses: others });
  return master;
}

/** Passes the loaded state to all parts, and allows this master to stand for election. */
export function startParts(master: Master): void {
  master.leadership.start();
  master.loop.peek((state) => adopted(master, state));
}

function wirePast({ identity, dir, stores, log }: WiringOptions, parts: () => Master): PastClient {
  const { history, journal } = stores;
  return new PastClient({
    owner: { master: identity.id, dir, journalId: journal.journalId },
    clock: systemClock,
    log,
    written: () => history.written,
    present: () => ({
      index: history.added,
      wall: systemClock.wall(),
      isCurrent: parts().loop.leads || parts().leadership.leaderElsewhere() !== undefined,
    }),
  });
}

function wirePayloads(
  { stores, log, token, dialer, identity, dir, workersDir }: WiringOptions,
  { loop, peers, blobs, nearest }: Pick<Master, "loop" | "peers" | "blobs" | "nearest">,
  others: () => readonly string[],
): Pick<Master, "copies" | "relay"> {
  const copies = new PayloadCopies({
    clock: systemClock,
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
    others,
    index: () => loop.durableIndex,
    named: () => loop.peek(keptByMasters),
    blobs: {
      exist: () => loop.peek(({ copiesWanted }) => copiesWanted > 0),
      isUsed: (hash) => loop.peek((state) => isUsedBlob(state, hash)),
      hasRoom: (bytes): boolean => relay.hasRoom(bytes),
    },
  });
  const leader = () => {
    const known = loop.peek((state) => state.leader);
    const address = known?.id === identity.id ? undefined : known?.addresses[0];
    return address === undefined ? undefined : nearest(address);
  };
  const parts = { log, loop, payloads: stores.payloads, copies, blobs };
  const own = { dir, workersDir, retentionClock: stores.retentionClock };
  const relay: Relay = new Relay({ ...parts, ...own, token, dialer, leader });
  return { copies, relay };
}

function loopPorts(options: WiringOptions, parts: () => Master, metrics: Metrics): LoopPorts {
  const { stores, usage, log, halt } = options;
  const ofJournal = journalPorts(stores.journal, halt);
  const append = metrics.timed(ofJournal.append);
  const isStored = (hash: string) => stores.payloads.has(hash);
  const isOnWorkers = (hash: string) => parts().blobs.has(hash);
  return {
    clock: systemClock,
    log,
    ...ofJournal,
    append(expected, batch, done) {
      const { stalls } = parts().troubles;
      stalls.appending(batch.index);
      append(expected, batch, (result) => {
        if (result.kind === "refused") stalls.refused();
        done(result);
      });
    },
    look: (done) => parts().tail.look(done),
    perform(durable) {
      const { loop } = parts();
      perform(parts(), durable, halt);
      parts().keyWatch?.look();
      loop.peek((state) => {
        metrics.performed(state, durable, loop.leads);
        parts().workerEnds.performed(state, durable.effects);
        parts().troubles.evidence.performed(state, durable.effects);
        if (durable.bytes.length > 0) parts().troubles.stalls.performed(state);
        if (loop.leads) traceQueued(state, durable);
      });
    },
    rebuild: (why) => void rebuild(options, parts(), why),
    stuck: () => parts().stoppedWriters?.stuck(),
    deposed() {
      parts().sessions.deposed();
      parts().services.deposed();
      parts().planner.stop();
    },
    leaderElsewhere: () => parts().leadership.leaderElsewhere(),
    halt,
    admit: (request, turn) => admit(request, turn, isStored, isOnWorkers),
    get blobs() {
      return parts().blobs.facts;
    },
    retentionClock: stores.retentionClock,
    dispatchMax: () => usage.dispatchMax(),
    recalling: () => parts().sessions.recalls.recalling(),
    hostOf: (worker) => workerHost(parts(), worker),
    resting() {
      const { conditions, recalls } = parts().sessions;
      return conditions.resting(recalls.resting());
    },
  };
}

/** Any journal error halts the master, except for an unavailable engine, which the load waits for. */
async function rebuild(
  { loadState, log, halt }: WiringOptions,
  master: Master,
  why: string,
): Promise<void> {
  const { loop } = master;
  log.warn("the state is built again", { why });
  try {
    const loaded = await loadState();
    loop.adopt(loaded);
    loop.peek((state) => adopted(master, state));
    master.keyWatch?.look();
  } catch (error) {
    halt(asError(error));
  }
}

function wireTroubles(
  { identity, dir, workersDir, log }: WiringOptions,
  { loop, peers, metrics }: Pick<Master, "loop" | "peers" | "metrics">,
  parts: () => Master,
): Troubles {
  return watchTroubles({
    clock: systemClock,
    loop,
    log,
    metrics,
    own: identity.id,
    dataDir: workersDir === undefined ? dir : dirname(workersDir),
    live: () => peers.live(),
    problems: (state) => watchedProblems(parts(), state, loop.time()),
  });
}

function wirePlanner({ usage }: WiringOptions, loop: Loop): Planner {
  const isFull = () => usage.usage.share >= limits.refuseSubmitsAt;
  return new Planner({ clock: systemClock, loop, newJobId, isFull });
}

function wireTail({ stores, log, halt }: WiringOptions, loop: Loop): JournalTail {
  const { journal } = stores;
  return new JournalTail({
    clock: systemClock,
    log,
    loop,
    readAfter: (index, done) => void journal.readAfter(index).then(done, done),
    head: (done) => void journal.head().then(({ index }) => done(index), done),
    overtaken: (why) => loop.overtaken(why),
    halt,
  });
}

function wireLeadership(options: WiringOptions, loop: Loop, parts: () => Master): Leadership {
  const { stores, log, identity } = options;
  return new Leadership({
    clock: systemClock,
    log,
    loop,
    identity,
    look: (done) => lookNow(parts(), done),
    headAt: () => parts().tail.headAt,
    live: () => parts().peers.live(),
    leaderCutMs: () => parts().peers.leaderCutMs(),
    askNamesake: (leader, done) => {
      const { token, dialer } = options;
      const asks = { token, dialer, journalId: stores.journal.journalId, identity };
      // This master's own address was checked before it listened. Now it would only answer itself.
      const elsewhere = leader.addresses.filter((one) => !identity.addresses.includes(one));
      void namesakeAnswers(elsewhere, asks).then(done, () => done(false));
    },
    halt: options.halt,
    campaigning: () => parts().stoppedWriters?.campaigning(),
    survivesStopped: () => stores.journal.engine !== "sqlite" || identity.process !== undefined,
  });
}

function wireStoppedWriters(
  { stores, log, identity }: WiringOptions,
  loop: Loop,
  parts: () => Master,
): StoppedWriters | undefined {
  const { journal } = stores;
  if (journal.engine !== "sqlite") return undefined;
  return new StoppedWriters({
    clock: systemClock,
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
    kill: (pid) => void process.kill(pid, "SIGKILL"),
  });
}

/** Makes the tail read the journal. Calls `done(false)` if the journal did not answer. */
function lookNow({ tail }: Master, done: (answered: boolean) => void): void {
  const asked = systemClock.now();
  tail.look(() => done(tail.answeredAt >= asked));
}

function wireSessions(
  options: WiringOptions,
  { loop, logs, blobs }: Pick<Master, "loop" | "logs" | "blobs">,
  parts: () => Master,
): WorkerSessions {
  const { stores, log, version, identity, lostAfterMs } = options;
  return new WorkerSessions({
    clock: systemClock,
    log,
    loop,
    journalId: stores.journal.journalId,
    version,
    identity,
    lostAfterMs,
    headTerm: (done) => headTerm(stores.journal, done),
    blobs,
    forPort: ({ id, incarnation }) => {
      const { tls } = parts();
      const key = workerKey(options.token, id, incarnation);
      return { key, wall: systemClock.wall(), listens: Boolean(tls), ...(tls && { pin: tls.pin }) };
    },
    unseal: (name, sealed) => unseal(options.token, name, sealed),
    token: options.token,
    probe: portProbe(identity, parts),
    workAt: (replica) => parts().services.term?.workAt(replica),
    dial: exitDial(networkId()),
    onBraked: (silent) => handOverIfCutOff(parts(), silent),
    onForbidden: (detail, from) =>
      parts().refusals.add({ code: "forbidden", detail }, { what: "hello", ...from }),
    onLogChunk: (worker, chunk) => logs.chunk(worker, chunk),
    onWorkerGone: (worker) => logs.gone(worker),
  });
}

function wirePeers(options: WiringOptions, parts: () => Master): Peers {
  const { stores, log, identity, halt } = options;
  const disputes = new Disputes({
    log,
    halt,
    loop: () => parts().loop,
    live: () => parts().peers.live(),
    refold: (index, done) => void stores.snapshots.refold(index).then(done, done),
  });
  return new Peers({
    clock: systemClock,
    log,
    identity,
    version: options.version,
    tzdata: process.versions["tz"],
    levels: identity.levels,
    journalId: stores.journal.journalId,
    leads: () => (parts().loop.leads ? parts().loop.peek(({ term }) => term) : 0),
    term: () => parts().loop.peek(({ term }) => term),
    level: () => parts().loop.peek(({ featureLevel }) => featureLevel),
    standing: () => ({
      applied: parts().loop.durableIndex,
      watermark: stores.archive.watermark,
      snapshot: stores.snapshots.newest,
      doubts: parts().loop.doubts,
      wall: systemClock.wall(),
      troubles: parts().troubles.watch.offered(),
    }),
    heard: (workers) => parts().loop.peek((state) => parts().sessions.hears(state, workers)),
    dial: (address, events) => peerDial(options)(parts().nearest(address), events),
    onLeaderGone: (term) => parts().leadership.gone(term),
    onAppended: (index) => {
      if (index > parts().loop.appliedIndex) parts().tail.look();
    },
    onHello: ({ id, incarnation, addresses, levels }) => {
      const master = { id, incarnation, addresses, levels };
      parts().loop.request({ kind: "joinMaster", ...master }, 256, () => {});
    },
    onStanding: () => {
      disputes.heard();
      stores.snapshots.standbysMoved();
    },
    onGoodbye: (id) => parts().troubles.evidence.saidGoodbye(id),
    onHave: (standby, hashes, applied) => parts().copies.had(standby, hashes, applied),
    fetch: (hash, from, done) => parts().copies.fetch(hash, parts().nearest(from), done),
    onRefused: (code, why) => {
      log.error("the master at the leader's address refuses this one", { code, why });
      parts().leadership.refused(code);
    },
  });
}

/** A blob is yielded as undefined, so that the caller can pause in a long run of them. */
function* keptByMasters({ payloads }: State): Generator<string | undefined> {
  for (const [hash, { copies }] of payloads) yield copies === undefined ? hash : undefined;
}

/** The addresses of other masters: the leader's, then those in the state, then those known at startup. */
function otherMasters(
  { leader, masters }: State,
  own: string,
  named: readonly string[],
): readonly string[] {
  const known = [...(leader ? [leader] : []), ...masters.values()].filter(({ id }) => id !== own);
  const addresses = new Set([...known.flatMap((master) => master.addresses), ...named]);
  for (const address of masters.get(own)?.addresses ?? []) addresses.delete(address);
  return [...addresses];
}
