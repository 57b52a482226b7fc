// Forwards workers' reports about their replicas to the core, with the address at which other machines reach them. It
// also tracks each replica's CPU use and listening address, which are never journaled.
//
// - A worker repeats its whole list. The core hears only the items that differ from what it has heard.
// - The list waits a moment for the check of the worker's port. Otherwise an old replica could leave in favor
//   of one that gateways on other machines cannot reach yet.

import { isCurrent } from "../../core/tasks.ts";
import { replicaKey } from "../../core/services/service.ts";
import type { ReplicaAttempt } from "../../core/services/serving.ts";
import type { State } from "../../core/state.ts";
import type { CancelTimer } from "../../lib/clock.ts";
import type {
  ReplicaLoad,
  ServingReplica,
  WorkerPort,
  WorkerServing,
} from "../../protocol/messages.ts";
import type { ReplicaEndpoint } from "../../protocol/model/services.ts";
import { replicaId } from "../../protocol/services/calls.ts";
import { busyUntil } from "./busy-replicas.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

/** A firewall may never answer the check of a port. */
const probeWaitMs = 2_000;
const againMs = { first: 1_000, max: 60_000 };
/** A worker measures each second, so an older figure is of a replica that has ended or is cut off. */
const loadFreshMs = 5_000;
/** How often the leader checks a busy replica, and how often it reports that replica to the core again. */
const busyMs = { poll: 1_000, remind: 10_000 };

type ServingPorts = Pick<SessionsPorts, "clock" | "log" | "probe" | "workAt"> & {
  readonly loop: Pick<SessionsPorts["loop"], "peek" | "request">;
};

type ReplicaRoute = Omit<ReplicaEndpoint, "local">;
const noWay: ReplicaRoute = { via: "", pin: "" };

/** What a worker has reported since it last registered. */
interface ServingReport {
  replicas: WorkerServing["replicas"];
  /** The port as JSON, to notice a change. */
  port: string;
  /** Undefined while the port is being checked. */
  way: ReplicaRoute | undefined;
  /** What has been passed to the core, as JSON by `replicaId`. */
  passed: Map<string, string>;
  /** By `replicaId`: the time until which a replica whose checks get no answer counts as busy. */
  busy: Map<string, number>;
  cancelNextPoll?: CancelTimer;
}

export class ServingReplicas {
  readonly #ports: ServingPorts;
  readonly #isBound: (session: WorkerSession) => boolean;
  readonly #said = new WeakMap<WorkerSession, ServingReport>();
  /** By worker: its replicas that listen beyond loopback. */
  readonly #exposed = new Map<number, readonly ServingReplica[]>();
  /** By `replicaKey`, the oldest figure first. */
  readonly #loads = new Map<string, ReplicaLoad & { worker: number; at: number }>();

  constructor(ports: ServingPorts, isBound: (session: WorkerSession) => boolean) {
    this.#ports = ports;
    this.#isBound = isBound;
  }

  /** Call this when the worker registers, because a request of an earlier term may have been lost. */
  forget(session: WorkerSession): void {
    this.#said.delete(session);
  }

  take(session: WorkerSession, { replicas, port }: WorkerServing): void {
    const exposed = replicas.filter((one) => one.exposed?.length);
    if (exposed.length > 0) this.#exposed.set(session.worker, exposed);
    else this.#exposed.delete(session.worker);
    const before = this.#said.get(session);
    const portText = JSON.stringify(port ?? null);
    if (before?.port === portText) {
      before.replicas = replicas;
      return this.#pass(session, before);
    }
    const said: ServingReport = {
      replicas,
      port: portText,
      way: undefined,
      passed: new Map(before?.passed),
      busy: new Map(before?.busy),
    };
    this.#said.set(session, said);
    if (!port || !this.#ports.probe) return this.#found(session, said, noWay);
    this.#ports.clock.after(probeWaitMs, () => this.#found(session, said, said.way ?? noWay));
    this.#probe(session, said, port, againMs.first);
  }

  #isCurrent(session: WorkerSession, said: ServingReport): boolean {
    return this.#said.get(session) === said && this.#isBound(session);
  }

  #probe(session: WorkerSession, said: ServingReport, offer: WorkerPort, waitMs: number): void {
    if (!this.#isCurrent(session, said)) return;
    const { clock, log, probe } = this.#ports;
    const { incarnation, connection, hello } = session;
    const id = hello?.id ?? "";
    probe?.({ id, incarnation, offer, remote: connection.remote }, (found) => {
      if (!(found instanceof Error)) {
        return this.#found(session, said, { via: found.address, pin: offer.pin ?? "" });
      }
      if (waitMs === againMs.first) {
        const text = "gateways on other machines cannot reach a worker's replicas";
        log.warn(text, { worker: id, reason: found.message });
      }
      this.#found(session, said, noWay);
      const next = Math.min(2 * waitMs, againMs.max);
      clock.after(waitMs, () => this.#probe(session, said, offer, next));
    });
  }

  #found(session: WorkerSession, said: ServingReport, way: ReplicaRoute): void {
    said.way = way;
    this.#pass(session, said);
  }

  #pass(session: WorkerSession, said: ServingReport): void {
    const { way, passed: before } = said;
    if (!way || !this.#isCurrent(session, said)) return;
    const { loop, clock } = this.#ports;
    const { worker, incarnation } = session;
    said.passed = new Map();
    this.#findBusy(session, said);
    for (const reported of said.replicas) {
      const { job, task, attempt, state: own, local, functions: told } = reported;
      const id = replicaId(job, task, attempt);
      const isBusy = said.busy.has(id);
      const functions = told.map(({ name, repeatable }) => ({ name, repeatable }));
      const known = way === noWay && loop.peek((all) => wayBefore(all, { job, task, attempt }));
      const place = { local, ...(known || way) };
      const state = isBusy ? "ready" : own;
      const more = { exposed: reported.exposed?.[0], ...(isBusy && { isBusy }) };
      const replica = { job, task, attempt, state, place, functions, ...more };
      const text = JSON.stringify([replica, isBusy && Math.floor(clock.now() / busyMs.remind)]);
      said.passed.set(id, text);
      if (before.get(id) === text) continue;
      const request = { kind: "serving", worker, incarnation, replicas: [replica] } as const;
      loop.request(request, text.length, (answer) => {
        if (answer.ok || answer.code === "not_leading") return;
        said.passed.delete(id);
        clock.after(againMs.first, () => this.#pass(session, said));
      });
    }
  }

  #findBusy(session: WorkerSession, said: ServingReport): void {
    const { loop, clock, workAt } = this.#ports;
    const before = said.busy;
    const now = clock.now();
    said.busy = new Map();
    for (const replica of said.replicas) {
      const id = replicaId(replica.job, replica.task, replica.attempt);
      const work = replica.late === true ? workAt?.(id) : undefined;
      if (!work) continue;
      const late = { ...replica, ...work, until: before.get(id) };
      const until = loop.peek((state) => busyUntil(state, late, now));
      if (until > now) said.busy.set(id, until);
    }
    said.cancelNextPoll?.();
    if (said.busy.size === 0) return;
    said.cancelNextPoll = clock.after(busyMs.poll, () => this.#pass(session, said));
  }

  /** Where a replica listens beyond loopback, if its worker has said so. */
  exposedBy(worker: number, { job, task, attempt }: ReplicaAttempt): readonly string[] {
    const isIt = (one: ServingReplica) =>
      one.job === job && one.task === task && one.attempt === attempt;
    return this.#exposed.get(worker)?.find(isIt)?.exposed ?? [];
  }

  takeLoads(worker: number, loads: readonly ReplicaLoad[] | undefined): void {
    if (!loads) return;
    const at = this.#ports.clock.now();
    for (const [key, load] of this.#loads) {
      if (at - load.at <= loadFreshMs) break;
      this.#loads.delete(key);
    }
    for (const { job, task, attempt, cpu } of loads) {
      const load = { job, task, attempt, cpu, worker, at };
      if (!this.#ports.loop.peek((state) => runs(state, load))) continue;
      this.#loads.delete(replicaKey(job, task));
      this.#loads.set(replicaKey(job, task), load);
    }
  }

  /** The cores that a replica has used in about the last second, if its worker has said so. */
  coresOf(job: number, task: number): number | undefined {
    const { clock, loop } = this.#ports;
    const load = this.#loads.get(replicaKey(job, task));
    if (!load || clock.now() - load.at > loadFreshMs) return undefined;
    return loop.peek((state) => runs(state, load)) ? load.cpu / 1_000 : undefined;
  }
}

/** A new leader that cannot reach a worker's port must not remove the route from gateways that can. */
function wayBefore(state: State, { job, task, attempt }: ReplicaAttempt): ReplicaRoute | undefined {
  const service = state.services.get(state.jobs.get(job)?.spec.serves?.service ?? "");
  const record = service?.replicas.get(replicaKey(job, task));
  if (record?.attempt !== attempt || !record.place) return undefined;
  return { via: record.place.via, pin: record.place.pin };
}

function runs(
  state: State,
  { job, task, attempt, worker }: ReplicaLoad & { worker: number },
): boolean {
  const found = state.jobs.get(job);
  if (!found?.spec.serves || task >= found.tasks.count) return false;
  return isCurrent(found, task, attempt, worker);
}
