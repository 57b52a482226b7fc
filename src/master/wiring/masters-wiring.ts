// Connects the parts that deal with other masters: elections, peer connections, and who is present or away.

import { announcementTable } from "../../journal/postgres/announcements.ts";
import { databaseOf } from "../../journal/postgres/database.ts";
import { killNamed, stopOf } from "../../lib/own-process.ts";
import { confirmMaster } from "../deciding/perform.ts";
import { AbsentMasters } from "../masters/leading/absences.ts";
import { DigestDisputes } from "../masters/leading/disputes.ts";
import {
  handOverIfBypassed,
  handOverIfCutOff,
  offeredReach,
} from "../masters/leading/hand-over.ts";
import { IsolationWatch } from "../masters/leading/isolation-watch.ts";
import { Leadership } from "../masters/leading/leadership.ts";
import { ReachWatch } from "../masters/leading/reach-watch.ts";
import { RouterWatch } from "../masters/leading/router-watch.ts";
import { StoppedWriters } from "../masters/leading/stopped-writer.ts";
import { isLinked, standbysOf } from "../masters/peers/addresses.ts";
import { peerDial } from "../masters/peers/peer-link.ts";
import type { PeersPorts, Standby } from "../masters/peers/peer-ports.ts";
import { Peers } from "../masters/peers/peers.ts";
import { Presence } from "../masters/peers/presence.ts";
import { namesakeAnswers } from "../masters/peers/who-answers.ts";
import type { Wiring } from "./context.ts";
import type { Master } from "./parts.ts";
import { warmUp } from "./warm-up.ts";

export function wireLeadership(wiring: Wiring): Leadership {
  const { stores, loop, log, identity, token, dialer, halt, parts, clock } = wiring;
  const isBehindRouter = wiring.settings.publicUrl !== undefined;
  return new Leadership({
    clock,
    log,
    loop,
    identity,
    poll: (done) => {
      const stopChecking = parts().stoppedWriters?.reading();
      pollNow(parts(), (answered) => {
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
      // Behind a router, a failed dial proves nothing. If the leader is dead, its silence leads to an election.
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

export function wireStoppedWriters(wiring: Wiring): StoppedWriters | undefined {
  const { stores, loop, log, identity, parts, clock } = wiring;
  const { journal } = stores;
  if (journal.engine !== "sqlite") return undefined;
  return new StoppedWriters({
    clock,
    log,
    isCandidate: () => loop.isCandidate,
    ready: () => !loop.leads && !loop.halted && !loop.rebuilding && loop.disputedIndex === 0,
    silentMs: () => parts().leadership.silentMs(),
    poll: (done) => pollNow(parts(), done),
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
function pollNow({ tail, clock }: Master, done: (answered: boolean) => void): void {
  const asked = clock.now();
  tail.poll(() => done(tail.answeredAt >= asked));
}

export function wirePeers(
  wiring: Wiring,
): Pick<Master, "peers" | "presence" | "absences" | "router" | "reachWatch" | "isolationWatch"> {
  const { clock, log, loop, parts } = wiring;
  const ports = peersPorts(wiring);
  return {
    peers: new Peers(ports),
    presence: wirePresence(wiring, ports),
    absences: wireAbsences(wiring),
    router: new RouterWatch(clock),
    reachWatch: new ReachWatch(clock),
    isolationWatch: new IsolationWatch({
      clock,
      log,
      loop,
      leadership: () => parts().leadership,
      reach: () => offeredReach(parts()).reach,
    }),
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
    standing: () => standingOf(wiring),
    dial(address, events) {
      // Only a standby dials another master.
      warmUp();
      return peerDial(wiring)(nearest(address), events);
    },
    onLeaderGone: (term) => {
      // The election's connection opens during the reads that precede it.
      stores.journal.prepareAppend?.();
      parts().leadership.gone(term);
    },
    onFollowing: (isConnected) => {
      const { isolationWatch, presence } = parts();
      // An announcement in the database serves as well as a connection.
      if (isConnected || presence) isolationWatch.connected();
      else isolationWatch.separated();
    },
    onAppended: (notification) => {
      parts().tail.notified(notification);
      parts().health.monitor.heardStopped(notification.stopped);
    },
    stoppedAlerts: () => parts().health.monitor.stopped,
    onHello: ({ id, incarnation, addresses, levels }) => {
      parts().isolationWatch.connected();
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
    onGoodbye: (id) => parts().health.evidence.saidGoodbye(id),
    onHave: (standby, hashes, applied) => parts().copies.had(standby, hashes, applied),
    fetch: (hash, from, done) => parts().copies.fetch(hash, nearest(from), done),
    onRefused: (code, why) => {
      log.error("the master at the leader's address rejected this master", { code, why });
      parts().leadership.refused(code);
    },
  };
}

function standingOf({ stores, loop, clock, parts }: Wiring): ReturnType<PeersPorts["standing"]> {
  const { health, lostCommits, repair, memory } = parts();
  return {
    applied: loop.durableIndex,
    watermark: stores.archive.watermark,
    snapshot: stores.snapshots.newest,
    doubts: loop.disputedIndex,
    wall: clock.wall(),
    troubles: health.monitor.offered(),
    ...(lostCommits.offered && { lost: lostCommits.offered }),
    ...(repair.gaps && { gaps: repair.gaps }),
    ...offeredReach(parts()),
    memoryBytes: memory.own.bytes,
    heapBytes: memory.own.heapBytes,
  };
}

function wireAbsences({ loop, identity, stores, parts, clock }: Wiring): AbsentMasters {
  const excuseOf = (id: string) => parts().health.evidence.excuseOf(id);
  return new AbsentMasters({
    clock,
    loop,
    own: identity.id,
    live() {
      const { presence } = parts();
      return presence && !presence.standbys ? undefined : standbysOf(parts());
    },
    ...(stores.journal.engine === "postgres" && { excuseOf }),
  });
}

function wirePresence(
  { loop, identity, stores, parts, settings }: Wiring,
  ports: PeersPorts,
): Presence | undefined {
  const database = databaseOf(stores.journal);
  if (!database) return undefined;
  const isMember = ({ id, incarnation }: Pick<Standby, "id" | "incarnation">) =>
    loop.peek(({ masters }) => masters.get(id)?.incarnation === incarnation);
  return new Presence({
    ...ports,
    table: announcementTable(database, identity.incarnation),
    isLinked: () => isLinked(parts()),
    hasLinkedStandbys: () => parts().peers.live().length > 0,
    isMember,
    steadySince: () => parts().tail.steadySince,
    isBehindRouter: settings.publicUrl !== undefined,
    refusals: () => parts().router.refusals(),
    onRead(announced) {
      for (const standby of standbysOf(parts())) if (!isMember(standby)) ports.onHello(standby);
      return handOverIfBypassed(parts(), announced);
    },
  });
}
