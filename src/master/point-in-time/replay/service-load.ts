// Replays services. The requests of users and of the scaling policy are load, and the core places the replicas again.
// Calls are not journaled, so a virtual replica is ready immediately, serves no calls, and only uses capacity.

import { decide, type Request } from "../../../core/machine.ts";
import { needsRoom, replicasOf } from "../../../core/services/replicas.ts";
import type { State } from "../../../core/state.ts";
import type { Turn } from "../../../core/turn.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { EntryOf } from "./load.ts";
import { report } from "./virtual-report.ts";

/** The request that has led to this entry, if the core did not make the change by itself. */
export function serviceRequest(
  state: State,
  { record, change }: EntryOf<"serviceSet">,
): Request | undefined {
  const { name, by, namespace, replicas } = record;
  const owner = { name, by, anyOwner: true, key: null };
  const set = { kind: "setService", namespace, id: "", ...owner } as const;
  switch (change.kind) {
    case "deployed": {
      const job = state.jobs.get(record.versions.at(-1)?.job ?? 0);
      if (!job) return undefined;
      const { code, needs, serves } = job.spec;
      const version = { code, needs, stopFirst: serves?.stopFirst, restart: true };
      return { ...set, id: job.id, change: { ...version, replicas } };
    }
    case "rolledBack":
      return { ...set, change: { version: change.version, replicas } };
    // A virtual replica never fails, so a deploy that really failed is rolled back explicitly.
    case "failed":
      if (record.current === 0) return { kind: "scaleService", name, wanted: 0, why: "" };
      return { ...set, change: { version: record.current } };
    case "set":
      return { ...set, change: { replicas } };
    case "scaled":
      return { kind: "scaleService", name, wanted: replicas.wanted, why: change.why };
    case "removing":
      return { kind: "removeService", ...owner };
    case "promoted":
    case "replacing":
    case "removed":
    case "noted":
      return undefined;
  }
}

const nowhere = { local: "", via: "", pin: "" };

/** Reports the status of a service's replicas to the core, on behalf of the workers and the gateways. */
export function answerReplicas(turn: Turn, name: string): void {
  const service = turn.state.services.get(name);
  if (!service) return;
  for (const { job, task, attempt, state, worker } of replicasOf(turn.state, service)) {
    if (!worker) continue;
    const replica = { job: job.number, task, attempt };
    if (state === "starting" || state === "sick") {
      const replicas = [{ ...replica, state: "ready", place: nowhere, functions: [] } as const];
      const { incarnation } = worker.info;
      decide(turn, { kind: "serving", worker: worker.number, incarnation, replicas });
    } else if (state === "leaving") decide(turn, { kind: "replicasIdle", replicas: [replica] });
    else if (state === "stopping") {
      report(turn, worker, [{ ...replica, code: endReasons.unwanted.code, micros: 0 }]);
    }
  }
}

export function replicasWithoutRoom(state: State): number {
  const all = [...state.services.values()].flatMap((service) => replicasOf(state, service));
  return all.filter(needsRoom).length;
}
