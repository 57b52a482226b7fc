// One term's work for services. It responds to the heartbeats of gateways with the routing table, and notifies the core
// when a leaving replica has no calls left (G2).
//
// - A gateway learns of a replica only from a leader. So a replica that became ready in this term is known only to
//   gateways that this leader knows. For an older replica, the leader must first have received heartbeats for as long as
//   it takes to forget a gateway.
// - A table with a lower index replaces a gateway's own only after the journal has confirmed this leader. A
//   leader that was deposed without noticing also has a lower index.

import type { Effect } from "../../../core/effect.ts";
import { refuse, type Answer } from "../../../core/refusal.ts";
import type { State } from "../../../core/state.ts";
import type { CancelTimer } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import { replicaId } from "../../../protocol/services/calls.ts";
import type { GatewaysView, Table } from "../../../protocol/services/gateway-views.ts";
import { redirect } from "../../deciding/loop/inbox.ts";
import { ReadGate } from "../../deciding/loop/read-gate.ts";
import { Gateways, type Gateway, type ReceivedHeartbeat } from "./gateways.ts";
import type { ServicesPorts } from "./service-ports.ts";
import { ServiceTable, type DrainingReplica } from "./table.ts";
import { Traffic } from "./traffic.ts";

/** The table is null if the gateway has the newest. */
export type HeartbeatAnswer = Answer<{ readonly table: Table | null }>;

/** A heartbeat that waits for a newer table. */
interface Poll {
  readonly done: (answer: HeartbeatAnswer) => void;
  readonly cancel: CancelTimer;
}

const tickMs = 1_000;
const noNews: HeartbeatAnswer = { ok: true, table: null };

export class ServiceTerm {
  readonly traffic: Traffic;
  readonly #ports: ServicesPorts;
  readonly #changed: () => void;
  readonly #gate: ReadGate;
  readonly #gateways: Gateways;
  readonly #polls = new Map<Gateway, Poll>();
  readonly #began: { readonly index: number; readonly at: number };
  #table: ServiceTable;
  #leaving: readonly DrainingReplica[] = [];
  #isReporting = false;
  #cancelTick: CancelTimer | undefined;
  #hasEnded = false;

  /** `changed` is called after each new table, each heartbeat that brings news of a gateway, and each tick. */
  constructor(ports: ServicesPorts, state: State, changed: () => void) {
    this.#ports = ports;
    this.#changed = changed;
    this.#gate = new ReadGate(ports);
    this.#gateways = new Gateways(ports.clock, state.journalId);
    this.traffic = new Traffic(ports.clock, this.#gateways);
    this.#began = { index: state.index, at: ports.clock.now() };
    this.#table = new ServiceTable(state);
    this.#tableChanged(state);
  }

  end(): void {
    this.#hasEnded = true;
    this.#cancelTick?.();
    for (const gateway of this.#polls.keys()) this.#release(gateway)?.(redirect(undefined));
  }

  // ── the table ──────────────────────────────────────────────────────────────────────────

  get tableIndex(): number {
    return this.#table.index;
  }

  performed(state: State, effects: readonly Effect[]): void {
    if (this.#table.update(state, effects)) this.#tableChanged(state);
  }

  rebuilt(state: State): void {
    this.#table = new ServiceTable(state);
    this.#tableChanged(state);
  }

  #tableChanged(state: State): void {
    this.traffic.follow(state.services);
    this.#leaving = this.#table.leaving();
    for (const gateway of this.#polls.keys()) {
      if (gateway.confirmed < this.#table.index) this.#release(gateway)?.(this.#tableFor(gateway));
    }
    this.#reportIdle();
    this.#keepTicking();
    this.#changed();
  }

  #tableFor(gateway: Gateway, more?: Pick<Table, "rewound">): HeartbeatAnswer {
    gateway.sent = this.#table.index;
    return { ok: true, table: { ...this.#table.for(gateway.id, this.#ports), ...more } };
  }

  // ── heartbeats ──────────────────────────────────────────────────────────────────────────────

  /** Calls `done` once: at once if there is a newer table, and otherwise when one comes or the wait is over. */
  heartbeat(
    heard: ReceivedHeartbeat,
    waitMs: number,
    done: (answer: HeartbeatAnswer) => void,
  ): void {
    const hearing = this.#gateways.hear(heard);
    if (!hearing.ok) return done(hearing);
    if (hearing.kind === "late") return done(noNews);
    const { gateway } = hearing;
    this.#release(gateway)?.(noNews);
    if (hearing.kind === "new") this.#learn(gateway, hearing.before);
    if (gateway.heartbeat.state === "gone") return done(noNews);
    if (gateway.confirmed < this.#table.index) return this.#sendTable(gateway, done);
    if (waitMs === 0) return done(noNews);
    // If a heartbeat were held for longer, its gateway would appear silent.
    const holdMs = Math.min(waitMs, limits.gatewayBeatMs);
    const cancel = this.#ports.clock.after(holdMs, () => this.#release(gateway)?.(noNews));
    this.#polls.set(gateway, { done, cancel });
  }

  #learn(gateway: Gateway, before: ReceivedHeartbeat["heartbeat"] | undefined): void {
    const { id, heartbeat } = gateway;
    const isNews = heartbeat.state !== before?.state;
    if (isNews) this.#ports.log.info(`gateway is ${heartbeat.state}`, { gateway: id });
    this.traffic.count(gateway, before);
    this.#reportIdle();
    this.#keepTicking();
    if (isNews || heartbeat.have !== before.have) this.#changed();
    for (const [service, { waiting }] of Object.entries(heartbeat.services)) {
      if (waiting > 0) this.#ports.onWaiting?.(service);
    }
  }

  #sendTable(gateway: Gateway, done: (answer: HeartbeatAnswer) => void): void {
    const { journalId, have } = gateway.heartbeat;
    const isAhead = journalId === this.#table.journalId && have >= this.#table.index;
    if (!isAhead) return done(this.#tableFor(gateway));
    this.#gate.ready({ strong: true }, (not) => {
      if (not?.kind === "no journal") {
        done(refuse("stalled", "The journal could not confirm the leader.", { retryAfter: 1 }));
      } else if (not || this.#hasEnded) done(redirect(undefined));
      else done(this.#tableFor(gateway, { rewound: true }));
    });
  }

  /** Ends a gateway's wait, and returns its callback. */
  #release(gateway: Gateway): Poll["done"] | undefined {
    const poll = this.#polls.get(gateway);
    this.#polls.delete(gateway);
    poll?.cancel();
    return poll?.done;
  }

  // ── leaving replicas ───────────────────────────────────────────────────────────────────

  #reportIdle(): void {
    if (this.#isReporting || this.#leaving.length === 0) return;
    const gateways = this.#gateways.known();
    const knowsAll = this.#ageMs >= limits.gatewayForgottenMs;
    const idle = this.#leaving.filter(({ job, task, attempt, index, readyIndex }) => {
      if (!knowsAll && readyIndex >= 0 && readyIndex <= this.#began.index) return false;
      const id = replicaId(job, task, attempt);
      return gateways.every(
        ({ confirmed, heartbeat }) => confirmed >= index && !heartbeat.calls[id],
      );
    });
    if (idle.length === 0) return;
    this.#isReporting = true;
    const replicas = idle.map(({ job, task, attempt }) => ({ job, task, attempt }));
    this.#ports.loop.request({ kind: "replicasIdle", replicas }, 64 * idle.length, (answer) => {
      this.#isReporting = false;
      // After a refusal, the next tick tries again.
      if (!answer.ok || this.#hasEnded) return;
      const told = new Set(idle);
      this.#leaving = this.#leaving.filter((one) => !told.has(one));
      this.#reportIdle();
    });
  }

  // ── gateways ───────────────────────────────────────────────────────────────────────────

  gateways(): GatewaysView["items"] {
    return this.#gateways.listed(this.#table.index);
  }

  /** Whether every live gateway that takes calls has this table or a newer one. */
  haveTable(index: number): boolean {
    const serving = this.#gateways.live().filter(({ heartbeat }) => heartbeat.state === "serving");
    return serving.every(({ confirmed }) => confirmed >= index);
  }

  /**
   * What the gateways report about a replica. A gateway that is silent, or not yet known, may have a call at that
   * replica.
   */
  workAt(replica: string): { readonly hasCalls: boolean; readonly isProgressing: boolean } {
    const hasCalls = this.#gateways.known().some(({ heartbeat }) => heartbeat.calls[replica]);
    return {
      hasCalls: hasCalls || this.#ageMs < limits.gatewayWaitMs,
      isProgressing: this.#gateways
        .live()
        .some(({ heartbeat }) => heartbeat.progressing?.includes(replica)),
    };
  }

  /** False in the first moments of a term, when the gateways are still looking for the leader. */
  get lacksGateway(): boolean {
    if (this.#ageMs < limits.gatewaySilentMs) return false;
    return !this.#gateways.live().some(({ heartbeat }) => heartbeat.state === "serving");
  }

  /** Whether a gateway may have calls that its heartbeats do not report. */
  get hasSilentGateway(): boolean {
    return this.#gateways.live().length < this.#gateways.known().length;
  }

  get #ageMs(): number {
    return this.#ports.clock.now() - this.#began.at;
  }

  /** A cluster without services and gateways has no timer. */
  #keepTicking(): void {
    if (this.#cancelTick || this.#hasEnded) return;
    if (this.#table.isEmpty && this.#gateways.isEmpty) return;
    this.#cancelTick = this.#ports.clock.after(tickMs, () => {
      this.#cancelTick = undefined;
      for (const { id } of this.#gateways.forgetSilent()) {
        this.#ports.log.warn("removed an unresponsive gateway", { gateway: id });
      }
      this.traffic.tick(this.#table.readyCounts());
      this.#reportIdle();
      this.#keepTicking();
      this.#changed();
    });
  }
}
