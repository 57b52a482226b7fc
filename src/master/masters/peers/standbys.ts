// The masters that have dialed this one: their identity, their progress, and when each was last heard.
//
// - A standby has one session. A newer one replaces the older.
// - Every connected master is notified when this master starts or stops leading.
// - A standby's report stays true until an entry of the journal invalidates it.

import type { CancelTimer } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import { peerProtocol } from "../../../protocol/peer-messages.ts";
import type {
  FromStandby,
  PeerAppended,
  PeerHello,
  PeerRefuse,
  PeerStanding,
  ToStandby,
} from "../../../protocol/peer-messages.ts";
import { commonProtocol, compareClocks, identityOf, progressOf, standbyOf } from "./peer-ports.ts";
import type { PeerConnection, PeersPorts, Standby } from "./peer-ports.ts";

interface Session {
  readonly connection: PeerConnection<ToStandby>;
  /** Null before hello. */
  standby: Standby | null;
  protocol: number;
  heardAt: number;
  /** The latest differences between its clock and this master's. */
  clocks: readonly number[];
}

/** One notification covers all batches within this time. */
const notifyMs = 5;
/** The most hashes in one message, so that many messages fit in a frame. */
const fetchMax = 1_024;
const clocksKept = 6;

export class Standbys {
  readonly #ports: PeersPorts;
  readonly #sessions = new Map<PeerConnection<ToStandby>, Session>();
  readonly #byId = new Map<string, Session>();
  /** The value of `leads()` that the standbys were last sent. */
  #leads = 0;
  #index = 0;
  #notified = 0;
  /** The index of this leader's latest batch, if that is a renewal. */
  #renewal: number | undefined;
  #cancelPause: CancelTimer | null = null;
  #heartbeatAt = 0;

  constructor(ports: PeersPorts) {
    this.#ports = ports;
  }

  get hasSessions(): boolean {
    return this.#sessions.size > 0;
  }

  live(): readonly Standby[] {
    if (this.#byId.size === 0 || this.#ports.leads() === 0) return [];
    const oldest = this.#ports.clock.now() - limits.suspectAfterMs;
    return [...this.#byId.values()]
      .flatMap(({ standby, heardAt }) => (standby && heardAt >= oldest ? [standby] : []))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  // ── outgoing messages ──────────────────────────────────────────────────────────────────

  /** Notifies the connected masters if this master has started or stopped leading. */
  leadsAgain(): void {
    const leads = this.#ports.leads();
    if (leads === this.#leads) return;
    this.#leads = leads;
    for (const session of [...this.#byId.values()]) this.#welcome(session);
  }

  appending(index: number, isRenewal: boolean): void {
    if (this.#renewal !== undefined && !isRenewal) this.#notifyAll({ isIdle: false });
    this.#renewal = isRenewal ? index : undefined;
  }

  notify(index: number): void {
    this.#index = Math.max(this.#index, index);
    if (this.#cancelPause || this.#byId.size === 0 || this.#ports.leads() === 0) return;
    this.#notifyAll(this.#index === this.#renewal ? { isIdle: true } : {});
    this.#cancelPause = this.#ports.clock.after(notifyMs, () => {
      this.#cancelPause = null;
      if (this.#index > this.#notified) this.notify(this.#index);
    });
  }

  fetch(id: string, hashes: readonly string[], after: number): boolean {
    const session = this.#byId.get(id);
    if (!session) return false;
    for (let at = 0; at < hashes.length; at += fetchMax) {
      session.connection.send([{ kind: "fetch", hashes: hashes.slice(at, at + fetchMax), after }]);
    }
    return true;
  }

  tick(stall: number): void {
    this.leadsAgain();
    const now = this.#ports.clock.now();
    for (const session of [...this.#sessions.values()]) {
      session.heardAt += stall;
      if (now - session.heardAt > limits.suspectAfterMs)
        this.#drop(session, "it stopped responding");
    }
    if (now - this.#heartbeatAt < limits.peerBeatMs) return;
    this.#heartbeatAt = now;
    if (this.#leads !== 0) return this.#notifyAll();
    for (const { connection } of this.#byId.values()) connection.send([]);
  }

  stop(reason: string): void {
    this.#cancelPause?.();
    for (const session of [...this.#sessions.values()]) {
      session.connection.send([{ kind: "goodbye", reason }]);
      this.#drop(session, reason);
    }
  }

  #notifyAll(news: Pick<PeerAppended, "isIdle"> = {}): void {
    this.#notified = this.#index;
    const stopped = this.#ports.stoppedAlerts?.() ?? [];
    const ofAlerts = stopped.length > 0 && { stopped };
    const notification = { kind: "appended", index: this.#index, ...news, ...ofAlerts } as const;
    for (const { connection } of this.#byId.values()) connection.send([notification]);
  }

  #welcome(session: Session): void {
    const leads = this.#ports.leads();
    const term = this.#ports.term();
    const { protocol, connection, standby } = session;
    // This master's election may have raised the level since the hello.
    const tooOld = standby && this.#refusalOfLevel(standby);
    if (tooOld) return this.#refuse(session, tooOld);
    const about = { protocol, ...identityOf(this.#ports), leads: leads !== 0, term };
    connection.send([{ kind: "welcome", ...about }]);
    if (leads === 0 || !standby) return;
    connection.send([{ kind: "appended", index: this.#index }]);
    this.#ports.onHello(standby);
  }

  // ── messages from standbys ─────────────────────────────────────────────────────────────

  opened(connection: PeerConnection<ToStandby>): void {
    const heardAt = this.#ports.clock.now();
    this.#sessions.set(connection, { connection, standby: null, protocol: 0, heardAt, clocks: [] });
  }

  received(connection: PeerConnection<ToStandby>, messages: readonly FromStandby[]): void {
    const session = this.#sessions.get(connection);
    if (!session) return;
    session.heardAt = this.#ports.clock.now();
    for (const message of messages) {
      if (!this.#sessions.has(connection)) return; // an earlier message ended the session
      this.#take(session, message);
    }
  }

  closed(connection: PeerConnection<ToStandby>): void {
    const session = this.#sessions.get(connection);
    if (session) this.#forget(session);
  }

  #take(session: Session, message: FromStandby): void {
    if (message.kind === "hello") return this.#greet(session, message);
    const { standby } = session;
    if (!standby) {
      const words = "The first message must be hello.";
      return this.#refuse(session, { kind: "refuse", code: "bad_request", message: words });
    }
    switch (message.kind) {
      case "standing":
        return this.#stands(session, standby, message);
      case "have":
        return this.#ports.onHave(standby, message.hashes, message.applied);
      case "goodbye":
        this.#ports.onGoodbye?.(standby.id);
        return this.#drop(session, message.reason);
      default:
        message satisfies never;
    }
  }

  #greet(session: Session, hello: PeerHello): void {
    // This process has dialed itself through an alias of the leader's address. It learns that from the welcome, whereas a
    // refusal would keep it from standing for election.
    const { identity } = this.#ports;
    if (hello.id === identity.id && hello.incarnation === identity.incarnation) {
      return this.#welcome(session);
    }
    const refusal = this.#refusalOf(hello);
    if (refusal) return this.#refuse(session, refusal);
    const { id } = hello;
    const older = this.#byId.get(id);
    if (older && older !== session)
      this.#drop(older, "replaced by a newer session from the same master");
    session.standby = standbyOf(hello, compareClocks(this.#ports, hello));
    session.protocol = commonProtocol(hello.protocol) ?? 0;
    this.#byId.set(id, session);
    this.leadsAgain();
    this.#welcome(session);
  }

  /** Returns why the two masters cannot be in one cluster, or undefined if they can. */
  #refusalOf(hello: PeerHello): PeerRefuse | undefined {
    const { identity, journalId, version } = this.#ports;
    const refuse = (code: string, message: string) => ({ kind: "refuse", code, message }) as const;
    if (commonProtocol(hello.protocol) === undefined) {
      const [min, max] = hello.protocol;
      const theirs = `Master ${hello.id} (${hello.version}) supports protocol versions ${min} to ${max}`;
      const own = `${identity.id} (${version}) supports ${peerProtocol.min} to ${peerProtocol.max}`;
      return refuse("protocol_version", `${theirs}, but ${own}. Upgrade the older one.`);
    }
    if (hello.journalId !== journalId) {
      const what = `Master ${hello.id} belongs to cluster ${hello.journalId}, but this is cluster ${journalId}.`;
      return refuse("foreign_journal", `${what} Point it at this cluster's journal.`);
    }
    const tooOld = this.#refusalOfLevel(hello);
    if (tooOld) return tooOld;
    if (hello.id === identity.id) {
      const what = `Two masters have the id ${hello.id}.`;
      return refuse("conflict", `${what} Give each a unique --id.`);
    }
    return undefined;
  }

  /** Such a master cannot lead (L11), so it must not count as a standby or be chosen for a hand-over. */
  #refusalOfLevel(other: Pick<Standby, "id" | "version" | "levels">): PeerRefuse | undefined {
    if (other.levels[1] >= this.#ports.level()) return undefined;
    const what = `Master ${other.id} runs ${other.version}, which cannot read what this cluster writes.`;
    const message = `${what} Upgrade it to ${this.#ports.version}.`;
    return { kind: "refuse", code: "protocol_version", message };
  }

  #refuse(session: Session, refusal: PeerRefuse): void {
    const { remote } = session.connection;
    this.#ports.log.warn("rejected a master", { remote, why: refusal.message });
    session.connection.send([refusal]);
    this.#drop(session, refusal.message);
  }

  #stands(session: Session, standby: Standby, said: PeerStanding): void {
    const difference = Math.round(said.wall - this.#ports.clock.wall());
    session.clocks = [...session.clocks.slice(1 - clocksKept), difference];
    // A delayed message makes its sender's clock appear behind, so the greatest difference is the most accurate.
    const clockMs = Math.max(...session.clocks);
    session.standby = { ...standby, ...progressOf(standby.id, said), clockMs };
    this.#ports.onStanding(session.standby);
  }

  #drop(session: Session, reason: string): void {
    this.#forget(session);
    session.connection.close(reason);
  }

  #forget(session: Session): void {
    this.#sessions.delete(session.connection);
    const id = session.standby?.id;
    if (id === undefined || this.#byId.get(id) !== session) return;
    this.#byId.delete(id);
  }
}
