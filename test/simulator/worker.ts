// A simulated worker: the real agent, with simulated sessions, slots and spool around it.

import { protocolVersion } from "../../src/protocol/messages.ts";
import type { MasterMessage, WorkerMessage, WorkerReport } from "../../src/protocol/messages.ts";
import { stepsLabel } from "../../src/protocol/model.ts";
import type { JournalPosition } from "../../src/protocol/model/cluster.ts";
import type { Hosted, WorkerInfo } from "../../src/protocol/model/workers.ts";
import { Agent } from "../../src/worker/agent/agent.ts";
import type { AppSlots } from "../../src/worker/apps/app-slots.ts";
import type { Spool } from "../../src/worker/reports/reports.ts";
import type { ResultKeeper } from "../../src/worker/payloads/results.ts";
import { SeenPosition } from "../../src/worker/sessions/seen.ts";
import { appSlotsOf } from "./apps/worker-app.ts";
import { BlobDisk } from "./data/disk.ts";
import { WorkerBlobs } from "./data/worker-blobs.ts";
import { SimExecutor } from "./executor.ts";
import { Dialled } from "./dialled.ts";
import type { HostProcess } from "./hosted/process.ts";
import type { SimMaster } from "./master.ts";
import type { Wire } from "./network.ts";
import { Process } from "./process.ts";
import type { WorkerPlan } from "./worker-plan.ts";
import type { World } from "./world.ts";

/** The machine that runs a worker's successive incarnations. */
export class SimWorker {
  readonly plan: WorkerPlan;
  life: WorkerLife | null = null;
  lives = 0;
  /** Nothing answers here, not even a refusal. */
  machineDown = false;
  readonly clockRate: number;
  readonly disk = new BlobDisk();
  /** The reports on its disk. */
  spool: WorkerReport[] = [];
  /** The journal position that it had seen when it wrote the last report. */
  reached: JournalPosition | null = null;
  readonly #world: World;

  constructor(world: World, plan: WorkerPlan) {
    this.#world = world;
    this.plan = plan;
    this.clockRate = 1 + (world.random.clock.float() - 0.5) * 0.02;
  }

  start(): void {
    this.machineDown = false;
    if (this.life) return;
    this.life = new WorkerLife(this.#world, this, ++this.lives);
  }

  /** The process is killed: its slots die with it (W7). */
  crash(how: "process" | "machine"): void {
    const { life } = this;
    if (!life) return;
    this.#world.timeline.trace(`${life.process.name} is killed (${how})`);
    this.life = null;
    this.machineDown = how === "machine";
    life.die(how);
  }

  addressOf(life: number): string {
    return `${this.plan.id}:${7_000 + life}`;
  }

  get node(): string {
    return this.plan.id;
  }

  /** Its connections to the masters, one wire each. */
  get wires(): Wire[] {
    const { masters, network } = this.#world;
    return masters.map(({ node }) => network.between(this.node, node));
  }

  /** Returns false only if a dial to this address is refused. An unanswered dial is not a refusal. */
  answers(from: string, address: string): boolean {
    if (this.machineDown || !this.#world.network.between(this.node, from).isSound) return true;
    return this.life !== null && address === this.addressOf(this.lives);
  }
}

export class WorkerLife {
  readonly process: Process;
  readonly agent: Agent;
  readonly executor: SimExecutor;
  readonly data: WorkerBlobs | undefined;
  /** Set if it runs inside an application's process. */
  readonly host: HostProcess | undefined;
  readonly id: string;
  readonly incarnation: string;
  readonly #world: World;
  readonly #worker: SimWorker;
  /** The welcomed sessions by number, and all dials that have not ended. */
  readonly #sessions = new Map<number, Dialled>();
  readonly #dials = new Set<Dialled>();
  #lastSession = 0;
  /** The worker was told to leave, which cannot be undone. */
  leaves = false;
  readonly spool: Spool & { problem: string | undefined };
  readonly #seen: SeenPosition;

  constructor(world: World, worker: SimWorker, life: number) {
    this.#world = world;
    this.#worker = worker;
    const name = `${worker.plan.id}#${life}`;
    const startedAt = world.random.clock.between(0, 1_000_000);
    this.process = new Process(name, world.timeline, { startedAt, rate: worker.clockRate });
    this.incarnation = world.random.ids.hex(16);
    const send = (session: number, messages: readonly WorkerMessage[]) =>
      this.#sessions.get(session)?.send(messages);
    this.data = world.data && new WorkerBlobs(world.data, worker, this.process, send);
    this.executor = new SimExecutor(world, this.process, worker.plan, this.data);
    const host = (this.host = this.executor.host = world.hosts?.start(worker.node, life));
    this.id = host?.id ?? worker.node;
    // The spool of a hosted worker is in memory.
    if (host) worker.spool = [];
    const predecessor = worker.spool.map((report, i) => ({ ...report, n: i + 1 }));
    worker.spool = [...predecessor];
    this.#seen = new SeenPosition(predecessor.length > 0 ? worker.reached : null);
    const pool = world.data?.places?.poolOf(worker) ?? "default";
    const info = { ...infoOf(worker, life, this.incarnation, host), pool };
    world.timeline.trace(`${name} starts, ${predecessor.length} reports in its spool`);
    this.spool = {
      problem: undefined,
      append: (reports) => this.#spool(reports),
      recorded: (n) => {
        worker.spool = worker.spool.filter((report) => report.n > n);
      },
    };
    const slots = host ? undefined : this.#loadApp();
    const app = host ?? slots;
    this.agent = new Agent(
      { info, slotsMax: info.slotsMax ?? 64, predecessor },
      {
        clock: this.process.clock,
        executor: slots ?? this.executor,
        app,
        spool: this.spool,
        results: this.data?.results ?? inlineOnly,
        ...(this.data && { blobs: this.data.blobs }),
        resolveInput: () => () => {},
        log: world.log(name),
        send,
        close: (session, reason) => this.#sessions.get(session)?.end(reason),
        defer: (fire) => this.process.later(0, "agent turn", fire),
        machine: () => this.#condition(app?.unhealthyReason),
        position: () => this.#seen.position,
        onExit: (reason) => this.#exited(reason),
      },
    );
    this.executor.onFollowUp = (followUp) => this.agent.followUp([followUp]);
    this.executor.onLoadChanged = () => this.agent.loadChanged();
    for (const master of world.masters) this.#dial(master, 0);
  }

  #condition(unhealthyReason: string | undefined) {
    const unstored = this.#world.apps?.rooms?.waitsIn(this.process) ?? [];
    return {
      ...plenty,
      ...(unhealthyReason !== undefined && { ailing: unhealthyReason }),
      ...(unstored.length > 0 && { unstored }),
    };
  }

  #loadApp(): AppSlots | undefined {
    const { apps } = this.#world;
    const slots: AppSlots | undefined =
      apps &&
      appSlotsOf(apps, this.executor, {
        onHealthChange: () => this.agent.setUnhealthy(slots?.unhealthyReason !== undefined),
        onVersion: () => this.#registerAgain("it has a new version"),
      });
    return slots;
  }

  #registerAgain(reason: string): void {
    this.#sessions.get(this.agent.leader ?? -1)?.end(reason);
  }

  leave(deadlineMs: number): void {
    this.#world.timeline.trace(`${this.process.name} is told to leave`);
    this.leaves = true;
    this.process.enter("SIGTERM", () => this.agent.leave("told to leave", deadlineMs));
  }

  /** The application of a hosted worker changes its concurrency. */
  setConcurrency(limits: Hosted): void {
    this.process.enter("setConcurrency", () => {
      this.#world.timeline.trace(`${this.process.name} has the limits ${JSON.stringify(limits)}`);
      if (this.host) this.host.limits = limits;
      this.agent.setConcurrency(limits);
      this.#registerAgain("it has new limits");
    });
  }

  /** The application of a hosted worker blocks its event loop. */
  block(ms: number): void {
    const set = (unhealthyReason: string | undefined) => {
      if (this.host) this.host.unhealthyReason = unhealthyReason;
      this.agent.setUnhealthy(unhealthyReason !== undefined);
    };
    this.process.enter("blocks", () => set("its event loop is blocked"));
    this.process.clock.after(ms, () => set(undefined));
  }

  get node(): string {
    return this.#worker.node;
  }

  get seen() {
    return { position: this.#seen.position, term: this.agent.term };
  }

  /** The master whose orders it takes. */
  get leader(): SimMaster | undefined {
    return this.#sessions.get(this.agent.leader ?? -1)?.master;
  }

  die(how: "process" | "machine"): void {
    this.process.kill();
    this.executor.kill();
    for (const session of this.#dials) session.drop(how === "machine" ? "vanish" : "drop");
  }

  /** Exits after a permanent refusal or a drain. */
  #exited(reason: string): void {
    this.#world.timeline.trace(`${this.process.name} ends: ${reason}`);
    const { data } = this.#world;
    if (data && reason === "drained" && this.#worker.disk.files.size > 0) data.counts.drains++;
    // A goodbye has 200 ms to leave the socket.
    this.process.later(200, "exit", () => {
      if (this.#worker.life !== this) return;
      this.#worker.life = null;
      this.die("process");
    });
  }

  /** Starts a new incarnation with an empty spool, as a real worker does after a restore. */
  #beginAnew(): void {
    const worker = this.#worker;
    if (worker.life !== this) return;
    this.#world.timeline.trace(`${this.process.name} begins anew: it has seen more`);
    worker.crash("process");
    worker.spool = [];
    worker.start();
  }

  #spool(reports: readonly WorkerReport[]): void {
    const ms = this.#world.random.disk.float() * 20;
    this.#world.timeline.after(ms, "spool write", () => {
      if (!this.process.alive) return;
      this.#worker.spool.push(...reports);
      this.#worker.reached = this.#seen.position;
    });
  }

  // ── dialling ───────────────────────────────────────────────────────────────────────────

  /** A worker keeps a session with every master. */
  #dial(master: SimMaster, tries: number): void {
    const session = ++this.#lastSession;
    const { process } = this;
    let welcomed = false;
    const dialled = new Dialled(this.#world, this, master, {
      onWelcome: () => {
        welcomed = true;
        this.#sessions.set(session, dialled);
      },
      onMessages: (messages) => this.#receive(session, messages),
      onEnd: (reason, refusal) => {
        this.#dials.delete(dialled);
        if (this.#sessions.delete(session)) this.agent.closed(session);
        if (refusal === "older_copy" && this.agent.leader === undefined) return this.#beginAnew();
        if (refusal !== undefined && refusal !== "older_copy")
          return this.#exited(`refused: ${reason}`);
        const ceiling = Math.min(2_000, 100 * 2 ** Math.min(tries, 10));
        const wait = Math.ceil(this.#world.random.network.float() * ceiling);
        process.clock.after(wait, () => this.#dial(master, welcomed ? 0 : tries + 1));
      },
    });
    this.#dials.add(dialled);
  }

  #receive(session: number, messages: readonly MasterMessage[]): void {
    if (session === this.agent.leader) this.#seen.follow(this.agent.term, messages);
    this.data?.beforeReceiving(messages);
    this.#world.obedience.receive(this, messages, () => this.agent.receive(session, messages));
    this.#world.rests?.received(this, messages);
  }
}

const plenty = { memoryFreeMiB: 1_000, diskFreeBytes: 10 ** 9 };

/** In seeds without blobs, results travel inline. */
const inlineOnly: ResultKeeper = {
  bytes: 0,
  begin: () => {},
  end: () => {},
  areDelivered: (hashes) => hashes.length === 0,
  bring: () => {},
  forget: () => {},
};

function infoOf(
  worker: SimWorker,
  life: number,
  incarnation: string,
  host?: HostProcess,
): WorkerInfo {
  const { id, amounts, labels, slotsMax } = worker.plan;
  const info = {
    ...(slotsMax !== undefined && { slotsMax }),
    id,
    incarnation,
    version: "0.0.0",
    protocol: protocolVersion,
    hostname: id,
    pid: life,
    node: "v0",
    platform: "simulated",
    address: worker.addressOf(life),
    amounts,
    labels: { ...labels, [stepsLabel.name]: stepsLabel.value },
    pool: "default",
    namespace: "default",
    by: "sim",
  };
  if (!host) return info;
  return { ...info, id: host.id, protocol: protocolVersion, amounts: {}, hosted: host.limits };
}
