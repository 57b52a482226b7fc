// A leader's `Services` on the real core, with a clock that tests move. Each request is a batch of its own, and is
// durable at once.

import { Cluster } from "../../../core/cluster.fixture.ts";
import type { AnswerOf, Request } from "../../../core/machine.ts";
import type { SetServiceRequest } from "../../../core/services/change.ts";
import { replicasOf, type Replica } from "../../../core/services/replicas.ts";
import { present } from "../../../core/invariants.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { createLog } from "../../../lib/log.ts";
import type { Heartbeat, ServiceLoad, Table } from "../../../protocol/services/gateway-views.ts";
import type { HeartbeatAnswer, ServiceTerm } from "./service-term.ts";
import { Services } from "./services.ts";

export const firstHeartbeat: Heartbeat = {
  incarnation: "first",
  n: 0,
  journalId: null,
  have: 0,
  port: 7_480,
  listens: "loopback",
  network: "here",
  state: "serving",
  calls: {},
  services: {},
};

export function load(more: Partial<ServiceLoad>): ServiceLoad {
  return {
    calls: 0,
    waiting: 0,
    sockets: 0,
    busyMs: 0,
    outcomes: {},
    buckets: [],
    sumMs: 0,
    ...more,
  };
}

export class Leader {
  readonly cluster = new Cluster();
  readonly clock = new HandClock();
  readonly services: Services;
  /** The arguments of `onWaiting`. */
  readonly waiting: string[] = [];
  /** What the journal says about its last term. */
  headTerm: number | Error = 1;
  readonly #requests: (() => void)[] = [];
  #ids = 0;

  constructor() {
    const { cluster } = this;
    cluster.state.index = 100;
    this.services = new Services({
      clock: this.clock,
      log: createLog({ write() {} }),
      loop: {
        leads: true,
        halted: false,
        get durableIndex() {
          return cluster.state.index;
        },
        peek: (select) => select(cluster.state),
        request: (request, _bytes, done) => void this.#requests.push(() => done(this.ask(request))),
      },
      headTerm: (done) => done(this.headTerm),
      key: "the key",
      grant: ({ id }, gateway) => `${gateway} may call ${id}`,
      onWaiting: (name) => void this.waiting.push(name),
    });
    this.elect();
  }

  get term(): ServiceTerm {
    return present(this.services.term, "term");
  }

  elect(): void {
    this.cluster.state.index++;
    this.services.elected(this.cluster.state);
  }

  ask<R extends Request>(request: R): AnswerOf<R> {
    return this.batch(() => this.cluster.ask(request));
  }

  /** Performs the one turn that `turn` takes. */
  batch<T>(turn: () => T): T {
    const { cluster } = this;
    const { index } = cluster.state;
    const result = turn();
    cluster.state.index = cluster.entries.length === 0 ? index : index + 1;
    this.services.term?.performed(cluster.state, cluster.effects);
    return result;
  }

  /** Decides what the leader has asked of its own loop. */
  settle(): void {
    while (this.#requests.length > 0) this.#requests.shift()?.();
  }

  worker(id: string): number {
    const more = { network: `net of ${id}` };
    return this.batch(() => this.cluster.worker(id, { cpu: 4_000, memory: 4_096_000 }, more));
  }

  set(change: SetServiceRequest["change"], name = "web"): void {
    const id = (0xf000 + ++this.#ids).toString(16).padStart(16, "0");
    const who = { by: "ana", anyOwner: true, key: null, namespace: "default" };
    const answer = this.ask({ kind: "setService", name, id, change, ...who });
    if (!answer.ok) throw new Error(answer.message);
  }

  /** Deploys a command, and lets its replicas become ready. */
  deploy(more: SetServiceRequest["change"] = {}, name = "web"): void {
    const code = { kind: "command", argv: [`v${this.#ids}`], env: {}, stdin: "none" } as const;
    this.set({ code, ...more }, name);
    const starting = () => this.replicas(name).find(({ state }) => state === "starting");
    for (let one = starting(); one; one = starting()) this.say(one, "ready");
  }

  say({ job, task, attempt, worker }: Replica, state: "ready" | "sick"): void {
    const { number, info } = present(worker, "worker");
    const place = {
      local: `127.0.0.1:${9_000 + task}`,
      via: `https://${info.id}:7421`,
      pin: "pin",
    };
    const replicas = [{ job: job.number, task, attempt, state, place, functions: [] }];
    this.ask({ kind: "serving", worker: number, incarnation: info.incarnation, replicas });
  }

  replicas(name = "web"): Replica[] {
    const { state } = this.cluster;
    return replicasOf(state, present(state.services.get(name), name));
  }

  gateway(id = "g1", always: Partial<Heartbeat> = {}): Gateway {
    return new Gateway(this, id, always);
  }
}

class Gateway {
  table: Table | undefined;
  readonly answers: HeartbeatAnswer[] = [];
  readonly #leader: Leader;
  readonly #id: string;
  readonly #always: Partial<Heartbeat>;
  #n = 0;

  constructor(leader: Leader, id: string, always: Partial<Heartbeat>) {
    this.#leader = leader;
    this.#id = id;
    this.#always = always;
  }

  /** Returns the answer, or undefined while the heartbeat is held. */
  heartbeat(more: Partial<Heartbeat> = {}, waitMs = 0): HeartbeatAnswer | undefined {
    const { journalId = null, index: have = 0 } = this.table ?? {};
    const heartbeat = {
      ...firstHeartbeat,
      n: ++this.#n,
      journalId,
      have,
      ...this.#always,
      ...more,
    };
    let own: HeartbeatAnswer | undefined;
    this.#leader.term.heartbeat({ id: this.#id, heartbeat, url: null }, waitMs, (answer) => {
      this.answers.push((own = answer));
      if (answer.ok && answer.table) this.table = answer.table;
    });
    this.#leader.settle();
    return own;
  }

  /** Takes the newest table and confirms it. */
  catchUp(more: Partial<Heartbeat> = {}): Table {
    for (let answer = this.heartbeat(more); answer?.ok && answer.table;)
      answer = this.heartbeat(more);
    return present(this.table, "table");
  }
}
