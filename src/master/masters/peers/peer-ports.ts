// The types, ports and helpers that both ends of a connection between masters share.

import type { MasterMemory } from "../../../core/footprint.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { ArchiveGaps } from "../../../protocol/masters/archive-gaps.ts";
import { limits } from "../../../protocol/limits.ts";
import type { FeatureLevels } from "../../../protocol/model/cluster.ts";
import { peerProtocol } from "../../../protocol/peer-messages.ts";
import type {
  FromStandby,
  PeerAppended,
  PeerHello,
  PeerIdentity,
  PeerStanding,
  PeerAlert,
  ToStandby,
  WorkerReach,
} from "../../../protocol/peer-messages.ts";
import type { MasterIdentity } from "../../deciding/state-machine/state-machine.ts";

/** A standby's progress, as it last reported it. */
export interface StandbyProgress {
  readonly applied: number;
  /** The index up to which its archive is on disk. */
  readonly watermark: number;
  /** Index of its newest verified snapshot, or 0. */
  readonly snapshot: number;
  /** Index of a batch whose digest differs from the standby's even after a rebuild, or 0. */
  readonly doubts: number;
  readonly troubles?: readonly PeerAlert[];
  readonly gaps?: ArchiveGaps | undefined;
  readonly reach?: WorkerReach | undefined;
  readonly lost?: number | undefined;
}

export interface Standby extends StandbyProgress {
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly version: string;
  readonly tzdata?: string | undefined;
  /** The feature levels that it can read and write. */
  readonly levels: FeatureLevels;
  /** Its wall clock minus this master's. */
  readonly clockMs: number;
  /** Absent until the first report. */
  readonly memory?: MasterMemory;
  /** It has no connection to the leader, which knows it only from the database (L13). */
  readonly isUnreachable?: true;
}

/** One end of a connection between masters. It hides frames, sequence numbers and sockets. */
export interface PeerConnection<Message> {
  readonly remote: string;
  /** An empty list is a ping. Messages sent after `close` are dropped. */
  send(messages: readonly Message[]): void;
  /** Flushes queued messages first. */
  close(reason: string): void;
}

/** How an outgoing connection ended. */
export interface DialEnd {
  /**
   * `refused`: nothing listens there (ECONNREFUSED). `cut`: the connection had been open. `failed`: anything
   * else, including an unanswered handshake.
   */
  readonly how: "refused" | "cut" | "failed";
  readonly reason: string;
}

/** No event fires from within `dial`. `ended` fires last and once, but not after `close`. */
export interface DialEvents {
  opened(): void;
  /** Called once per frame. A ping has no messages. */
  received(messages: readonly ToStandby[]): void;
  ended(end: DialEnd): void;
}

export interface PeersPorts {
  readonly clock: Clock;
  readonly log: Log;
  /** `addresses` may be filled in later. They are read when hello is sent. */
  readonly identity: MasterIdentity;
  readonly version: string;
  readonly tzdata?: string | undefined;
  readonly levels: FeatureLevels;
  readonly journalId: string;
  /** The term in which this master leads, or 0. */
  leads(): number;
  /** The term of this master's state. */
  term(): number;
  /** The feature level of this master's state. */
  level(): number;
  standing(): Omit<PeerStanding, "kind">;
  dial(address: string, events: DialEvents): PeerConnection<FromStandby>;
  /** Standby: there is evidence that this term's leader no longer leads. Called once per term. */
  onLeaderGone(term: number): void;
  /** Standby: called on each tick while another master leads. */
  onFollowing?(isLinked: boolean): void;
  /** Standby: the journal has grown to this index. */
  onAppended(notification: PeerAppended): void;
  /** Leader: the keys of the open alerts that it no longer finds. */
  stoppedAlerts?(): readonly string[];
  /** Leader: a standby sent hello, or was already connected when this master was elected. */
  onHello(standby: Standby): void;
  /** Leader: a standby reported its progress. */
  onStanding(standby: Standby): void;
  /** Leader: a standby has said goodbye, so it did not die. */
  onGoodbye?(id: string): void;
  /** Leader: a standby has fsynced these payloads. `applied` was its index at the time. */
  onHave(standby: Standby, hashes: readonly string[], applied: number): void;
  /** Standby: copies a payload from that address. `done(true)` means that it is fsynced here now. */
  fetch(hash: string, from: string, done: (ok: boolean) => void): void;
  /** Standby: the leader refused this master. A repeated message is reported once. */
  onRefused(code: string, message: string): void;
}

type Identified = Pick<
  PeersPorts,
  "identity" | "version" | "tzdata" | "levels" | "journalId" | "clock"
>;

export function helloOf(ports: Identified): PeerHello {
  const protocol = [peerProtocol.min, peerProtocol.max] as const;
  return {
    kind: "hello",
    protocol,
    ...identityOf(ports),
    addresses: [...ports.identity.addresses],
  };
}

/** A standby that has not reported any progress yet. */
export function standbyOf(hello: PeerHello, clockMs: number): Standby {
  const { id, incarnation, addresses, version, tzdata, levels } = hello;
  const nothing = { applied: 0, watermark: 0, snapshot: 0, doubts: 0 };
  return { id, incarnation, addresses, version, tzdata, levels, clockMs, ...nothing };
}

export function progressOf(
  master: string,
  said: PeerStanding,
): StandbyProgress & Pick<Standby, "memory"> {
  const { applied, watermark, snapshot, doubts, troubles, gaps, reach, lost } = said;
  const { memoryBytes: bytes, heapBytes } = said;
  const memory = { master, bytes, heapBytes };
  return { applied, watermark, snapshot, doubts, troubles, gaps, reach, lost, memory };
}

export function identityOf(ports: Identified): PeerIdentity {
  const { identity, version, tzdata, levels, journalId, clock } = ports;
  const { id, incarnation } = identity;
  const wall = Math.floor(clock.wall());
  return { id, incarnation, version, levels, journalId, wall, ...(tzdata && { tzdata }) };
}

/** Returns the other master's clock minus this one's, and warns if they differ too much (T1). */
export function compareClocks(ports: PeersPorts, other: PeerIdentity): number {
  const clockMs = Math.round(other.wall - ports.clock.wall());
  if (Math.abs(clockMs) > limits.clockSkewMs) {
    const what = "clock skew detected between masters; synchronize their clocks with NTP";
    ports.log.warn(what, { master: other.id, differenceMs: clockMs });
  }
  return clockMs;
}

/** The highest protocol version that both masters support, if any. */
export function commonProtocol([min, max]: readonly [number, number]): number | undefined {
  const common = Math.min(max, peerProtocol.max);
  return common >= Math.max(min, peerProtocol.min) ? common : undefined;
}
