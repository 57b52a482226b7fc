// Checks the rules of services, entry by entry. It compares what the leader decides with what the simulated
// processes and gateways really have, and it counts replicas by itself.

import type { Effect } from "../../../src/core/effect.ts";
import type { Entry, ReplicaChanged, ServiceSet } from "../../../src/core/entry.ts";
import type { Service } from "../../../src/core/services/service.ts";
import { needsRoom, replicasOf, type Replica } from "../../../src/core/services/replicas.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { endReasons, taskState } from "../../../src/protocol/model.ts";
import { replicaId } from "../../../src/protocol/services/calls.ts";
import { exempt } from "../../exemptions.ts";
import type { SimServices } from "../world.ts";
import { programOf } from "./programs.ts";
import type { SimReplica } from "./replica.ts";

/** What has really happened to a version. */
export interface VersionFacts {
  wasReady: boolean;
  /** One of its processes was sick, hung, or late. */
  wasUnwell: boolean;
  /** How often its processes have ended by themselves. */
  ends: number;
  wasGivenUp: boolean;
  /** Somebody has asked for another version since it was deployed. */
  wasOvertaken: boolean;
  /** The cluster time before which its proof cannot have begun. */
  unprovenAt: number;
}

/** The clocks of masters are up to 1 % fast. */
const heardMs = 0.98 * limits.gatewayForgottenMs;

export class ServiceChecker {
  /** By program, the version that its deploy has made. */
  readonly made = new Map<string, { readonly job: number; readonly version: number }>();
  /** When the last entry about a service was stored. */
  changedAt = 0;
  readonly #services: SimServices;
  readonly #facts = new Map<number, VersionFacts>();
  /** By replica that a leader has called idle: what spoke against it, or "". */
  readonly #objections = new Map<string, string>();
  readonly #stopped = new Set<string>();
  readonly #lost = new Set<string>();

  constructor(services: SimServices) {
    this.#services = services;
  }

  factsOf(job: number): VersionFacts {
    const flags = { wasReady: false, wasUnwell: false, wasGivenUp: false, wasOvertaken: false };
    const facts = this.#facts.get(job) ?? { ...flags, ends: 0, unprovenAt: 0 };
    this.#facts.set(job, facts);
    return facts;
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  /** Checks an entry against the state before it. `batch` is all that is stored with it. */
  before(entry: Entry, batch: readonly Entry[]): void {
    this.#services.listing.before(entry);
    if (entry.kind === "jobCreated" && entry.spec.serves) {
      const program = programOf(entry.spec.code);
      this.#check(!this.made.has(program), `K8: the deploy of "${program}" makes a second version`);
      this.made.set(program, { job: entry.job, version: entry.spec.serves.version });
    } else if (entry.kind === "serviceSet") this.#serviceSet(entry, batch);
    else if (entry.kind === "replicaChanged") this.#replicaChanged(entry);
  }

  effect(effect: Effect): void {
    const { world, counts } = this.#services;
    if (effect.kind === "service") this.changedAt = world.timeline.now;
    if (effect.kind !== "attempt" || effect.reason !== endReasons.workerLost.code) return;
    if (!world.checker.shadow.jobs.get(effect.job)?.spec.serves) return;
    this.#lost.add(replicaId(effect.job, effect.task, effect.attempt));
    counts.lostReplicas++;
  }

  committed(): void {
    const { services, jobs } = this.#services.world.checker.shadow;
    for (const { record } of services.values()) {
      for (const { number, job } of record.versions) {
        const { tasks, open = false } = jobs.get(job) ?? {};
        const ended = tasks?.counts.slice(taskState.succeeded).some((count) => count > 0);
        this.#check(open && !ended, `V6: a task of ${record.name} v${number} has ended`);
      }
    }
  }

  #serviceSet({ record, change }: ServiceSet, batch: readonly Entry[]): void {
    const { world, counts } = this.#services;
    const { time, services } = world.checker.shadow;
    const { kind } = change;
    const version = "version" in change ? change.version : 0;
    const what = `${record.name} v${version}`;
    world.timeline.trace(`${record.name}: ${JSON.stringify([change, record.replicas])}`);
    if (kind !== "noted" && kind !== "set" && kind !== "removing") counts[kind]++;
    const { job = 0, failure } = record.versions.find(({ number }) => number === version) ?? {};
    const facts = this.factsOf(job);
    if (kind === "deployed" || kind === "rolledBack" || kind === "removing") {
      for (const one of record.versions) this.factsOf(one.job).wasOvertaken ||= one.job !== job;
      facts.unprovenAt = time;
    } else if (kind === "promoted") {
      const isFirst = services.get(record.name)?.record.current === 0;
      const makesWay = batch.some((one) => one.kind === "serviceSet" && isDeploy(one, record.name));
      const ms = time - facts.unprovenAt;
      const isProven = isFirst || makesWay || ms >= limits.versionProvenMs;
      this.#check(facts.wasReady && isProven, `V1: ${what} is current after ${ms} ms of proof`);
    } else if (kind === "failed") {
      facts.wasGivenUp = true;
      if (failure?.kind === "no_room") counts.noRoom++;
      const isTrue =
        failure?.kind === "no_room"
          ? time - facts.unprovenAt >= limits.versionRoomMs
          : facts.wasUnwell || facts.ends >= limits.versionEndsMax;
      this.#check(isTrue, `V2: ${what} is given up, and it is not true that ${failure?.text}`);
    }
  }

  #replicaChanged({ job: number, task, attempt, state: to, ends }: ReplicaChanged): void {
    const { shadow } = this.#services.world.checker;
    const service = shadow.services.get(shadow.jobs.get(number)?.spec.serves?.service ?? "");
    if (!service) return this.#check(false, `job ${number} has a replica and no service`);
    const all = replicasOf(shadow, service);
    const own = all.find((one) => one.job.number === number && one.task === task);
    const id = replicaId(number, task, attempt);
    const isFirstReady = to === "ready" && !all.some((one) => one.job === own?.job && serves(one));
    if (ends || isFirstReady) this.factsOf(number).unprovenAt = shadow.time;
    if (to === "waiting") this.#starts(service, number, all);
    else if (to === "leaving" && own) this.#leaves(service, own, all);
    else if (to === "stopping" && own) this.#stops(id, own);
  }

  #starts({ record }: Service, job: number, all: readonly Replica[]): void {
    const { name, next, versions, replicas } = record;
    const counted = all.filter(counts);
    const most = replicas.wanted + Math.max(1, Math.floor(replicas.wanted / 4));
    this.#check(counted.length < most, `V4: ${name} gets more than ${most} replicas`);
    if (versions.find(({ number }) => number === next)?.job !== job) return;
    const own = counted.filter((one) => one.version === next);
    const mayFollow = own.length === 0 || own.some(serves);
    this.#check(mayFollow, `V1: ${name} v${next} gets a second replica before one is ready`);
  }

  /** A replica leaves only if enough others take calls, or if the service has no other way to go on. */
  #leaves({ record }: Service, replica: Replica, all: readonly Replica[]): void {
    const { name, next, current, removed, replicas, versions } = record;
    const others = all.filter((one) => one !== replica && serves(one));
    if (others.length >= replicas.wanted || removed || next + current === 0) return;
    const { jobs } = this.#services.world.checker.shadow;
    const wanted = versions.filter(({ number }) => number === next || number === current);
    const involved = [...wanted.map(({ job }) => jobs.get(job)), ...all.map(({ job }) => job)];
    if (
      exempt(
        "stop first",
        involved.some((job) => job?.spec.serves?.stopFirst),
      )
    )
      return;
    const { state, worker } = replica;
    const isSpared = state !== "ready" || worker?.state === "suspect" || worker?.drainExit === true;
    const makesRoom = exempt(
      "no room for a replica",
      all.some(needsRoom) && (others.length > 0 || isSpared),
    );
    const left = `${others.length} of ${replicas.wanted} replicas`;
    this.#check(makesRoom, `V5: a replica of ${name} leaves, and only ${left} take calls`);
    this.#services.counts.madeRoom++;
  }

  #stops(id: string, replica: Replica): void {
    const { world, counts } = this.#services;
    this.#stopped.add(id);
    this.#check(!serves(replica), `V8: ${id} is stopped while it takes calls`);
    if (replica.state !== "leaving") return;
    const drainMs = replica.job.spec.serves?.drainMs ?? 0;
    if (world.checker.shadow.time - replica.since >= drainMs) return void counts.lateStops++;
    counts.earlyStops++;
    const objection = this.#objections.get(id) ?? "no leader has called it idle";
    this.#check(objection === "", `G2: ${id} is stopped before its drain time, but ${objection}`);
  }

  /** A leader decides that this replica is idle. The entry may be stored much later, or never. */
  calledIdle(id: string): void {
    if (this.#objections.get(id) === "") return;
    const { gateways, world } = this.#services;
    const heard = [...gateways].filter(({ heardAt }) => world.timeline.now - heardAt < heardMs);
    const busy = heard.find((gateway) => gateway.callsAt(id) > 0);
    const unaware = heard.find((gateway) => gateway.lists(id));
    if (busy) this.#objections.set(id, `${busy.process.name} has a call there`);
    else this.#objections.set(id, unaware ? `${unaware.process.name} still lists it` : "");
  }

  // ── processes ──────────────────────────────────────────────────────────────────────────

  /** Only a replica whose worker was declared lost may overlap with a version that stops first. */
  began(replica: SimReplica): void {
    const own = replica.job.serves;
    if (own?.stopFirst) this.#services.counts.stopFirstStarts++;
    if (exempt("lost worker", this.#lost.has(replica.name))) return;
    for (const { job, name } of this.#services.processes.values()) {
      if (job.serves?.service !== own?.service || job.number === replica.job.number) continue;
      const mayOverlap =
        exempt("lost worker", this.#lost.has(name)) || !(job.serves?.stopFirst || own?.stopFirst);
      this.#check(mayOverlap, `V3: ${replica.name} starts while ${name} runs, despite stopFirst`);
    }
  }

  cancelled({ name, job }: SimReplica, code: number): void {
    if (code === endReasons.notReady.code) this.factsOf(job.number).wasUnwell = true;
    const isWanted = code === endReasons.unwanted.code && !this.#stopped.has(name);
    this.#check(!isWanted, `V8: ${name} gets SIGTERM, and no entry says that it stops`);
  }

  #check(condition: boolean, what: string): void {
    this.#services.world.check(condition, what);
  }
}

function isDeploy({ record, change: { kind } }: ServiceSet, name: string): boolean {
  return record.name === name && (kind === "deployed" || kind === "rolledBack");
}

function serves({ state }: Replica): boolean {
  return state === "ready" || state === "sick" || state === "replacing";
}

/** Whether the replica counts toward the wanted number. */
function counts({ state, worker }: Replica): boolean {
  if (state === "replacing" || state === "leaving" || state === "stopping") return false;
  return worker?.state !== "draining" || (!worker.drainExit && worker.drainDeadline === 0);
}
