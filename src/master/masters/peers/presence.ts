// Lets masters on PostgreSQL know of each other when they share nothing but the database (L13). A standby without a
// connection to the leader writes its `hello` and `standing` into a row, and the leader reads those rows.
//
// - An announced standby is a full member: the leader renews its lease for it, counts it for the feature level, and
//   may name it as successor. Nothing is ever requested from it, so nothing waits for it.
// - Like a message between masters, an announcement decides nothing. A lost one costs at most an election.
// - Only a successful read changes what the leader believes, so an outage of the database makes nobody absent.

import type {
  AnnouncementRow,
  AnnouncementTable,
} from "../../../journal/postgres/announcements.ts";
import { unlessAborted } from "../../../lib/abort.ts";
import { Deadline, restTickMs, timeoutSignal } from "../../../lib/deadline.ts";
import { limits } from "../../../protocol/limits.ts";
import type { FromStandby } from "../../../protocol/peer-messages.ts";
import { checkFromStandby } from "./peer-checks.ts";
import { helloOf, progressOf, standbyOf, type PeersPorts, type Standby } from "./peer-ports.ts";

export interface PresencePorts extends Omit<
  PeersPorts,
  "onHello" | "term" | "dial" | "fetch" | "onLeaderGone" | "onAppended" | "onHave" | "onRefused"
> {
  readonly table: AnnouncementTable;
  /** Standby: whether it has a connection to the leader. */
  isLinked(): boolean;
  hasLinkedStandbys(): boolean;
  /** Whether the state lists this process among the masters. */
  isMember(master: Pick<Standby, "id" | "incarnation">): boolean;
  /** Since when the journal has responded without interruption. */
  steadySince(): number;
  /** Whether this master has a public address. Masters are then expected to be out of each other's reach. */
  readonly isBehindRouter: boolean;
  refusals(): Refusals;
  /** Leader: called after each read. */
  onRead(standbys: readonly AnnouncedStandby[]): Promise<void>;
}

/** What a standby reports about the router's requests (L14). */
export interface Refusals {
  /** The ages of its latest refusals. */
  readonly refusedMs: readonly number[];
  /** How often it has handed over because the router or the workers reached only another master. */
  readonly yields: number;
  /** Whether it handed over because the workers could not reach it, and has not led since (L8). */
  readonly wasCutOff?: boolean | undefined;
}

export interface AnnouncedStandby extends Standby, Refusals {
  /** How long it has had no connection to a leader. */
  readonly apartMs: number;
}

/** The JSON of a row. */
interface Announcement extends Refusals, Pick<AnnouncedStandby, "apartMs"> {
  readonly messages: readonly FromStandby[];
}

/** A leader with this master's id, which may be an earlier process or a live one elsewhere. */
interface Namesake {
  readonly askedAt: number;
  readonly onAlive: () => void;
}

/** Within this time, a leader reads a new row or retries a failed append, and then appends within its lease. */
export const noticeMs = restTickMs + limits.standAfterMs;
/** An older row is that of a master that is down. A write may queue behind bulk data, so this is generous. */
const freshMs = 5_000;
/** A standby connects to a new leader within this time, if it can reach it at all. */
const connectMs = 1_000;
const stopMs = 1_000;

export class Presence {
  readonly #ports: PresencePorts;
  readonly #ticks: Deadline;
  #read: { readonly term: number; readonly standbys: readonly AnnouncedStandby[] } | undefined;
  #hasRow = false;
  /** When this standby first tried to announce itself to a leader that does not list it as a member. */
  #nonMemberSince = Infinity;
  #apartSince: number | undefined;
  #namesake: Namesake | undefined;
  #isFailing = false;

  constructor(ports: PresencePorts) {
    this.#ports = ports;
    this.#ticks = new Deadline(ports.clock, () => void this.#tick());
  }

  /** Call this once this master listens, and whenever it is elected. */
  wake(): void {
    this.#ticks.within(0);
  }

  /** Says goodbye, so that the leader does not report this master as down. */
  async stop(): Promise<void> {
    this.#ticks.stop();
    if (!this.#hasRow) return;
    const written = this.#write({ kind: "goodbye", reason: "master stopping" });
    this.#hasRow = false;
    await this.#tried(unlessAborted(written, timeoutSignal(this.#ports.clock, stopMs)));
  }

  /** The announced standbys. Undefined unless this master leads and has read the rows in its term. */
  get standbys(): readonly AnnouncedStandby[] | undefined {
    return this.#read?.term === this.#ports.leads() ? this.#read.standbys : undefined;
  }

  /** Whether this standby has been unable to connect to a leader. */
  get isApart(): boolean {
    return this.#apartMs > connectMs && !this.#ports.isLinked();
  }

  get #apartMs(): number {
    const now = this.#ports.clock.now();
    return Math.floor(now - (this.#apartSince ?? now));
  }

  /** Whether a live leader knows of this standby, or has had the time to learn of it. */
  get isNoticed(): boolean {
    const { clock, identity, isBehindRouter } = this.#ports;
    // On a private network, a leader that cannot be reached is most likely dead, so the failover gets no extra margin.
    const waitMs = isBehindRouter ? noticeMs : limits.standAfterMs;
    return this.#ports.isMember(identity) || clock.now() - this.#nonMemberSince >= waitMs;
  }

  /** Whether the leader's silence is expected: it believes that it is alone, or the database has just recovered. */
  get excusesSilence(): boolean {
    if (this.#ports.isLinked()) return false;
    return !this.isNoticed || this.#ports.clock.now() - this.#ports.steadySince() < noticeMs;
  }

  /** Calls `onAlive` if another process with this master's id responds to its announcement with one of its own (M1). */
  askNamesake(onAlive: () => void): void {
    this.#namesake = { askedAt: this.#ports.clock.now(), onAlive };
  }

  /** Writes this master's row. It never rejects. */
  announce(): Promise<void> {
    return this.#tried(this.#write({ kind: "standing", ...this.#ports.standing() }));
  }

  async #tick(): Promise<void> {
    const { clock, identity } = this.#ports;
    const term = this.#ports.leads();
    const lacksLink = term === 0 && !this.#ports.isLinked();
    this.#apartSince = lacksLink ? (this.#apartSince ?? clock.now()) : undefined;
    if (term === 0) await this.#standBy();
    else await this.#tried(this.#readRows(term));
    if (this.#ports.isMember(identity)) this.#nonMemberSince = Infinity;
    else this.#nonMemberSince = Math.min(this.#nonMemberSince, clock.now());
    this.#ticks.byTick(this.#periodMs());
  }

  #periodMs(): number {
    if (this.#ports.leads() === 0 || this.standbys?.length !== 0) return limits.peerBeatMs;
    // A leader with standbys renews its lease anyway, so a newcomer can wait longer.
    return this.#ports.hasLinkedStandbys() ? 2 * restTickMs : restTickMs;
  }

  async #standBy(): Promise<void> {
    if (!this.#ports.isLinked()) await this.announce();
    else if (this.#hasRow) await this.#tried(this.#withdraw());
    if (this.#namesake) await this.#tried(this.#probe(this.#namesake));
  }

  async #probe({ askedAt, onAlive }: Namesake): Promise<void> {
    const { clock, table } = this.#ports;
    const askedMs = clock.now() - askedAt;
    if (askedMs > freshMs) this.#namesake = undefined;
    else if (this.#hasNamesake(await table.read(), askedMs)) onAlive();
  }

  #hasNamesake(rows: readonly AnnouncementRow[], withinMs: number): boolean {
    const { id, incarnation } = this.#ports.identity;
    return rows
      .filter(({ ageMs }) => ageMs < withinMs)
      .map(parse)
      .some(
        ({ hello, last }) =>
          hello?.id === id && hello.incarnation !== incarnation && last?.kind === "standing",
      );
  }

  #write(message: FromStandby): Promise<void> {
    const messages = [helloOf(this.#ports), message];
    const apartMs = this.#apartMs;
    const announcement: Announcement = { messages, apartMs, ...this.#ports.refusals() };
    this.#hasRow = true;
    return this.#ports.table.write(JSON.stringify(announcement));
  }

  async #withdraw(): Promise<void> {
    await this.#ports.table.withdraw();
    this.#hasRow = false;
  }

  async #readRows(term: number): Promise<void> {
    const { table } = this.#ports;
    const rows = await table.read();
    if (this.#ports.leads() !== term) return;
    // A master that has restarted has two rows, and the newer one counts.
    const oldestFirst = rows.toSorted((a, b) => b.ageMs - a.ageMs);
    const found = oldestFirst.flatMap((row) => this.#take(row) ?? []);
    const standbys = [...new Map(found.map((standby) => [standby.id, standby])).values()];
    this.#read = { term, standbys };
    for (const standby of standbys) this.#ports.onStanding(standby);
    await this.#ports.onRead(standbys);
    if (this.#hasNamesake(rows, freshMs)) await this.announce();
    // This does not wait, because the next read must not queue behind bulk data.
    if (rows.some(({ ageMs }) => ageMs > freshMs)) void this.#tried(table.prune(freshMs));
  }

  /** Returns the standby of a row, if that is live and may be a member. */
  #take(row: AnnouncementRow): AnnouncedStandby | undefined {
    const { clock, identity } = this.#ports;
    const { ageMs } = row;
    if (ageMs > freshMs) return undefined;
    const { hello, last, apartMs, refusedMs, yields, wasCutOff } = parse(row);
    if (!hello || hello.id === identity.id) return undefined;
    if (last?.kind === "goodbye" && this.#ports.isMember(hello)) this.#ports.onGoodbye?.(hello.id);
    if (last?.kind !== "standing" || hello.levels[1] < this.#ports.level()) return undefined;
    return {
      ...standbyOf(hello, Math.round(hello.wall + ageMs - clock.wall())),
      ...progressOf(hello.id, last),
      isUnreachable: true,
      apartMs,
      yields,
      wasCutOff,
      refusedMs: refusedMs.map((ms) => ms + ageMs),
    };
  }

  /** The next tick tries again. */
  async #tried(work: Promise<void>): Promise<void> {
    try {
      await work;
      this.#isFailing = false;
    } catch (error) {
      const text = "failed to contact other masters through the database; retrying";
      if (!this.#isFailing) this.#ports.log.info(text, { error });
      this.#isFailing = true;
    }
  }
}

function parse({ text }: AnnouncementRow) {
  // Only masters write these rows, and the messages are checked as on a connection.
  const { messages, ...rest } = JSON.parse(text) as Announcement;
  const [first, last] = checkFromStandby(messages);
  return { ...rest, hello: first?.kind === "hello" ? first : undefined, last };
}
