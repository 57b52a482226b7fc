// Converts services into the API's JSON views. The views contain the names of a version's variables, but not their
// values.

import type { Service, Version } from "../../../core/services/service.ts";
import { isHealthy, jobOf, replicasOf } from "../../../core/services/replicas.ts";
import { servesOf, takesCalls, zoneOf, type Replica } from "../../../core/services/replicas.ts";
import { rollbackTarget, serviceState } from "../../../core/services/status.ts";
import type { State } from "../../../core/state.ts";
import { fullCommand } from "../../../display/shown-command.ts";
import type { AnyItem } from "../../../protocol/point-in-time/historical-views.ts";
import { replicaId } from "../../../protocol/services/calls.ts";
import { routeText } from "../../../protocol/services/names.ts";
import type { ReplicaView, ServiceDetailView } from "../../../protocol/services/service-views.ts";
import type { ServiceVersionView, ServiceView } from "../../../protocol/services/service-views.ts";
import { explained } from "../../controllers/services/obstacles.ts";
import type { Master } from "../../wiring/parts.ts";
import { isHiddenLabel } from "../../../protocol/model.ts";

type Parts = Pick<Master, "services" | "sessions" | "pools">;

export function serviceView(master: Parts, state: State, service: Service): ServiceView {
  const calls = master.services.term?.traffic.callsOf(service.record.name) ?? null;
  const exposed = exposedOf(master, state, service);
  return { ...recordedService(state, service), calls, ...(exposed.length > 0 && { exposed }) };
}

/** Replicas that are leaving do not count, or the deploy that fixes this would still warn. */
export function exposedOf({ sessions }: Parts, state: State, service: Service) {
  return replicasOf(state, service)
    .filter(takesCalls)
    .flatMap(({ job, task, attempt, worker }) => {
      if (!worker) return [];
      const addresses = sessions.serving.exposedBy(worker.number, {
        job: job.number,
        task,
        attempt,
      });
      return addresses.map((address) => ({ worker: worker.info.id, address }));
    });
}

/** What the state says about a service. */
export function recordedService(state: State, service: Service): AnyItem<"services"> {
  const { name, by, current, next, replicas, routes, versions } = service.record;
  const inUse = versions.filter(({ number }) => number === current || number === next);
  const functions = inUse.flatMap((version) => version.functions ?? []).map((one) => one.name);
  const ready = replicasOf(state, service).filter(isHealthy).length;
  return {
    name,
    state: serviceState(state, service),
    by,
    current: current || null,
    next: next || null,
    replicas: { ...replicas, ready },
    routes: routes.map(routeText),
    functions: [...new Set(functions)],
  };
}

export function serviceDetail(
  master: Parts,
  state: State,
  service: Service,
  time: number,
): ServiceDetailView {
  const { name } = service.record;
  return {
    ...serviceView(master, state, service),
    versions: versionViews(state, service),
    replicaList: replicaViews(master, state, service),
    rollbackTo: rollbackTarget(service),
    verdict: explained(master, state, service, time).verdict,
    series: master.services.term?.traffic.seriesOf(name) ?? [],
  };
}

export function versionViews(state: State, service: Service): ServiceVersionView[] {
  return service.record.versions.toReversed().map((one) => versionView(state, service, one));
}

function versionView(state: State, service: Service, version: Version): ServiceVersionView {
  const job = jobOf(state, version);
  const { code, needs, environment } = job.spec;
  const required = Object.entries(needs.required).filter(([name]) => !isHiddenLabel(name));
  const { env, concurrency, timeoutMs, startMs, drainMs, health, stopFirst } = servesOf(job);
  return {
    number: version.number,
    job: job.id,
    state: versionState(service, version),
    failure: version.failure?.text ?? null,
    wasCurrent: version.wasCurrent,
    by: version.by,
    created: new Date(job.createdWall).toISOString(),
    command: code.kind === "command" ? fullCommand(code.argv) : null,
    bundle: code.kind === "function" ? code.bundle : null,
    env: Object.keys(env).toSorted(),
    needs: { ...needs, required: Object.fromEntries(required) },
    concurrency,
    timeoutMs,
    startMs,
    drainMs,
    health,
    stopFirst,
    ...(environment && { layers: environment.layers.map(({ name }) => name) }),
  };
}

function versionState({ record }: Service, version: Version): ServiceVersionView["state"] {
  if (version.number === record.next) return "next";
  if (version.number === record.current) return "current";
  const kind = version.failure?.kind;
  // A deploy that a user replaced or rolled back is no evidence that its code is faulty.
  return kind === undefined || kind === "replaced" || kind === "taken_back" ? "old" : "failed";
}

function replicaViews({ services }: Parts, state: State, service: Service): ReplicaView[] {
  return replicasOf(state, service).map((replica) => {
    const id = replicaId(replica.job.number, replica.task, replica.attempt);
    return {
      ...recordedReplica(state, replica),
      calls: services.term?.traffic.callsAt(id) ?? null,
    };
  });
}

export function recordedReplica(state: State, replica: Replica): Omit<ReplicaView, "calls"> {
  const { version, job, task, attempt, worker, record, since } = replica;
  return {
    version,
    job: job.id,
    task,
    attempt,
    state: replica.state,
    worker: worker?.info.id ?? null,
    zone: zoneOf(worker) || null,
    // While a replica waits for its restart, the core has the time of that restart.
    since: new Date(state.wall - Math.max(0, state.time - since)).toISOString(),
    ends: record?.ends ?? 0,
    lastEnd: record?.lastEnd || null,
  };
}
