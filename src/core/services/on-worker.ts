// Predicts what the drain of a worker does to the services that have replicas on it.

import type { ServiceOnWorker } from "../../protocol/model/workers.ts";
import { isSuitable } from "../placement/filters.ts";
import type { Job, State, Worker } from "../state.ts";
import { fitsWithout } from "./fit.ts";
import { isHealthy, isLeaving, jobOf, replicasOf, stays, targetOf } from "./replicas.ts";

export function servicesOn(state: State, worker: Worker): ServiceOnWorker[] {
  const others = [...state.workers.values()].filter((one) => one !== worker);
  // As in room.ts, tasks make room when they end, and the replicas of other services do not.
  const fits = (job: Job, other: Worker) =>
    isSuitable(state, job, other) && fitsWithout(state, job, other, [], ({ spec }) => !spec.serves);
  return [...state.services.values()].flatMap((service) => {
    const all = replicasOf(state, service);
    const replicas = all.filter((one) => one.worker === worker && !isLeaving(one)).length;
    const target = targetOf(service);
    if (replicas === 0 || !target) return [];
    return {
      name: service.record.name,
      replicas,
      elsewhere: all.filter((one) => one.worker !== worker && isHealthy(one) && stays(one)).length,
      canMove: others.some((other) => fits(jobOf(state, target), other)),
    };
  });
}
