// A leader's blobs on the real core and a hand clock. The test speaks for the workers.

import { createHash } from "node:crypto";
import { Cluster } from "../../../core/cluster.fixture.ts";
import type { Request } from "../../../core/machine.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import type { BlobNews, BlobOrder, WorkerStock } from "../../../protocol/data/blob-messages.ts";
import { inBlocks, packHashes, unpackHashes } from "../../../protocol/data/hash-block.ts";
import type { BlobLink, BlobPorts } from "./blob-ports.ts";
import { Blobs } from "./blobs.ts";

export const size = 100_000;
export const hashOf = (n: number): string => createHash("sha256").update(`${n}`).digest("hex");
export const hashesOf = (count: number): string[] =>
  Array.from({ length: count }, (_, n) => hashOf(n));

export interface Joining {
  readonly has?: readonly string[];
  readonly made?: readonly string[];
  readonly host?: string;
  readonly zone?: string;
  readonly roomBytes?: number;
  readonly declined?: boolean;
  readonly temporary?: boolean;
}

export class World {
  /** The blobs that the master finds once it looks into the folders of stopped workers. */
  inFolders: readonly string[] = [];
  readonly clock = new HandClock();
  readonly core = new Cluster();
  readonly master = { has: new Set<string>(), hasRoom: true, host: "m", isTemporary: false };
  /** What a standby on another machine has confirmed, if there is such a standby. */
  standby: Set<string> | undefined;
  readonly ports = new Map<string, "refuses" | "silent">();
  readonly requests: Request[] = [];
  /** Set this to hold reads back, as a batch in flight does. */
  heldReads: (() => void)[] | undefined;
  readonly blobs: Blobs;
  term = 0;

  constructor(store?: BlobPorts["store"]) {
    this.blobs = new Blobs({ ...this.#ports(), store });
    this.elect();
  }

  elect(): void {
    this.blobs.elected(++this.term);
  }

  pass(ms: number): void {
    this.clock.pass(ms);
    this.core.time = 1_000 + this.clock.now();
  }

  join(id: string, joining: Joining = {}): Speaker {
    const speaker = new Speaker(this, id, joining);
    this.pass(1);
    return speaker;
  }

  /** Makes the journal use these blobs. */
  use(hashes: readonly string[], copies: 1 | 2 = 2): void {
    const { state } = this.core;
    for (const hash of hashes)
      state.payloads.set(hash, { uses: 1, freeSince: -1, bundle: false, copies });
    state.copiesWanted += copies * hashes.length;
  }

  freeByEntry(hash: string): void {
    this.core.state.payloads.delete(hash);
    this.blobs.term?.freed([hash]);
  }

  holders(hash: string): string[] {
    return this.blobs
      .copiesOf(hash)
      .map(({ id }) => id)
      .toSorted();
  }

  #ports(): BlobPorts {
    const { clock, core, master } = this;
    let found: readonly string[] = [];
    return {
      clock,
      log: silentLog,
      loop: {
        time: () => 1_000 + clock.now(),
        peek: (select) => select(core.state),
        poke: () => {},
        read: (select, done) => {
          const read = () => done(select(core.state, core.time));
          if (this.heldReads) this.heldReads.push(read);
          else read();
        },
        request: (request, _bytes, done) => {
          this.requests.push(request);
          done(core.ask(request));
        },
      },
      master: {
        id: "m1",
        get host() {
          return master.host;
        },
        get isTemporary() {
          return master.isTemporary;
        },
        farStandbys: () => (this.standby ? ["m2"] : []),
        isOnFarStandby: (hash) => this.standby?.has(hash) ?? false,
        address: () => "http://m1",
        size: (hash) => (master.has.has(hash) ? size : undefined),
        finds: (hash) => found.includes(hash),
        workersChanged: () => void (found = this.inFolders),
        hasRoom: () => master.hasRoom,
        take: (hash, _size, done) =>
          void clock.after(10, () => {
            master.has.add(hash);
            this.standby?.add(hash);
            done(true);
          }),
      },
      isSilent: () => false,
      probe: ({ id }, done) => {
        if (this.ports.get(id) === "silent") return;
        done(this.ports.has(id) ? new Error("it does not answer") : { address: `http://${id}` });
      },
      grant: ({ id }, to, what) => `${to} ${what} ${id}`,
    };
  }
}

type WithoutTerm<News> = News extends BlobNews ? Omit<News, "term"> : never;
const room = { bytes: 1e12, percent: 10 };

/** One session of a worker. */
export class Speaker implements BlobLink {
  readonly remote = "192.0.2.1:1";
  readonly id: string;
  readonly number: number;
  verdict: boolean | undefined;
  #told: BlobOrder[] = [];
  readonly #world: World;
  readonly #term: number;

  constructor(world: World, id: string, joining: Joining) {
    const {
      has = [],
      made = [],
      host = id,
      zone,
      roomBytes = room.bytes,
      declined = false,
      temporary = false,
    } = joining;
    [this.#world, this.id, this.#term] = [world, id, world.term];
    for (const hash of made) this.made(hash);
    const labels = zone === undefined ? {} : { zone };
    this.number = world.core.worker(id, undefined, { hostname: host, labels });
    const { info } = world.core.workerOf(this.number);
    const data = { port: 1, room: { ...room, bytes: roomBytes }, declined, temporary };
    const idle = { held: [], started: [], recorded: 0, reports: [] };
    const enrolment = world.blobs.term?.enrolment;
    enrolment?.registers(this, {
      kind: "register",
      term: world.term,
      position: null,
      info,
      data,
      ...idle,
    });
    for (const block of inBlocks(has)) this.have(block);
    this.have(made, { last: true });
    enrolment?.bound(this, this.number);
    enrolment?.whenChecked(this, () => enrolment.verdict(this, (isOn) => (this.verdict = isOn)));
  }

  send(orders: readonly BlobOrder[]): void {
    this.#told.push(...orders);
  }

  /** Returns and forgets the orders of one kind. */
  take<Kind extends BlobOrder["kind"]>(kind: Kind): Extract<BlobOrder, { kind: Kind }>[] {
    const all = this.#told;
    this.#told = all.filter((order) => order.kind !== kind);
    return all.filter((order): order is Extract<BlobOrder, { kind: Kind }> => order.kind === kind);
  }

  hashesIn(kind: "free" | "secured"): string[] {
    return this.take(kind).flatMap(({ hashes }) => unpackHashes(hashes));
  }

  /** The blobs that it was ordered to copy since the last call. */
  ordered(): string[] {
    return this.take("fetch").flatMap(({ hash, copy }) => (copy === true ? [hash] : []));
  }

  say(news: WithoutTerm<BlobNews>): void {
    const life = { id: this.id, incarnation: `${this.id}-1` };
    this.#world.blobs.term?.received(this, life, { ...news, term: this.#term });
  }

  have(hashes: readonly string[], { seen = 0, last = false, bytes = size } = {}): void {
    const sizes = hashes.map(() => bytes);
    this.say({ kind: "have", seen, hashes: packHashes(hashes), sizes, gone: packHashes([]), last });
  }

  gone(hash: string): void {
    this.say({
      kind: "have",
      seen: 0,
      hashes: packHashes([]),
      sizes: [],
      gone: packHashes([hash]),
    });
  }

  made(hash: string, scratch = false): void {
    this.say({ kind: "made", seen: 0, n: 1, hash, size, scratch });
  }

  release(hash: string): void {
    this.say({ kind: "release", hashes: packHashes([hash]) });
  }

  /** Returns what it may delete. */
  spare(hashes: readonly string[], bytes = 1e12): string[] {
    this.say({ kind: "spare", hashes: packHashes(hashes), bytes });
    return this.hashesIn("free");
  }

  stock(said: Partial<WorkerStock>): void {
    this.say({ kind: "stock", room, fetching: [], sentBytes: 0, receivedBytes: 0, ...said });
  }

  die({ gone = false } = {}): void {
    const who = { worker: this.number, incarnation: `${this.id}-1` };
    const how = { reason: "killed", gone, silent: false, started: [] };
    this.#world.core.ask({ kind: "loseWorker", ...who, ...how });
    this.#world.blobs.term?.closed(this);
  }

  /** What a signal causes. A worker of 0.11.0 says nothing about its blobs. */
  leave(blobs: { handsOverBlobs?: boolean } = { handsOverBlobs: true }): void {
    const request = { worker: this.number, incarnation: `${this.id}-1`, deadlineMs: 60_000 };
    this.#world.blobs.term?.leaves(this, { deadlineMs: request.deadlineMs, ...blobs });
    this.#world.core.ask({ kind: "drain", ...request, exit: true, undo: false });
  }

  /** Without `exit`, this is a cordon. */
  drain(exit = true): void {
    this.#world.core.ask({ kind: "drain", worker: this.number, deadlineMs: 0, exit, undo: false });
    this.#world.blobs.term?.drainSent(this.number);
  }
}
