// The routing table for gateways (G1). The leader keeps one row per service, and rebuilds a row only when a durable batch
// has changed the service or one of the workers that the row names.

import type { Effect } from "../../../core/effect.ts";
import type { ReplicaRecord, Service } from "../../../core/services/service.ts";
import { explainService } from "../../../core/services/explain.ts";
import { isLeaving, jobOf, lastResortsOf, replicasOf } from "../../../core/services/replicas.ts";
import { servesOf, takesCalls, type Replica } from "../../../core/services/replicas.ts";
import { serviceState } from "../../../core/services/status.ts";
import type { State, Worker } from "../../../core/state.ts";
import { isSilent } from "../../../core/workers/worker.ts";
import type { ReplicaEndpoint } from "../../../protocol/model/services.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import { replicaId } from "../../../protocol/services/calls.ts";
import type {
  Table,
  TableReplica,
  TableService,
} from "../../../protocol/services/gateway-views.ts";
import type { ServicesPorts } from "./service-ports.ts";

/** A replica that takes no new calls, and stops as soon as the gateways are done with it (V8). */
export type DrainingReplica = Pick<
  ReplicaRecord,
  "job" | "task" | "attempt" | "index" | "readyIndex"
>;

interface Row {
  /** Undefined for a service that is being removed. */
  readonly service: TableService | undefined;
  readonly listed: readonly RoutedReplica[];
  readonly leaving: readonly DrainingReplica[];
}

interface RoutedReplica {
  readonly replica: TableReplica;
  readonly worker: WorkerInfo;
  readonly place: ReplicaEndpoint;
}

export class ServiceTable {
  readonly journalId: string;
  readonly #rows = new Map<string, Row>();
  /**
   * The batch index of the last change. A term's first table has the index of the election, so it supersedes all earlier
   * tables.
   */
  index: number;

  /** The state must be durable, here and in `update`. */
  constructor(state: State) {
    this.journalId = state.journalId;
    this.index = state.index;
    for (const [name, service] of state.services) this.#rows.set(name, rowOf(state, service));
  }

  /** Returns whether the effects concern the table. */
  update(state: State, effects: readonly Effect[]): boolean {
    const names = new Set<string>();
    const workers = new Set<string>();
    for (const effect of effects) {
      if (effect.kind === "service") names.add(effect.name);
      else if (effect.kind === "note" && "worker" in effect.note) workers.add(effect.note.worker);
    }
    for (const [name, { service, listed }] of workers.size === 0 ? [] : this.#rows) {
      // Any worker may change the reason why a service has no replica.
      if (service?.why || listed.some(({ worker }) => workers.has(worker.id))) names.add(name);
    }
    for (const name of names) {
      const service = state.services.get(name);
      if (service) this.#rows.set(name, rowOf(state, service));
      else this.#rows.delete(name);
    }
    if (names.size > 0) this.index = state.index;
    return names.size > 0;
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  /** Each service with the number of its replicas that are ready. */
  readyCounts(): Map<string, number> {
    const ready = ({ listed }: Row) => listed.filter(({ replica }) => replica.state === "ready");
    return new Map([...this.#rows].map(([name, row]) => [name, ready(row).length]));
  }

  leaving(): DrainingReplica[] {
    return [...this.#rows.values()].flatMap(({ leaving }) => leaving);
  }

  /** The table as one gateway receives it. The tables of different gateways differ only in their grants. */
  for(gateway: string, ports: Pick<ServicesPorts, "key" | "grant">): Table {
    const rows = [...this.#rows.values()];
    const workers = new Map<string, RoutedReplica>();
    for (const one of rows.flatMap(({ listed }) => listed)) {
      // A silent replica is listed as a last resort, and may belong to an earlier process of the worker, whose port and
      // pin are outdated.
      if (!workers.has(one.worker.id) || one.replica.state !== "silent") {
        workers.set(one.worker.id, one);
      }
    }
    return {
      journalId: this.journalId,
      index: this.index,
      key: ports.key,
      services: rows.flatMap(({ service }) => service ?? []),
      workers: [...workers.values()].map(({ worker, place: { via, pin } }) => {
        const { id, network = "" } = worker;
        return { id, network, via, pin, grant: ports.grant(worker, gateway) };
      }),
    };
  }
}

function rowOf(state: State, service: Service): Row {
  const { name, routes, replicas: wanted, removed } = service.record;
  const all = replicasOf(state, service);
  const leaving = all.flatMap(({ state: word, record }) =>
    word === "leaving" && record ? [record] : [],
  );
  if (removed) return { service: undefined, listed: [], leaving };
  const listed = [
    ...all.filter(takesCalls).flatMap(({ state: word, record, worker }) => {
      const health = word === "ready" ? "ready" : "sick";
      return listing(service, record, worker, worker && isSilent(worker) ? "silent" : health);
    }),
    ...lastResortsOf(state, service).flatMap((record) =>
      listing(service, record, state.workers.get(record.worker), "silent"),
    ),
  ];
  const replicas = listed.map(({ replica }) => replica);
  const isReady = replicas.some((replica) => replica.state === "ready");
  const isComing =
    serviceState(state, service) === "asleep" || all.some((one) => isComingSoon(one, all));
  return {
    service: {
      name,
      routes: [...routes],
      versions: versionsOf(state, service, replicas),
      replicas,
      replicasMax: wanted.max,
      wakes: !isReady && wanted.max > 0 && isComing,
      why: isReady ? "" : explainService(state, service).verdict,
    },
    listed,
    leaving,
  };
}

/** With `--stop-first`, a replica waits only until those of the old version have ended. */
function isComingSoon({ state }: Replica, all: readonly Replica[]): boolean {
  if (state !== "waiting") return state === "starting";
  return all.some(isLeaving);
}

function listing(
  { record: { versions } }: Service,
  record: ReplicaRecord | undefined,
  worker: Worker | undefined,
  state: TableReplica["state"],
): RoutedReplica[] {
  const version = versions.find(({ job }) => job === record?.job)?.number;
  if (!record?.place || !worker || version === undefined) return [];
  const { job, task, attempt, place } = record;
  const id = replicaId(job, task, attempt);
  const replica = { id, task, version, state, worker: worker.info.id, local: place.local };
  return [{ replica, worker: worker.info, place }];
}

function versionsOf(
  state: State,
  { record }: Service,
  replicas: readonly TableReplica[],
): TableService["versions"] {
  const inUse = new Set([record.current, record.next, ...replicas.map(({ version }) => version)]);
  return record.versions.toReversed().flatMap((version) => {
    const { number, functions } = version;
    if (!inUse.has(number)) return [];
    const { concurrency, timeoutMs, startMs } = servesOf(jobOf(state, version));
    return [{ number, concurrency, timeoutMs, startMs, functions: [...(functions ?? [])] }];
  });
}
