// The parts of a master, wired as in src/master/wiring, but synchronously and over the simulated journal and network:
// the real loop, tail, leadership, peers, sessions and client watch.

import { noBlobs } from "../../src/core/data/blob-facts.ts";
import { silentLog, type Log } from "../../src/lib/log.ts";
import { ClientWatch } from "../../src/master/api/jobs/client-watch.ts";
import { handOverIfCutOff, offeredReach } from "../../src/master/masters/leading/hand-over.ts";
import { OutcomeHub } from "../../src/master/deciding/hub.ts";
import { AbsentMasters } from "../../src/master/masters/leading/absences.ts";
import { DigestDisputes } from "../../src/master/masters/leading/disputes.ts";
import {
  IsolationWatch,
  type IsolationPorts,
} from "../../src/master/masters/leading/isolation-watch.ts";
import { Leadership } from "../../src/master/masters/leading/leadership.ts";
import { ReachWatch } from "../../src/master/masters/leading/reach-watch.ts";
import { admit } from "../../src/master/deciding/loop/admission.ts";
import type { Durable } from "../../src/master/deciding/loop/loop-ports.ts";
import { Loop } from "../../src/master/deciding/loop/loop.ts";
import { ReadGate } from "../../src/master/deciding/loop/read-gate.ts";
import { JournalTail } from "../../src/master/deciding/loop/tail.ts";
import { Peers } from "../../src/master/masters/peers/peers.ts";
import { adopted, perform as performDurable } from "../../src/master/deciding/perform.ts";
import type { LoadedState } from "../../src/master/deciding/state-machine/state-machine.ts";
import { Planner } from "../../src/master/controllers/schedules/planner.ts";
import { WorkerSessions } from "../../src/master/workers/sessions.ts";
import { masterBlobs } from "./data/master-blobs.ts";
import { MasterCopies } from "./data/master-copies.ts";
import type { MasterLife } from "./master-life.ts";
import type { Parts } from "./master-parts.ts";
import { checkElected, wireRepair } from "./master-repair.ts";
import { MasterStore } from "./objects/master-store.ts";
import { dialPeer } from "./peer-links.ts";
import { bundle } from "./plans.ts";
import { masterServices } from "./services/master-services.ts";
import { stallAlerts, wireProgress } from "./stalls/progress.ts";
import { watchIn } from "./alerts.ts";
import type { World } from "./world.ts";

/** The wait for an address that never answers. Other addresses refuse at once. */
const namesakeMs = 500;

export function wireMaster(world: World, life: MasterLife, grounded: LoadedState): Parts {
  const { process, identity, master } = life;
  const { clock } = process;
  const log = world.log(process.name);
  const loop = createLoop(world, life, grounded, () => parts);
  const tail = createTail(life, loop, log);
  const leadership = createLeadership(life, { loop, tail, log }, () => parts);
  const headTerm = headTermFor(life);
  const machine = world.data?.places?.machineOf(master.id);
  const copies = world.data && machine && new MasterCopies(world.data, life, machine);
  const withBlobs = world.data && { blobs: masterBlobs(world.data, life, loop, copies) };
  const sessions: WorkerSessions = new WorkerSessions({
    clock,
    log,
    loop,
    journalId: world.store.journalId,
    version: "0.0.0",
    identity,
    headTerm,
    dial: ({ address }, done) => world.dialWorker({ node: master.id, process }, address, done),
    forPort: () => ({ key: "", wall: 0, listens: false }),
    onLogChunk: () => {},
    onWorkerGone: () => {},
    ...withBlobs,
  });
  const peers = createPeers(world, life, () => parts, copies);
  void new AbsentMasters({ clock, loop, own: identity.id, live: () => peers.live() });
  watchHealth(world, life, loop, () => parts);
  const watch = new ClientWatch({ master: { loop, log: silentLog }, clock });
  const begin = () => {
    life.journal.follow(() => tail.poll());
    leadership.start();
    loop.peek((state) => adopted(parts, state));
  };
  const newJobId = () => world.random.ids.hex(16);
  const parts: Parts = {
    ...simulatedStores(world, life, copies),
    ...withBlobs,
    ...(world.services && masterServices(world.services, { clock, log, loop, headTerm })),
    ...(world.objects && { store: new MasterStore(world.objects, process, loop) }),
    ...(world.work && { planner: new Planner({ clock, loop, newJobId, isFull: () => false }) }),
    loop,
    tail,
    leadership,
    ...watchReach({ clock, log, loop }, () => parts),
    repair: wireRepair(world, life, loop),
    peers,
    sessions,
    watch,
    gate: new ReadGate({ clock, loop, headTerm }),
    progress: wireProgress(clock, sessions),
    begin,
    log,
  };
  return parts;
}

function watchReach(
  ports: Pick<IsolationPorts, "clock" | "log" | "loop">,
  parts: () => Parts,
): Pick<Parts, "reachWatch" | "isolationWatch"> {
  const leadership = () => parts().leadership;
  const reach = () => offeredReach(parts()).reach;
  return {
    reachWatch: new ReachWatch(ports.clock),
    isolationWatch: new IsolationWatch({ ...ports, leadership, reach }),
  };
}

function createLeadership(
  life: MasterLife,
  { loop, tail, log }: Pick<Parts, "loop" | "tail" | "log">,
  parts: () => Parts,
): Leadership {
  return new Leadership({
    clock: life.process.clock,
    log,
    loop,
    identity: life.identity,
    poll: (done) => pollNow(life, tail, done),
    headAt: () => tail.headAt,
    gaps: () => parts().repair.gaps,
    live: () => parts().peers.live(),
    leaderCutMs: () => parts().peers.leaderCutMs(),
    // A machine runs one incarnation at a time, so no other process answers at its address.
    askNamesake: (_leader, done) => findNobody(life, done),
    halt: (why) => life.master.halt(why),
    campaigning: () => {},
    survivesStopped: () => true,
  });
}

function watchHealth(
  world: World,
  life: MasterLife,
  loop: Parts["loop"],
  parts: () => Parts,
): void {
  const stalls = () => (world.stalls ? stallAlerts(parts()) : []);
  if (world.alerts) watchIn(life.process.clock, loop, life.identity.id, stalls);
}

function findNobody({ master, process }: MasterLife, done: (answers: boolean) => void): void {
  const ms = master.boots % 2 === 0 ? namesakeMs : 1;
  process.later(ms, "nobody else answers", () => done(false));
}

function pollNow(life: MasterLife, tail: JournalTail, done: (answered: boolean) => void): void {
  const asked = life.process.clock.now();
  tail.poll(() => done(tail.answeredAt >= asked));
}

function headTermFor({ journal }: MasterLife) {
  return (done: (term: number | Error) => void) =>
    journal.head((head) => done(head instanceof Error ? head : head.term));
}

function createTail(life: MasterLife, loop: Loop, log: Log): JournalTail {
  const { process, journal, master } = life;
  return new JournalTail({
    clock: process.clock,
    log,
    loop,
    readAfter: (index, done) => journal.readAfter(index, done, true),
    // Only some engines tell it.
    highestHead: () => (master.boots % 2 === 0 ? undefined : journal.highestHead),
    head: (done) => journal.head((head) => done(head instanceof Error ? head : head.index)),
    overtaken: (why) => loop.overtaken(why),
    halt: (why) => master.halt(why),
  });
}

/** The history is not simulated, and snapshots are made by the world (disk.ts). */
function simulatedStores(world: World, { journal, master }: MasterLife, copies?: MasterCopies) {
  const freed = async (index: number, hashes: readonly string[], unneeded = hashes) => {
    if (world.leader === master) for (const hash of unneeded) world.data?.withMasters.delete(hash);
    copies?.freed(index, hashes, unneeded);
  };
  return {
    journal: { trim: async (below: number) => journal.trim(below) },
    archive: master.disk.archive,
    history: { add: () => {} },
    snapshots: { appended: () => {} },
    copies: { elected: () => copies?.spread.reset(), freed },
    hub: new OutcomeHub(),
  };
}

function createLoop(
  world: World,
  life: MasterLife,
  grounded: LoadedState,
  parts: () => Parts,
): Loop {
  const { process, identity, master, journal } = life;
  const halt = (why: Error) => master.halt(why);
  const retentionClock = world.data?.places?.machineOf(master.id).boot(process, grounded.state);
  const loop: Loop = new Loop(grounded, identity, {
    ...(retentionClock && { retentionClock }),
    clock: process.clock,
    log: world.log(process.name),
    append: (expected, batch, done) =>
      journal.append(expected, batch, (result) => {
        if (result instanceof Error) halt(result);
        else done(result);
      }),
    read: (index, done) => journal.read(index, done),
    appending: (index, isRenewal) => parts().peers.appending(index, isRenewal),
    deciding: (effects) => parts().sessions.deciding(effects),
    poll: (done) => parts().tail.poll(done),
    defer: (fire) => process.later(0, "turn", fire),
    newBatchId: () => world.random.ids.hex(32),
    perform: (durable) => perform(world, life, parts(), durable),
    rebuild: (why) => {
      world.timeline.trace(`${process.name} builds its state again: ${why}`);
      life.install?.();
      life.ground((anew) => {
        world.corruption?.rebuilt(life);
        loop.adopt(anew);
        loop.peek((state) => adopted(parts(), state));
      });
    },
    stuck: () => {},
    deposed: () => {
      world.timeline.trace(`${process.name} leads no more`);
      parts().tail.resume();
      parts().sessions.deposed();
      parts().services?.deposed();
      parts().planner?.stop();
      parts().store?.deposed();
    },
    isApart: () => parts().isolationWatch.isApart,
    leaderElsewhere: () => parts().leadership.leaderElsewhere(),
    halt,
    admit(request, turn) {
      const { data, objects } = world;
      if (objects && request.kind === "keep") {
        return admit(request, turn, (hash) => objects.onMasters.has(hash), undefined, true);
      }
      if (!data) return request;
      const isStored = (hash: string) => hash === bundle || data.isWithMaster(master.id, hash);
      return admit(request, turn, isStored, (hash) => parts().blobs?.has(hash) === true);
    },
    get blobs() {
      return parts().blobs?.facts ?? noBlobs;
    },
    memory: () => world.apps?.rooms?.memory ?? [],
    dispatchMax: () => world.dispatchMax,
    recalling: () => parts().sessions.recalls.recalling(),
    resting: () => parts().sessions.conditions.resting(parts().sessions.recalls.resting()),
  });
  return loop;
}

function createPeers(
  world: World,
  life: MasterLife,
  parts: () => Parts,
  copies?: MasterCopies,
): Peers {
  const { process, identity, master } = life;
  const caller = { node: master.id, process };
  const disputes = new DigestDisputes({
    log: world.log(process.name),
    loop: () => parts().loop,
    live: () => parts().peers.live(),
    refold: (index, done) => {
      const ms = world.random.disk.float() * 2_000;
      process.later(ms, "refold", () => done(master.disk.refold(index)));
    },
    halt: (why) => master.halt(why),
  });
  return new Peers({
    clock: process.clock,
    log: world.log(process.name),
    identity,
    version: "0.0.0",
    levels: identity.levels,
    journalId: world.store.journalId,
    leads: () => (parts().loop.leads ? parts().loop.peek(({ term }) => term) : 0),
    term: () => parts().loop.peek(({ term }) => term),
    level: () => parts().loop.peek(({ featureLevel }) => featureLevel),
    standing: () => ({
      applied: parts().loop.durableIndex,
      watermark: master.disk.archive.watermark,
      snapshot: master.disk.newest?.index ?? 0,
      doubts: parts().loop.disputedIndex,
      wall: Math.floor(process.clock.wall()),
      troubles: [],
      memoryBytes: 2 ** 40,
      heapBytes: 2 ** 40,
      ...(parts().repair.gaps && { gaps: parts().repair.gaps }),
      ...offeredReach(parts()),
    }),
    dial: (address, events) => {
      const target = world.masterAt(address);
      return dialPeer(world, {
        caller,
        target,
        accept: (link) => target.life?.acceptPeer(link),
        events,
        made: (link) => life.holds(link, "dialler"),
      });
    },
    onLeaderGone: (term) => parts().leadership.gone(term),
    onFollowing: (isLinked) =>
      isLinked ? parts().isolationWatch.connected() : parts().isolationWatch.separated(),
    onAppended: (notification) => parts().tail.notified(notification),
    onHello: ({ id, incarnation, addresses, levels }) => {
      parts().isolationWatch.connected();
      const request = { kind: "joinMaster", id, incarnation, addresses, levels } as const;
      parts().loop.request(request, 256, () => {});
    },
    onStanding: (standby) => {
      disputes.heard();
      handOverIfCutOff({ ...parts(), clock: process.clock }, standby);
    },
    onHave: (standby, hashes, applied) => copies?.spread.had(standby, hashes, applied),
    fetch: (hash, _from, done) => copies?.fetch(hash, done),
    onRefused: (_code, message) => world.fail(`${process.name} was refused: ${message}`),
  });
}

function perform(world: World, life: MasterLife, parts: Parts, durable: Durable): void {
  parts.loop.peek((state) => world.replicas.performed(life, state, durable));
  if (durable.elected && world.damage?.victim !== life.master)
    checkElected(world, life, parts.loop);
  performDurable(parts, durable, (why) => life.master.halt(why));
  parts.loop.peek((state) => parts.progress.performed(state, durable.effects));
  world.tokens.performed(life, durable.effects);
}
