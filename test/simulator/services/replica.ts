// A replica's slot and its program, in virtual time. The worker's real agent starts and stops it.

import { limits } from "../../../src/protocol/limits.ts";
import type { JobDescriptor } from "../../../src/protocol/messages.ts";
import { endReasons } from "../../../src/protocol/model.ts";
import { replicaId } from "../../../src/protocol/services/calls.ts";
import type { Slot, SlotAttempt, SlotHandlers } from "../../../src/worker/slots/executor.ts";
import type { Link } from "../network.ts";
import type { Process } from "../process.ts";
import type { WorkerPlan } from "../worker-plan.ts";
import type { SimServices } from "../world.ts";
import { behaviorOf } from "./programs.ts";

/** What a replica needs to know of a call. */
export interface Work {
  readonly ms: number;
  carriedOut(): void;
}

/** What a replica needs of its worker's executor. */
interface Host {
  readonly plan: WorkerPlan;
  readonly process: Process;
  readonly slots: { delete(slot: SimReplica): void };
  checkAmounts(): void;
}

/** The one byte that a replica answers with. */
export const replies = { ok: 0, error: 1, refused: 2 } as const;

/** The time that three health checks take to fail. */
const noticedMs = limits.healthCheckMs + 2 * limits.healthTimeoutMs;

export class SimReplica implements Slot {
  readonly id: number;
  readonly pid = undefined;
  readonly job: JobDescriptor;
  running: SlotAttempt | undefined;
  /** Its `replicaId`, which is also its address. */
  name = "";
  listens = false;
  health: "well" | "sick" | "hung" = "well";
  #alive = true;
  #endCode: number | undefined;
  #calls = 0;
  readonly #links = new Set<Link>();
  readonly #services: SimServices;
  readonly #executor: Host;
  readonly #handlers: SlotHandlers;

  constructor(
    services: SimServices,
    executor: Host,
    { job, id, handlers }: { job: JobDescriptor; id: number; handlers: SlotHandlers },
  ) {
    this.#services = services;
    this.#executor = executor;
    this.job = job;
    this.id = id;
    this.#handlers = handlers;
    this.#after(0, () => handlers.onReady());
  }

  get node(): string {
    return this.#executor.plan.id;
  }

  // ── what the agent asks ────────────────────────────────────────────────────────────────

  give([given]: readonly SlotAttempt[]): void {
    if (!given || !this.#alive) return;
    const { world, random, checker, processes } = this.#services;
    this.running = given;
    this.name = replicaId(this.job.number, given.task, given.attempt);
    world.checker.began(this.node, this.job, given);
    this.#executor.checkAmounts();
    checker.began(this);
    processes.set(this.name, this);
    const behavior = behaviorOf(this.job.code);
    const ms = behavior === "slow" ? random.between(5_000, 18_000) : random.between(30, 1_500);
    if (behavior === "exits") this.#after(ms, () => this.crash("it exits"));
    else if (behavior !== "never ready") this.#after(ms, () => this.#listen());
  }

  drop(): void {
    this.#services.world.fail(`replica ${this.name} is recalled`);
  }

  /** Most programs exit on SIGTERM without finishing their calls. Others ignore it. */
  cancel(_given: SlotAttempt, code: number, graceMs: number): void {
    this.#endCode ??= code;
    this.#services.checker.cancelled(this, code);
    const obeys = this.health !== "hung" && this.#services.random.chance(0.8);
    this.#after(obeys ? Math.min(graceMs, 5) : graceMs, () => this.crash("it is stopped"));
  }

  stop(): void {
    this.#endCode ??= endReasons.drained.code;
    this.#after(0.3, () => this.crash("its slot is stopped"));
  }

  // ── its health ─────────────────────────────────────────────────────────────────────────

  #listen(): void {
    if (this.#endCode !== undefined) return;
    const { random, checker } = this.#services;
    this.listens = true;
    checker.factsOf(this.job.number).wasReady = true;
    this.#say("ready");
    const behavior = behaviorOf(this.job.code);
    if (behavior !== "hangs" && behavior !== "falls sick") return;
    const health = behavior === "hangs" ? "hung" : "sick";
    this.#after(random.between(500, 25_000), () => this.degrade(health, Infinity));
  }

  /** A sick replica answers with errors, and one that hangs does not answer. */
  degrade(health: "sick" | "hung", ms: number): void {
    if (this.health !== "well" || !this.listens) return;
    this.#services.world.timeline.trace(`replica ${this.name} is ${health} for ${ms} ms`);
    this.#services.checker.factsOf(this.job.number).wasUnwell = true;
    this.health = health;
    if (ms > noticedMs) this.#after(noticedMs, () => this.#say("sick"));
    if (ms === Infinity) return;
    this.#after(ms, () => {
      this.health = "well";
      if (ms > noticedMs) this.#say("ready");
    });
  }

  #say(state: "ready" | "sick"): void {
    this.#handlers.onServing?.({ state, local: this.name, functions: [] });
  }

  // ── its calls ──────────────────────────────────────────────────────────────────────────

  /** Takes a connection, which carries one call. */
  accept(link: Link, work: Work): void {
    if (!this.#alive) return link.drop("listener");
    this.#links.add(link);
    link.listen("listener", {
      receive: () => this.#take(link, work),
      closed: () => this.#links.delete(link),
    });
  }

  #take(link: Link, work: Work): void {
    if (this.health === "hung") return;
    const reply = (byte: number) => link.send("listener", Uint8Array.of(byte));
    if (this.#calls >= (this.job.serves?.concurrency ?? 0)) return reply(replies.refused);
    work.carriedOut();
    if (behaviorOf(this.job.code) === "crashes when called") return this.crash("a call kills it");
    this.#calls++;
    this.#after(work.ms, () => {
      this.#calls--;
      if (this.health !== "hung") reply(this.health === "well" ? replies.ok : replies.error);
    });
  }

  // ── its end ────────────────────────────────────────────────────────────────────────────

  crash(reason: string): void {
    if (!this.#alive) return;
    const { world, checker } = this.#services;
    const { running, job } = this;
    const code = this.#endCode ?? endReasons.crashed.code;
    this.#end("drop");
    this.#executor.slots.delete(this);
    if (running) {
      const { task, attempt } = running;
      world.timeline.trace(`replica ${this.name} ends: ${reason}`);
      world.checker.ended(job.number, task, attempt, code);
      if (this.#endCode === undefined) checker.factsOf(job.number).ends++;
      const value = new TextEncoder().encode(JSON.stringify({ message: reason }));
      this.#handlers.onOutcomes([
        { given: running, task, attempt, code, micros: 1, logBytes: 0, value },
      ]);
    }
    this.#handlers.onExit(reason);
  }

  /** Its worker is dead. If the whole machine is, nobody closes the connections. */
  vanish(): void {
    const worker = this.#services.world.workers.find(({ node }) => node === this.node);
    this.#end(worker?.machineDown ? "vanish" : "drop");
  }

  #end(how: "drop" | "vanish"): void {
    this.#alive = this.listens = false;
    this.running = undefined;
    this.#services.processes.delete(this.name);
    for (const link of this.#links) link[how]("listener");
  }

  #after(ms: number, fire: () => void): void {
    this.#executor.process.later(ms, "replica", () => {
      if (this.#alive) fire();
    });
  }
}
