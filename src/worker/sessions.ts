// Sessions with all masters (W1): one connection each, dialled again for as long as the worker
// lives.
//
// The list starts with what the operator gave and grows by what masters say in their welcome. A
// master may be known by two addresses (localhost and a host name): by its id the second connection
// is recognised and kept back until the first is lost.
//
// No master is given up for good: one that refuses may be put right, and lead when the others are gone.

import { backoffMs } from "../lib/backoff.ts";
import type { Clock } from "../lib/clock.ts";
import type { Log } from "../lib/log.ts";
import type { MasterMessage, MasterWelcome, WorkerMessage } from "../protocol/messages.ts";
import {
  Connection,
  type ConnectionOutcome,
  type SessionNumber,
  type WorkerIdentity,
} from "./session.ts";

export interface SessionsOptions {
  /** http://host:port */
  readonly masters: readonly string[];
  readonly token: string | undefined;
  readonly identity: WorkerIdentity;
  readonly clock: Clock;
  readonly log: Log;
  readonly onMessages: (session: SessionNumber, messages: readonly MasterMessage[]) => void;
  readonly onClosed: (session: SessionNumber) => void;
  /** None of the masters will have this worker, and none has welcomed it in its life. */
  readonly onRefused: (refusal: Refusal) => void;
  /** A leader's journal lacks what this worker has seen. False: the worker goes on with another leader. */
  readonly onOlderCopy: (message: string) => boolean;
}

export interface Refusal {
  readonly code: string;
  readonly message: string;
}

type State = "waiting" | "dialling" | "open" | "kept back";

interface Master {
  readonly url: string;
  state: State;
  /** Its last word was a refusal. */
  refused: boolean;
  session: SessionNumber;
  connection: Connection | undefined;
  welcome: MasterWelcome | undefined;
  /** Dials since the last welcome. */
  openedAt: number;
  tries: number;
}

const dialBackoff = { firstMs: 100, maxMs: 2_000 };
/** One that refuses is dialled again after this long. */
const refusedMs = 30_000;
/** A connection that lived so long was a good one. */
const steadyMs = 1_000;
/** A worker follows no longer a list than this: more is a mistake of the one who sent it. */
const mastersMax = 64;

export class Sessions {
  readonly #o: SessionsOptions;
  readonly #masters = new Map<string, Master>();
  readonly #open = new Map<SessionNumber, Master>();
  #lastSession = 0;
  #wasWelcomed = false;
  #stopped = false;

  constructor(options: SessionsOptions) {
    this.#o = options;
  }

  start(): void {
    this.#follow(this.#o.masters);
  }

  send(session: SessionNumber, messages: readonly WorkerMessage[]): void {
    this.#open.get(session)?.connection?.send(messages);
  }

  /** Ends one session and dials that master again. */
  close(session: SessionNumber, reason: string): void {
    this.#open.get(session)?.connection?.close({ kind: "lost", reason });
  }

  bufferedBytes(session: SessionNumber): number {
    return this.#open.get(session)?.connection?.bufferedBytes ?? 0;
  }

  /** The masters' addresses: that of `first` before the others that answer, then the rest. */
  urls(first: SessionNumber | undefined): string[] {
    const rank = ({ session, state }: Master): number => {
      if (state === "open") return session === first ? 0 : 1;
      return 2;
    };
    return [...this.#masters.values()]
      .filter((master) => !master.refused && master.state !== "kept back")
      .toSorted((a, b) => rank(a) - rank(b))
      .map((master) => master.url);
  }

  /** Addresses of the masters that answer: that of `first` before the others. */
  openUrls(first: SessionNumber | undefined): string[] {
    const others = [...this.#open].filter(([session]) => session !== first);
    const leader = this.urlOf(first);
    const urls = others.map(([, { url }]) => url);
    return leader === undefined ? urls : [leader, ...urls];
  }

  urlOf(session: SessionNumber | undefined): string | undefined {
    return session === undefined ? undefined : this.#open.get(session)?.url;
  }

  /** What ends from here on stays ended. */
  dialNoMore(): void {
    this.#stopped = true;
  }

  /** Closes all; nothing is dialled again. */
  stop(reason: string): void {
    this.#stopped = true;
    for (const { connection } of this.#masters.values())
      connection?.close({ kind: "closed", reason });
  }

  #follow(masters: readonly string[]): void {
    for (const address of masters) this.#add(address, masters);
  }

  #add(address: string, newest: readonly string[]): void {
    const url = originOf(address);
    if (url === undefined) {
      this.#o.log.warn("ignored a master's address that is no URL", { address });
      return;
    }
    if (this.#masters.has(url)) return;
    if (this.#masters.size >= mastersMax) this.#forgetOld(newest);
    if (this.#masters.size >= mastersMax) return;
    const master: Master = {
      url,
      state: "waiting",
      refused: false,
      session: 0,
      connection: undefined,
      welcome: undefined,
      openedAt: 0,
      tries: 0,
    };
    this.#masters.set(url, master);
    this.#dial(master);
  }

  /** Makes room: what only older lists have, and nobody answers at, is of no use. */
  #forgetOld(newest: readonly string[]): void {
    const kept = new Set([...this.#o.masters, ...newest].map(originOf));
    for (const { url, state, connection } of this.#masters.values()) {
      if (state === "open" || kept.has(url)) continue;
      this.#masters.delete(url);
      connection?.close({ kind: "closed", reason: "the masters do not name it any more" });
    }
  }

  #dial(master: Master): void {
    if (this.#stopped || this.#masters.get(master.url) !== master) return;
    const session = ++this.#lastSession;
    const { token, identity, clock } = this.#o;
    master.state = "dialling";
    master.session = session;
    master.tries++;
    master.connection = new Connection({
      url: master.url,
      token,
      identity,
      clock,
      onWelcome: (welcome) => this.#welcomed(master, welcome),
      onMessages: (messages) => {
        for (const message of messages) {
          if (message.kind === "masters") this.#follow(message.masters);
        }
        this.#o.onMessages(session, messages);
      },
      onEnd: (outcome) => this.#ended(master, session, outcome),
    });
  }

  #welcomed(master: Master, welcome: MasterWelcome): ConnectionOutcome | undefined {
    for (const other of this.#open.values()) {
      if (other.welcome?.master.id !== welcome.master.id) continue;
      if (other.welcome.master.incarnation === welcome.master.incarnation) {
        return { kind: "closed", reason: `the same master as ${other.url}` };
      }
      // It has started anew: what is left of the old connection is a remnant.
      other.connection?.close({ kind: "lost", reason: "the master has started anew" });
    }
    this.#wasWelcomed = true;
    master.refused = false;
    master.state = "open";
    master.openedAt = this.#o.clock.now();
    master.welcome = welcome;
    this.#open.set(master.session, master);
    this.#o.log.info("connected to a master", { url: master.url, master: welcome.master.id });
    this.#follow(welcome.masters);
    return undefined;
  }

  #ended(master: Master, session: SessionNumber, outcome: ConnectionOutcome): void {
    const wasOpen = this.#open.delete(session);
    master.connection = undefined;
    if (wasOpen) this.#o.onClosed(session);
    if (this.#stopped) return;
    // One that is ended as soon as it is open is dialled more and more seldom.
    if (wasOpen && this.#o.clock.now() - master.openedAt > steadyMs) master.tries = 0;
    if (outcome.kind === "refused") this.#refused(master, outcome);
    else master.refused = false;
    if (outcome.kind === "lost") this.#tellLost(master, outcome.reason, wasOpen);
    if (outcome.kind === "closed") master.state = "kept back";
    else this.#dialLater(master);
    if (wasOpen) this.#release();
  }

  /** Dials that fail are told too, ever more seldom: who waits for this worker must see why it does nothing. */
  #tellLost({ url, tries }: Master, reason: string, wasOpen: boolean): void {
    const { log } = this.#o;
    const tell = tries > 1 && isToldAgain(tries);
    if (wasOpen) log.warn("lost a master", { url, reason });
    else log[tell ? "warn" : "debug"]("a master does not answer", { url, reason, tries });
  }

  #dialLater(master: Master): void {
    master.state = "waiting";
    const waitMs = master.refused ? refusedMs : backoffMs(master.tries, dialBackoff);
    this.#o.clock.after(waitMs, () => this.#dial(master));
  }

  /** With one connection gone, a second address of the same master may be all there is. */
  #release(): void {
    for (const master of this.#masters.values()) {
      if (master.state === "kept back") this.#dialLater(master);
    }
  }

  #refused(master: Master, { code, message }: Refusal): void {
    const { log, onRefused, onOlderCopy } = this.#o;
    if (code === "older_copy" && onOlderCopy(message)) return;
    const tell = !master.refused || isToldAgain(master.tries);
    master.refused = true;
    const { url } = master;
    log[tell ? "error" : "debug"]("a master refused this worker", { url, code, reason: message });
    // Whose id it is does not depend on the master one asks.
    const isFinal = code === "worker_id_in_use";
    const isAlone = !this.#wasWelcomed && [...this.#masters.values()].every((one) => one.refused);
    if (isFinal || isAlone) onRefused({ code, message });
  }
}

/** What happens again and again is told ever more seldom. */
function isToldAgain(tries: number): boolean {
  return Number.isInteger(Math.log2(tries));
}

/** http://host:port of a master's address; undefined when it is none. */
export function originOf(address: string): string | undefined {
  try {
    const { protocol, origin } = new URL(address);
    return protocol === "http:" || protocol === "https:" ? origin : undefined;
  } catch {
    // Not a URL: the caller says so.
    return undefined;
  }
}
