// One incarnation of a master: its start, its end, and its incoming connections.

import { levelsWith } from "../../src/core/masters/feature-level.ts";
import { onNextTick } from "../../src/lib/deadline.ts";
import type {
  LoadedState,
  MasterIdentity,
} from "../../src/master/deciding/state-machine/state-machine.ts";
import type { WorkerConnection } from "../../src/master/workers/session-ports.ts";
import type { SentMessage, WorkerMessage } from "../../src/protocol/messages.ts";
import { Ground } from "./ground.ts";
import { SimJournal } from "./journal.ts";
import type { MasterMachine, Parts } from "./master-parts.ts";
import { Framed, pingMs, type Link, type Side } from "./network.ts";
import { acceptPeer } from "./peer-links.ts";
import { Process } from "./process.ts";
import type { World } from "./world.ts";

const handOverMs = 2_000;

export class MasterLife {
  readonly process: Process;
  readonly journal: SimJournal;
  readonly identity: MasterIdentity;
  readonly master: MasterMachine;
  /** Undefined until the state is loaded. The master accepts no connections before that. */
  parts: Parts | undefined;
  /** Installs a repaired archive at the next rebuild. */
  install: (() => void) | undefined;
  /** The open connections of workers that came with a token of their own, and its hash. */
  readonly tokensOfSessions = new Map<WorkerConnection, string>();
  readonly #world: World;
  readonly #links = new Map<Link, Side>();

  constructor(world: World, master: MasterMachine, life: number) {
    this.#world = world;
    this.master = master;
    const { timeline, random } = world;
    const name = `${master.id}#${life}`;
    const startedAt = random.clock.between(0, 1_000_000);
    this.process = new Process(name, timeline, { startedAt, rate: master.clockRate });
    const { id, address } = master;
    const incarnation = random.ids.hex(16);
    const by = `${id} ${incarnation}`;
    this.journal = new SimJournal(world, master.engine, this.process, by);
    const named = processOf(master.boots, life);
    const levels = levelsWith(world.levelCap);
    this.identity = { id, incarnation, addresses: [address], levels, ...named };
    timeline.trace(`${name} starts`);
  }

  begin(wire: (grounded: LoadedState) => Parts): void {
    this.ground((grounded) => {
      const { index } = grounded.state;
      this.#world.timeline.trace(`${this.process.name} stands at index ${index}`);
      this.parts = wire(grounded);
      this.parts.begin();
    });
  }

  ground(done: (grounded: LoadedState) => void): void {
    const { process, journal, master, identity } = this;
    const { incarnation } = identity;
    const halt = (why: Error) => master.halt(why);
    Ground.begin({ world: this.#world, master, incarnation, process, journal, done, halt });
  }

  /** Handles SIGTERM as hand-over.ts and a real shutdown do. */
  leave(done: () => void): void {
    const { parts } = this;
    if (!parts) return done();
    const hasOthers = parts.loop.leads && parts.peers.live().length > 0;
    const until = this.process.clock.now() + handOverMs;
    parts.leadership.leave(() => this.#handedOver(parts, hasOthers ? until : 0, done));
  }

  #handedOver(parts: Parts, until: number, done: () => void): void {
    const { clock } = this.process;
    const another = !parts.loop.leads && parts.loop.peek(({ leader }) => leader !== null);
    if (clock.now() < until && !another) {
      return void clock.after(10, () => this.#handedOver(parts, until, done));
    }
    parts.peers.stop("the master ends");
    parts.sessions.stop();
    // Allow a moment for the last messages to go out.
    this.process.later(20, "exit", done);
  }

  /** The process is dead. */
  end(how: "drop" | "vanish"): void {
    for (const [link, side] of this.#links) link[how](side);
    this.#links.clear();
  }

  /** Registers a connection that ends with this process. */
  holds(link: Link, side: Side): void {
    this.#links.set(link, side);
  }

  acceptPeer(link: Link): void {
    this.holds(link, "listener");
    if (this.parts) acceptPeer(this.#world, link, this.parts.peers);
  }

  acceptWorker(link: Link, token: string | undefined): void {
    this.holds(link, "listener");
    const { parts } = this;
    if (!parts) return;
    if (token !== undefined) {
      // This stands in for the auth check. Sometimes it admits an ended token, as if that had ended a moment later.
      const known = parts.loop.peek(({ tokens }) => tokens.get(token));
      if (!known || (known.ended && this.#world.random.tokens.chance(0.7)))
        return link.drop("listener");
    }
    const end = new WorkerEnd(this.#world, this, parts, link, token);
    link.listen("listener", end);
  }
}

/** The master's end of a worker's connection. It stands in for session-server.ts. */
class WorkerEnd implements WorkerConnection {
  readonly remote = "worker";
  readonly #world: World;
  readonly #life: MasterLife;
  readonly #parts: Parts;
  readonly #link: Link;
  readonly #framed: Framed<SentMessage, WorkerMessage>;
  #cancelPing = () => {};

  constructor(world: World, life: MasterLife, parts: Parts, link: Link, token?: string) {
    this.#world = world;
    this.#life = life;
    this.#parts = parts;
    this.#link = link;
    this.#framed = new Framed(world, link, "listener");
    if (token !== undefined) life.tokensOfSessions.set(this, token);
    parts.sessions.opened(this, token);
    this.#ping();
  }

  #ping(): void {
    const { clock } = this.#life.process;
    const ping = () => {
      if (!this.#parts.sessions.rests(this)) this.#framed.send([]);
      this.#ping();
    };
    // Rests need the ticks of a real master. The other seeds keep the timing with which they were recorded.
    this.#cancelPing = this.#world.rests
      ? onNextTick(clock, pingMs, ping)
      : clock.after(pingMs, ping);
  }

  send(messages: readonly SentMessage[]): void {
    if (messages.length > 0) this.#framed.send(messages);
  }

  close(): void {
    this.#life.tokensOfSessions.delete(this);
    this.#link.close("listener");
  }

  receive(bytes: Uint8Array): void {
    const { sessions } = this.#parts;
    const messages = this.#framed.read(bytes);
    sessions.heard(this);
    this.#checkToken();
    for (const message of messages) sessions.received(this, message);
  }

  /** A session must not outlive a frame that arrives after this master knows that its token has ended. */
  #checkToken(): void {
    const open = this.#life.tokensOfSessions;
    const token = open.get(this);
    if (token === undefined) return;
    this.#parts.loop.read(
      ({ tokens }) => tokens.get(token)?.ended === null,
      (valid) =>
        this.#world.check(valid || !open.has(this), `D9: the ended token ${token} is heard`),
    );
  }

  closed(reason: string): void {
    this.#life.tokensOfSessions.delete(this);
    this.#cancelPing();
    this.#parts.sessions.closed(this, reason);
  }
}

/**
 * The kernel's name for this process. A reboot reuses the pid, and some systems report nothing. The name
 * proves nothing about earlier incarnations, so no master may rely on it.
 */
function processOf(boots: number, life: number): Pick<MasterIdentity, "process"> {
  if (life % 3 === 0) return {};
  return { process: { pid: 7, started: String(life), machine: `boot ${boots}` } };
}
