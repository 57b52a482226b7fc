// The connections between masters: a standby's link to the leader (leader-link.ts) and a leader's standbys
// (standbys.ts). The simulator runs this same code. See docs/internals/protocol-of-masters.md.
//
// Owns: which masters are connected and live, and the progress that each reported.
// Does not own: when to stand (leadership.ts), sockets (peer-server.ts, peer-link.ts), payloads
// (payload-spread.ts).
//
// - No message here decides anything. It notifies, gives evidence, or unblocks a trim or a payload.
// - A standby dials only the leader of the last applied `elected`.
// - A standby is live while it has a session and was heard within `suspectAfterMs`.
// - A stall of this process extends its timeouts (L7).

import type { Leader } from "../../../core/state.ts";
import { Deadline } from "../../../lib/deadline.ts";
import { limits } from "../../../protocol/limits.ts";
import type { FromStandby, ToStandby } from "../../../protocol/peer-messages.ts";
import { LeaderLink } from "./leader-link.ts";
import type { PeerConnection, PeersPorts, Standby } from "./peer-ports.ts";
import { Standbys } from "./standbys.ts";

export type { Standby, StandbyProgress } from "./peer-ports.ts";

export class Peers {
  readonly #link: LeaderLink;
  readonly #standbys: Standbys;
  /** It is not set while this master is alone. */
  readonly #ticks: Deadline;

  constructor(ports: PeersPorts) {
    this.#link = new LeaderLink(ports);
    this.#standbys = new Standbys(ports);
    this.#ticks = new Deadline(ports.clock, (lateMs) => this.#tick(lateMs));
  }

  /** Points the link at the state's current leader, which may be this master or null. */
  followed(leader: Leader | null): void {
    this.#link.followed(leader);
    this.#standbys.leadsAgain();
    this.#keepTicking();
  }

  /** Call this before each append, so that the standbys of an idle leader resume polling in time. */
  appending(index: number, isRenewal: boolean): void {
    this.#standbys.appending(index, isRenewal);
  }

  /** Notifies the standbys that the journal has grown to this index. */
  appended(index: number): void {
    this.#standbys.notify(index);
  }

  /** This leader's live standbys, sorted by id. Empty on a standby. */
  live(): readonly Standby[] {
    return this.#standbys.live();
  }

  /**
   * Asks a standby to copy payloads once it has applied `after`. It confirms through `onHave`. Returns false
   * if the standby has no session.
   */
  fetch(standby: string, hashes: readonly string[], after: number): boolean {
    return this.#standbys.fetch(standby, hashes, after);
  }

  /** Time since the connection to the leader was cut. Infinity while it is open, or if it never was. */
  leaderCutMs(): number {
    return this.#link.cutMs();
  }

  /** Time since the leader was last heard. Infinity without a connection. */
  leaderHeardMs(): number {
    return this.#link.heardMs();
  }

  // ── incoming connections ───────────────────────────────────────────────────────────────

  opened(connection: PeerConnection<ToStandby>): void {
    this.#standbys.opened(connection);
    this.#keepTicking();
  }

  /** Called once per frame. A ping has no messages. */
  received(connection: PeerConnection<ToStandby>, messages: readonly FromStandby[]): void {
    this.#standbys.received(connection, messages);
  }

  closed(connection: PeerConnection<ToStandby>): void {
    this.#standbys.closed(connection);
  }

  /** Sends goodbye on every connection and closes it. */
  stop(reason: string): void {
    this.#ticks.stop();
    this.#link.stop(reason);
    this.#standbys.stop(reason);
  }

  #keepTicking(): void {
    if (this.#link.hasLeader || this.#standbys.hasSessions) this.#ticks.within(peerTickMs);
  }

  #tick(lateMs: number): void {
    const stall = lateMs > peerTickMs ? lateMs : 0;
    this.#keepTicking();
    this.#link.tick(stall);
    this.#standbys.tick(stall);
  }
}

/** How often timeouts and progress are checked. */
const peerTickMs = limits.peerBeatMs / 2;
