// One process of a gateway: the real balancer, with simulated heartbeats around it. The heartbeats follow
// src/gateway/heartbeats.ts, which needs promises: one is always under way, and news goes in another beside it.

import { Balancer } from "../../../src/gateway/balancing/balancer.ts";
import type { HeartbeatAnswer } from "../../../src/master/controllers/services/service-term.ts";
import { limits } from "../../../src/protocol/limits.ts";
import type {
  Heartbeat,
  Table,
  TableService,
} from "../../../src/protocol/services/gateway-views.ts";
import { SimApi } from "../api.ts";
import { Process } from "../process.ts";
import type { SimServices } from "../world.ts";

const pauseMs = 100;

/** A call, as its gateway sees it. */
export interface OpenCall {
  /** The replica to which it has a connection, or is dialing. */
  readonly at: string | undefined;
  /** The gateway's process has ended. */
  lose(): void;
}

export class SimGateway {
  readonly node: string;
  readonly process: Process;
  readonly balancer: Balancer;
  readonly calls = new Set<OpenCall>();
  state: Heartbeat["state"] = "serving";
  /** When a rightful leader last got its newest heartbeat. */
  heardAt = -Infinity;
  /** The services for which it has had a ready replica. */
  readonly served = new Set<string>();
  /** By replica, when a call last failed there. */
  readonly faultAt = new Map<string, number>();
  readonly #services: SimServices;
  readonly #api: SimApi;
  readonly #incarnation: string;
  #n = 0;
  #heardN = 0;
  #hasNews = false;
  #isSendingNews = false;

  constructor(services: SimServices, node: string) {
    const { world, random } = services;
    this.#services = services;
    this.node = node;
    this.#incarnation = random.hex(4);
    const traits = { startedAt: random.between(0, 1_000_000), rate: 0.99 + 0.02 * random.float() };
    this.process = new Process(`${node}#${this.#incarnation}`, world.timeline, traits);
    this.#api = new SimApi(world, node);
    this.balancer = new Balancer({
      clock: this.process.clock,
      random: () => random.float(),
      onNews: () => this.#hurry(),
    });
    world.timeline.trace(`${this.process.name} starts`);
    this.#sendHeartbeats();
  }

  entryOf(service: string): TableService | undefined {
    return this.balancer.directory?.table.services.find(({ name }) => name === service);
  }

  callsAt(replica: string): number {
    return [...this.calls].filter(({ at }) => at === replica).length;
  }

  lists(replica: string): boolean {
    const { services = [] } = this.balancer.directory?.table ?? {};
    return services.some(({ replicas }) => replicas.some(({ id }) => id === replica));
  }

  kill(): void {
    this.#services.world.timeline.trace(`${this.process.name} ends`);
    this.process.kill();
    this.#services.gateways.delete(this);
    for (const call of this.calls) call.lose();
  }

  /** SIGTERM: it takes no more calls, lets the others end, and says goodbye (G8). */
  leave(): void {
    if (this.state !== "serving") return;
    const { clock } = this.process;
    const until = clock.now() + limits.gatewayDrainMs;
    this.state = "stopping";
    this.#hurry();
    const observe = () => {
      if (this.calls.size > 0 && clock.now() < until) return void clock.after(200, observe);
      this.state = "gone";
      this.#heartbeat(0, () => {});
      this.kill();
    };
    clock.after(0, observe);
  }

  // ── heartbeats ──────────────────────────────────────────────────────────────────────────────

  #sendHeartbeats(): void {
    const { clock } = this.process;
    const began = clock.now();
    this.#heartbeat(limits.gatewayBeatMs, (hasNewTable) => {
      const leftMs = hasNewTable ? 0 : began + pauseMs - clock.now();
      if (leftMs > 0) clock.after(leftMs, () => this.#sendHeartbeats());
      else this.#sendHeartbeats();
    });
  }

  #hurry(): void {
    this.#hasNews = true;
    if (this.#isSendingNews) return;
    this.#isSendingNews = true;
    this.process.later(0, "news", () => {
      this.#hasNews = false;
      this.#heartbeat(0, (hasNewTable) => {
        this.#isSendingNews = false;
        if (hasNewTable || this.#hasNews) this.#hurry();
      });
    });
  }

  #heartbeat(waitMs: number, done: (hasNewTable: boolean) => void): void {
    const own = { incarnation: this.#incarnation, n: ++this.#n, state: this.state };
    const place = { port: 7480, listens: "pinned", network: this.node } as const;
    const uptimeMs = this.process.clock.now();
    const heartbeat: Heartbeat = { ...own, ...place, uptimeMs, ...this.balancer.report() };
    this.#onTheWay("heartbeat", () => this.#send(heartbeat, waitMs, done));
  }

  /** Each heartbeat has a connection of its own. One that loses packets is overtaken by the next. */
  #onTheWay(label: string, arrive: () => void): void {
    const { world, random, knobs } = this.#services;
    if (world.calm || !random.chance(knobs.lateHeartbeats)) return arrive();
    world.timeline.after(random.float() * 3_000, `late ${label}`, arrive);
  }

  #send(heartbeat: Heartbeat, waitMs: number, done: (hasNewTable: boolean) => void): void {
    const { world } = this.#services;
    const heard = { id: this.node, heartbeat, url: null };
    const answered = (table: Table | null) => {
      if (table) this.#take(table);
      done(table !== null && table.index > heartbeat.have);
    };
    this.#api.ask<HeartbeatAnswer>(
      ({ life, services, loop }, reply) => {
        const { term } = services ?? {};
        if (!term) return reply(loop.peek(({ leader }) => notLeading(leader?.addresses[0])));
        if (life.master === world.leader && heartbeat.n > this.#heardN) {
          this.#heardN = heartbeat.n;
          this.heardAt = world.timeline.now;
        }
        term.heartbeat(heard, waitMs, reply);
      },
      (answer) =>
        this.#onTheWay("answer", () =>
          this.process.enter("answer", () => answered(answer?.ok ? answer.table : null)),
        ),
    );
  }

  #take(table: Table): void {
    const { world, counts, listing } = this.#services;
    listing.check(table);
    const before = this.balancer.directory?.table.index ?? 0;
    if (table.index < before) counts.olderTables++;
    if (!this.balancer.take(table)) return;
    const { name } = this.process;
    world.check(table.index >= before, `G1: ${name} takes table ${table.index} after ${before}`);
    if (table.index > before) world.timeline.trace(`${name} has table ${table.index}`);
    for (const { name: service, replicas } of table.services) {
      if (replicas.some(({ state }) => state === "ready")) this.served.add(service);
    }
  }
}

function notLeading(leader: string | undefined): HeartbeatAnswer {
  return { ok: false, code: "not_leading", message: "", ...(leader !== undefined && { leader }) };
}
