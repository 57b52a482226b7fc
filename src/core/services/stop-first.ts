// Keeps a version that must run alone from running beside another (V3). The order of a deploy is then reversed:
// the old replicas end, and only then the new ones start.

import { isSuitable } from "../placement/filters.ts";
import type { Service } from "./service.ts";
import type { Job, State } from "../state.ts";
import { fitsWithout } from "./fit.ts";
import { jobOf, servesOf, versionOf, type Replica } from "./replicas.ts";

/** Whether the old replicas must go now. A service is not stopped for a version that would not fit even then. */
export function clearsTheWay(
  state: State,
  service: Service,
  target: Job,
  all: readonly Replica[],
): boolean {
  // The current version counts even while it has no replica. Otherwise it would restart as soon as its replicas had
  // stopped.
  const current = versionOf(service, service.record.current);
  const isAlone = current !== undefined && servesOf(jobOf(state, current)).stopFirst;
  if (!isAlone && !runsAlone(target, all)) return false;
  if (all.some((one) => one.job === target && one.worker)) return true;
  const { name } = service.record;
  const goes = ({ spec: { serves } }: Job) => !serves || serves.service === name;
  return [...state.workers.values()].some(
    (worker) => isSuitable(state, target, worker) && fitsWithout(state, target, worker, [], goes),
  );
}

/** How many replicas of the job may start now. Those that are leaving still count. */
export function mayStart(service: Service, job: Job, all: readonly Replica[]): number {
  if (!runsAlone(job, all)) return all.length;
  const running = all.filter(({ worker }) => worker !== undefined);
  if (running.some((one) => one.job !== job)) return 0;
  return Math.max(0, Math.max(1, service.record.replicas.wanted) - running.length);
}

function runsAlone(job: Job, all: readonly Replica[]): boolean {
  return servesOf(job).stopFirst || all.some((one) => one.worker && servesOf(one.job).stopFirst);
}
