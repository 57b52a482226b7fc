// Says whether a service has come to rest. It has exactly the wanted replicas of one version, or there is truly no
// room for the others and `why` says so. The journal, the processes and the gateways must agree on them.

import type { Service } from "../../../src/core/services/service.ts";
import { explainService } from "../../../src/core/services/explain.ts";
import { jobOf, needsRoom, replicasOf } from "../../../src/core/services/replicas.ts";
import { takesCalls, targetOf, type Replica } from "../../../src/core/services/replicas.ts";
import type { Job } from "../../../src/core/state.ts";
import { replicaId } from "../../../src/protocol/services/calls.ts";
import type { WorkerPlan } from "../worker-plan.ts";
import type { SimServices } from "../world.ts";

/** Returns what keeps the service from being at rest, or "". */
export function unrestOf(services: SimServices, service: Service): string {
  const { shadow } = services.world.checker;
  const { verdict, reasons } = explainService(shadow, service);
  const why = [verdict, ...reasons].join(" ");
  const all = replicasOf(shadow, service);
  const problem =
    wrongReplicas(services, service, all, why) || disagreement(services, service, all);
  const list = all.map((one) => `${idOf(one)} ${one.state} ${one.worker?.info.id ?? ""}`);
  return problem && `${service.record.name} ${problem}\n  ${list.join(", ")}\n  ${why}`;
}

function wrongReplicas(
  services: SimServices,
  service: Service,
  all: readonly Replica[],
  why: string,
): string {
  const { world } = services;
  const { next, replicas } = service.record;
  const target = targetOf(service);
  if (!target || next !== 0) return "is still being changed";
  const job = jobOf(world.checker.shadow, target);
  // An old replica, even a sick one, stays for as long as its successor has no room.
  const ready = all.filter((one) => (one.job === job ? one.state === "ready" : takesCalls(one)));
  if (all.some((one) => !ready.includes(one) && !needsRoom(one))) return "has a replica in between";
  const own = ready.filter((one) => one.job === job).length;
  if (own === replicas.wanted && all.length === own) return "";
  if (own >= replicas.wanted || ready.length > replicas.wanted) return "has too many replicas";
  const roomy = world.workers.find(({ plan }) => hasRoom(services, plan, job, ready));
  if (roomy) return `lacks a replica, although ${roomy.node} has room`;
  return /is waiting for capacity|[Nn]o worker/.test(why)
    ? ""
    : "lacks a replica, and `why` does not say so";
}

/** Tasks end, and old replicas give way while another one is ready (V3). So neither counts. */
function hasRoom(
  { processes }: SimServices,
  { id, amounts, labels }: WorkerPlan,
  { spec, number }: Job,
  ready: readonly Replica[],
): boolean {
  const { required, amounts: needs } = spec.needs;
  if (Object.entries(required).some(([name, value]) => labels[name] !== value)) return false;
  const old = ready.filter(({ job, worker }) => job.number !== number && worker?.info.id === id);
  const givingWay = new Set(old.slice(old.length === ready.length ? 1 : 0).map(idOf));
  const staying = [...processes.values()].filter(
    (one) => one.node === id && !givingWay.has(one.name),
  );
  return Object.entries(needs).every(([name, need]) => {
    const used = staying.reduce((sum, { job }) => sum + (job.needs.amounts[name] ?? 0), 0);
    return used + need <= (amounts[name] ?? 0);
  });
}

function disagreement(
  { processes, gateways }: SimServices,
  { record: { name } }: Service,
  all: readonly Replica[],
): string {
  const text = (ids: readonly string[]) => ids.toSorted().join();
  const serving = text(all.filter(takesCalls).map(idOf));
  const ready = all.filter(({ state }) => state === "ready").map(idOf);
  const running = [...processes.values()].filter(({ job }) => job.serves?.service === name);
  if (running.some((one) => ready.includes(one.name) !== (one.health === "well")))
    return "is wrong about the health of a process";
  if (text(running.map((one) => one.name)) !== serving) return "has other processes than it knows";
  for (const gateway of gateways) {
    const listed = gateway.entryOf(name)?.replicas ?? [];
    const isRight = listed.every(({ id, state }) => ready.includes(id) === (state === "ready"));
    if (!isRight || text(listed.map(({ id }) => id)) !== serving) {
      return `is listed wrongly at ${gateway.node}: ${JSON.stringify(listed)}`;
    }
  }
  return "";
}

function idOf({ job, task, attempt }: Replica): string {
  return replicaId(job.number, task, attempt);
}
