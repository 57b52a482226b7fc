// The world of one seed: one to three masters, workers, clients, a journal, a network, and faults. Time
// advances event by event. After the faults are over, all work must finish.

import { setImmediate } from "node:timers/promises";
import type { Entry } from "../../src/core/entry.ts";
import type { StoredBatch } from "../../src/journal/journal.ts";
import type { Log, LogFields } from "../../src/lib/log.ts";
import { SimApps } from "./apps/apps.ts";
import {
  firstAppSeed,
  firstErasureSeed,
  firstOrderedKeySeed,
  firstReuseSeed,
  firstRoomSeed,
  firstLimitSeed,
  firstTopicSeed,
  firstParkingSeed,
  firstUndoSeed,
  withApps,
  withRooms,
  withTopics,
} from "./apps/knobs.ts";
import { Checker } from "./checker.ts";
import { SimClient } from "./clients.ts";
import type { SimInput } from "./executor.ts";
import { planCorruption, type Corruption } from "./corruption.ts";
import { planDamage, type Damage } from "./damage.ts";
import { SimData } from "./data/data.ts";
import { firstDataSeed, firstPlaceSeed, withData, withPlaces } from "./data/knobs.ts";
import { poolName } from "./data/places.ts";
import { beginFaults } from "./faults.ts";
import { finalChecks, isSettled, stuckText, unsettledText } from "./finish.ts";
import { SimHosts } from "./hosted/hosts.ts";
import { firstHostedSeed, withHosted } from "./hosted/knobs.ts";
import { drawKnobs, type Knobs } from "./knobs.ts";
import { Liveness } from "./liveness.ts";
import { SimMaster } from "./master.ts";
import { Network, type Place } from "./network.ts";
import { Obedience } from "./obedience.ts";
import { firstObjectSeed, withObjects } from "./objects/knobs.ts";
import { SimObjects } from "./objects/objects.ts";
import { planOlderCopy } from "./older-copy.ts";
import { Operator } from "./operator.ts";
import { Packer } from "./packer.ts";
import type { JobPlan } from "./plans.ts";
import { Random } from "./random.ts";
import { Replicas } from "./replicas.ts";
import { drawServiceKnobs, firstServiceSeed, withCards, withServices } from "./services/knobs.ts";
import { SimServices } from "./services/services.ts";
import { firstSharingSeed, SimSharing, withSharing } from "./sharing/sharing.ts";
import { lookAtProgress } from "./stalls/progress.ts";
import { firstStallSeed, SimStalls } from "./stalls/stalls.ts";
import { firstRestSeed, hasRests, SimRests, withRests } from "./rests.ts";
import { SimStore } from "./store.ts";
import { withStream } from "./stream.ts";
import { Timeline } from "./timeline.ts";
import { Tokens } from "./tokens.ts";
import { Watchdog } from "./watchdog.ts";
import { firstAlertSeed, AlertChecker } from "./alerts.ts";
import { firstBuildSeed, SimBuilds } from "./work/builds.ts";
import { drawWorkKnobs, firstWorkSeed, withLicenses, withWork } from "./work/knobs.ts";
import { SimWork } from "./work/work.ts";
import { drawWorkers } from "./worker-plan.ts";
import { SimWorker } from "./worker.ts";
import { firstMemorySeed, SimMemory } from "./work/memory.ts";

export type { SimApps, SimData, SimHosts, SimObjects, SimServices, SimSharing, SimWork };

/** Almost three times what a sound run takes: seed 390, with 32 workers. */
const stepsMax = 500_000;
/** After the faults, everything has this long to end. */
const settleMs = 1_200_000;
/** The jobs of an app are short. */
const appSettleMs = 300_000;
/** After that, blobs have this long to be repaired and freed, and rates to be forgotten. */
const restSettleMs = 300_000;

export class SimulationFailure extends Error {
  override readonly name = "SimulationFailure";
}

const streams = [
  "knobs",
  "timeline",
  "journal",
  "disk",
  "clock",
  "ids",
  "network",
  "slots",
  "clients",
  "operator",
  "faults",
  "copies",
  "tokens",
  "data",
  "services",
  "work",
  "sharing",
  "apps",
  "objects",
  "repairs",
  "hosted",
  "packing",
  "stalls",
] as const;

export class World {
  readonly knobs: Knobs;
  readonly random: { readonly [stream in (typeof streams)[number]]: Random };
  readonly timeline: Timeline;
  readonly store: SimStore;
  readonly network: Network;
  readonly checker: Checker;
  readonly replicas: Replicas;
  readonly obedience: Obedience;
  readonly masters: SimMaster[] = [];
  readonly workers: SimWorker[] = [];
  readonly clients: SimClient[] = [];
  readonly operator: Operator;
  readonly tokens = new Tokens(this);
  readonly packer = new Packer(this);
  /** The feature level at which all masters hold the cluster. */
  readonly levelCap: number | undefined;
  /** Set in the seeds that have blobs. */
  readonly data: SimData | undefined;
  /** Set in the seeds that have services. */
  readonly services: SimServices | undefined;
  /** Set in the seeds that have flows, rates, gangs and schedules. */
  readonly work: SimWork | undefined;
  /** Set in the seeds with work whose tasks run out of memory. */
  readonly memory: SimMemory | undefined;
  /** Set in the seeds with work that also have shared slots. */
  readonly sharing: SimSharing | undefined;
  /** Set in the seeds with work whose builds fail. */
  readonly builds: SimBuilds | undefined;
  /** Set in the seeds that have an app. */
  readonly apps: SimApps | undefined;
  /** Set in the seeds whose app has hosted workers. */
  readonly hosts: SimHosts | undefined;
  /** Set in the seeds that have a store. */
  readonly objects: SimObjects | undefined;
  /** Set in the seeds whose workers rest. Those of the other seeds ping, like workers of 0.11.0. */
  readonly rests: SimRests | undefined;
  /** The first violation. One that is thrown inside a promise may be caught by the code under test. */
  failure: Error | undefined;
  /** Set in the seeds whose masters watch for alerts. */
  readonly alerts: AlertChecker | undefined;
  /** Set in the seeds with alerts that also have a fault that never heals. */
  readonly stalls: SimStalls | undefined;
  /** The submitted inputs, keyed by "job id/task". */
  readonly inputs = new Map<string, SimInput>();
  /** The faults are over. */
  calm = false;
  /** Set if one master is shown a damaged journal. */
  damage: Damage | undefined;
  /** Set if one master's memory was corrupted. */
  corruption: Corruption | undefined;
  dispatchMax = 20_000;

  constructor(seed: number, levelCap?: number) {
    this.levelCap = levelCap;
    const root = new Random(`seed ${seed}`);
    const forks = streams.map((stream) => [stream, root.fork(stream)] as const);
    this.random = Object.fromEntries(forks) as World["random"];
    const knobs = withStream(drawKnobs(this.random.knobs), seed, this.random.knobs);
    const { data, services, work } = this.random;
    const hasRooms = seed >= firstRoomSeed && seed < firstObjectSeed;
    const hasTopics = seed >= firstErasureSeed && seed < firstReuseSeed;
    const hasHosts = seed >= firstHostedSeed || (hasRooms && seed % 2 === 0);
    const hasObjects = seed >= firstObjectSeed && !hasHosts;
    const hasApp = seed >= firstAppSeed && !hasObjects;
    const shares = seed >= firstSharingSeed && seed < firstAppSeed;
    const hasAlerts = seed >= firstAlertSeed && seed < firstSharingSeed;
    this.alerts = hasAlerts ? new AlertChecker() : undefined;
    const working =
      seed < firstWorkSeed || hasAlerts || seed >= firstAppSeed ? undefined : drawWorkKnobs(work);
    const serving =
      seed < firstServiceSeed || seed >= firstWorkSeed
        ? undefined
        : drawServiceKnobs(services, knobs);
    const hasData = seed >= firstDataSeed && seed < firstServiceSeed;
    const hasPlaces = hasData && seed >= firstPlaceSeed;
    if (serving) this.knobs = withServices(knobs, serving, services);
    else if (working) this.knobs = withWork(knobs, working, work);
    else if (hasApp) this.knobs = withApps(knobs, this.random.apps);
    else if (hasObjects) this.knobs = withObjects(knobs, this.random.objects);
    else if (hasPlaces) this.knobs = withPlaces(withData(knobs, data), data);
    else this.knobs = hasData ? withData(knobs, data) : knobs;
    if (shares) this.knobs = withSharing(this.knobs, this.random.sharing);
    if (hasHosts) this.knobs = withHosted(this.knobs, this.random.hosted);
    if (hasRooms) this.knobs = withRooms(this.knobs, this.random.apps);
    if (hasTopics) this.knobs = withTopics(this.knobs, this.random.apps);
    if (seed >= firstRestSeed) this.knobs = withRests(this.knobs, seed);
    this.timeline = new Timeline(this.random.timeline);
    this.store = new SimStore(this);
    this.network = new Network(this);
    this.replicas = new Replicas(this);
    this.obedience = new Obedience(this);
    this.checker = new Checker(this);
    for (let i = 1; i <= this.knobs.masters; i++) this.masters.push(new SimMaster(this, `m${i}`));
    if (this.random.knobs.chance(0.2)) this.dispatchMax = this.random.knobs.between(1, 5);
    const prefix = hasPlaces ? `${poolName}-` : "w";
    for (const plan of drawWorkers(this.random.knobs, this.knobs.workers, prefix)) {
      const own = working ? withLicenses(plan, working, work) : plan;
      this.workers.push(new SimWorker(this, serving ? withCards(plan, services) : own));
    }
    this.operator = new Operator(this);
    this.data = hasData ? new SimData(this, hasPlaces) : undefined;
    this.services = serving && new SimServices(this, serving);
    this.work = working && new SimWork(this, working);
    this.memory =
      seed >= firstMemorySeed && seed < firstAlertSeed ? new SimMemory(this) : undefined;
    this.sharing = shares ? new SimSharing(this) : undefined;
    const hasBuilds = seed >= firstBuildSeed && seed < firstBuildSeed + 100_000;
    this.builds = hasBuilds ? new SimBuilds(this) : undefined;
    const hasLimits = seed >= firstLimitSeed && seed < firstLimitSeed + 100_000;
    const hasUndos = hasHosts ? seed % 4 === 0 : seed >= firstUndoSeed || hasTopics || hasLimits;
    this.apps = hasApp ? new SimApps(this, hasUndos, hasTopics, hasLimits) : undefined;
    if (this.apps) varyApp(this.apps, seed);
    this.hosts = hasHosts && this.apps ? new SimHosts(this.apps) : undefined;
    this.objects = hasObjects ? new SimObjects(this) : undefined;
    this.rests = hasRests(seed) ? new SimRests(this) : undefined;
    this.stalls = hasAlerts && seed >= firstStallSeed ? new SimStalls(this) : undefined;
  }

  /** Runs the seed to its end, and throws on a violation. */
  run(): void {
    if (this.apps) throw new Error("a seed with an app needs runWithPromises");
    this.#events().next();
  }

  /** The same for any seed. The handlers and steps of apps use promises, which settle between two events. */
  async runWithPromises(): Promise<void> {
    for (const _ of this.#events()) {
      await setImmediate();
      if (this.failure) throw this.failure;
    }
    await this.apps?.finalChecks();
  }

  /** Yields after each event of a seed with an app, and never in another. */
  *#events(): Generator<void> {
    for (const master of this.masters) this.#beginMaster(master);
    for (const worker of this.workers) this.#begin(worker);
    for (let i = 0; i < this.knobs.clients; i++)
      this.clients.push(new SimClient(this, `client${i}`));
    beginFaults(this);
    if (this.knobs.damage) planDamage(this);
    if (this.knobs.corruption) planCorruption(this);
    // An older journal names blobs that were rightly deleted since. The other checkers cannot go back.
    if (!this.data && !this.services && !this.work && !this.apps && !this.objects)
      planOlderCopy(this);
    this.tokens.begin();
    this.#snapshots();
    this.#supervise();
    void new Watchdog(this);
    yield* this.#until(this.knobs.faultsMs, () => false);
    this.#heal();
    void new Liveness(this);
    if (this.stalls) yield* this.stalls.play((end, isDone) => this.#until(end, isDone));
    const { services } = this;
    if (
      services &&
      !(yield* this.#until(this.timeline.now + settleMs, () => services.settle() === ""))
    ) {
      this.fail(`liveness: ${services.settle()}`);
    }
    const settled = yield* this.#settle();
    if (!settled) this.fail(`liveness: ${unsettledText(this)}\n${stuckText(this)}`);
    finalChecks(this);
    const rest = this.data ?? this.work ?? this.objects;
    if (
      rest &&
      !(yield* this.#until(this.timeline.now + restSettleMs, () => rest.settle() === ""))
    ) {
      this.fail(`liveness: ${rest.settle()}`);
    }
  }

  /** The time that the workload itself requires does not count against the bound. */
  *#settle(): Generator<void, boolean> {
    for (let leftMs = this.apps ? appSettleMs : settleMs; leftMs > 0;) {
      const before = this.work?.requiredMs ?? 0;
      if (yield* this.#until(this.timeline.now + leftMs, () => isSettled(this))) return true;
      leftMs = (this.work?.requiredMs ?? 0) - before;
    }
    return false;
  }

  /** The first master starts at once. The others find it leading, or compete with it. */
  #beginMaster(master: SimMaster): void {
    const ms = master === this.masters[0] ? 0 : this.random.faults.float() ** 2 * 5_000;
    this.timeline.after(ms, "master starts", () => master.start());
  }

  #begin(worker: SimWorker): void {
    const ms = this.random.faults.float() * 3_000;
    this.timeline.after(ms, "worker starts", () => worker.start());
  }

  *#until(end: number, isDone: () => boolean): Generator<void, boolean> {
    let observe = this.timeline.now;
    while (this.timeline.step(end)) {
      if (this.apps) yield;
      this.packer.packMasters();
      if (this.timeline.now < observe) continue;
      observe = this.timeline.now + 1_000;
      this.check(this.timeline.steps < stepsMax, `liveness: ${stepsMax} steps and no end`);
      lookAtProgress(this);
      if (isDone()) return true;
    }
    return isDone();
  }

  #snapshots(): void {
    const gap = (this.knobs.snapshotMs * 2 * this.random.disk.float()) / this.masters.length;
    this.timeline.after(gap, "snapshot", () => {
      this.random.disk.pick(this.masters).snapshot();
      this.#snapshots();
    });
  }

  /** Restarts dead processes after a while. */
  #supervise(): void {
    this.timeline.after(1_000, "supervisor", () => {
      for (const worker of this.workers) {
        const odds = this.calm ? 1 : worker.machineDown ? 0.05 : 0.3;
        if (!worker.life && worker.lives > 0 && this.random.faults.chance(odds)) worker.start();
      }
      for (const master of this.masters) {
        const odds = this.calm ? 1 : master.machineDown ? 0.05 : 0.3;
        if (!master.life && master.lives > 0 && this.random.faults.chance(odds)) master.start();
      }
      if (this.calm) this.operator.keepCalm();
      this.#supervise();
    });
  }

  #heal(): void {
    this.timeline.trace("the faults are over");
    this.calm = true;
    this.store.stalledUntil = 0;
    this.network.heal();
    this.data?.heal();
    this.services?.heal();
    for (const { engine, life } of this.masters) {
      engine.heal();
      life?.process.wake();
    }
    for (const { life } of this.workers) {
      life?.process.wake();
      if (life) life.spool.problem = undefined;
    }
    this.operator.calm();
  }

  /** The last elected master, if it is alive and knows that it leads. */
  get leader(): SimMaster | undefined {
    const { leader, term } = this.checker.shadow;
    return this.masters.find(
      ({ life, leads }) =>
        leads &&
        life?.identity.incarnation === leader?.incarnation &&
        life?.parts?.loop.peek((state) => state.term) === term,
    );
  }

  /** Whether the whole path from the worker through the leader to the journal works. */
  reachesJournal({ life, node }: SimWorker): boolean {
    const { leader, store, timeline, network } = this;
    if (life?.process.stopped !== false || leader?.life?.process.stopped !== false) return false;
    const wire = network.between(node, leader.node);
    return life.leader === leader && wire.isSound && leader.engine.isSound(timeline.now, store);
  }

  masterAt(address: string): SimMaster {
    const master = this.masters.find((one) => one.address === address);
    return master ?? this.fail(`nobody has the address ${address}`);
  }

  // ── events ─────────────────────────────────────────────────────────────────────────────

  committed(batch: StoredBatch, by: string): void {
    this.checker.committed(batch, by);
    this.replicas.wrote(batch, by);
  }

  trimmed(index: number): void {
    this.timeline.trace(`the journal is trimmed up to ${index}`);
    this.replicas.trimmed(index);
  }

  /** A master may halt only for a damaged journal (permanently) or corrupt memory (until restarted). */
  halted(master: SimMaster, why: Error): void {
    if (this.damage?.explains(master, why) === true) return;
    if (this.corruption?.explains(master, why) === true) {
      master.halted = undefined;
      return;
    }
    this.fail(`${master.id} halts: ${why.message}`, why);
  }

  killWorker(id: string, how: "process" | "machine" = "process"): void {
    const worker = this.workers.find(({ plan }) => plan.id === id);
    if (!worker?.life) return;
    worker.crash(how);
    // A supervisor may restart the worker before the leader notices its death.
    if (how === "machine" || !this.random.faults.chance(0.5)) return;
    this.timeline.after(this.random.faults.float() * 400, "quick restart", () => worker.start());
  }

  /** Simulates the leader's probe of a worker's port (W5). */
  dialWorker(caller: Place, address: string, done: (answers: boolean) => void): void {
    const worker = this.workers.find(({ plan }) => address.startsWith(`${plan.id}:`));
    const ms = this.knobs.latencyMs + this.random.network.float() * 200;
    const ask = () => done(worker?.answers(caller.node, address) ?? true);
    caller.process.later(ms, "dial back", ask);
  }

  submitted(id: string, plan: JobPlan): string {
    let task = 0;
    for (const part of plan.parts) {
      for (const input of part) this.inputs.set(`${id}/${task++}`, input);
    }
    return id;
  }

  traceBatch(index: number, entries: readonly Entry[]): void {
    this.timeline.trace(`batch ${index}: ${entries.map(entryText).join("  ")}`);
  }

  log(name: string): Log {
    const say = (level: string) => (message: string, fields?: LogFields) =>
      this.timeline.trace(`${name} ${level}: ${message} ${fieldsText(fields)}`);
    const log: Log = {
      debug: () => {},
      info: say("info"),
      warn: say("warn"),
      error: (message, fields) => {
        if (this.corruption && message.includes("digest")) return say("error")(message, fields);
        this.fail(`${name}: ${message} ${fieldsText(fields)}`, fields?.["error"]);
      },
      with: () => log,
    };
    return log;
  }

  check(condition: boolean, what: string): void {
    if (!condition) this.fail(what);
  }

  fail(what: string, cause?: unknown): never {
    const failure = new SimulationFailure(what, { cause });
    this.failure ??= failure;
    throw failure;
  }
}

function entryText(entry: Entry): string {
  const { kind, v: _, ...rest } = entry;
  if (kind === "kindAdded") return `kindAdded ${entry.number}`;
  if (kind === "jobCreated") return `jobCreated ${JSON.stringify({ job: entry.job })}`;
  const text = JSON.stringify(rest, (_name, value: unknown) =>
    value instanceof Uint8Array ? `${value.length} bytes` : value,
  );
  return `${kind} ${text.slice(0, 160)}`;
}

function fieldsText(fields: LogFields | undefined): string {
  if (!fields) return "";
  const { error } = fields;
  const text = error instanceof Error ? ` ${error.message}` : "";
  return JSON.stringify(fields) + text;
}

/** Adds what the seed's range has beyond the first seeds with an app. */
function varyApp(apps: SimApps, seed: number): void {
  const isIn = (first: number, next: number) => seed >= first && seed < next;
  apps.usesOrderedKeys = isIn(firstOrderedKeySeed, firstObjectSeed) || apps.topics !== undefined;
  apps.usesOrderedKeys ||= apps.limits !== undefined && seed % 2 === 0;
  if (isIn(firstErasureSeed, firstTopicSeed)) apps.beginErasures();
  if (isIn(firstParkingSeed, firstRoomSeed)) apps.beginRefusals();
  if (isIn(firstRoomSeed, firstObjectSeed)) apps.beginWaitsForRoom();
  apps.reusesIds = apps.usesOrderedKeys || isIn(firstReuseSeed, firstUndoSeed);
}
