// Tables for tests, as a leader would send them.

import { networkId } from "../../lib/network-id.ts";
import type { Table, TableReplica, TableService } from "../../protocol/services/gateway-views.ts";
import type { Version } from "./call.ts";

export const testKey = "the-key-for-calls";

export interface ServiceShape extends Partial<Omit<TableService, "replicas">> {
  /** A text is the replica's `local`. Its task is its position in the list, unless the replica names one. */
  readonly replicas: readonly (string | Partial<TableReplica>)[];
  readonly version?: Partial<Version>;
}

export function versionOf(shape: Partial<Version> = {}): Version {
  return {
    number: 1,
    concurrency: 100,
    timeoutMs: 60_000,
    startMs: 60_000,
    functions: [],
    ...shape,
  };
}

/** Unless told otherwise, the service is "web" with the route "/", and each replica has a worker of its own. */
export function serviceOf({ replicas, version, ...rest }: ServiceShape): TableService {
  return {
    name: "web",
    routes: [{ host: "", path: "/" }],
    versions: [versionOf(version)],
    replicas: replicas.map((one, position) => {
      const given = typeof one === "string" ? { local: one } : one;
      const { task = position } = given;
      const id = `${given.version ?? 1}.${task}.1`;
      return { id, task, version: 1, state: "ready", worker: `w${task}`, local: "", ...given };
    }),
    replicasMax: replicas.length,
    wakes: false,
    why: "",
    ...rest,
  };
}

/** All workers are on this machine. */
export function tableOf(index: number, shapes: readonly ServiceShape[]): Table {
  const services = shapes.map(serviceOf);
  const ids = new Set(services.flatMap(({ replicas }) => replicas.map(({ worker }) => worker)));
  const network = networkId();
  const workers = [...ids].map((id) => ({ id, network, via: "", pin: "", grant: "" }));
  return { journalId: "journal", index, key: testKey, services, workers };
}
