// Spreads the replicas of a version over zones, hosts and workers (V10). Starting fills the emptiest failure domain, and
// stopping takes from the fullest.

import { fitCount } from "../accounting.ts";
import { emptiness, preferredCount } from "../placement/choose.ts";
import { isSuitable } from "../placement/filters.ts";
import type { Job, State, Worker } from "../state.ts";
import { takesCalls, zoneOf, type Replica } from "./replicas.ts";

/** Counts replicas by zone, host and worker. */
export class Spread {
  readonly #counts = new Map<string, number>();

  constructor(replicas: readonly Replica[]) {
    for (const { worker } of replicas) this.add(worker, 1);
  }

  add(worker: Worker | undefined, count: number): void {
    for (const key of domainsOf(worker))
      this.#counts.set(key, (this.#counts.get(key) ?? 0) + count);
  }

  /** The replicas in the worker's zone, on its host, and on the worker itself. */
  around(worker: Worker | undefined): number[] {
    return domainsOf(worker).map((key) => this.#counts.get(key) ?? 0);
  }

  emptiest(job: Job, workers: readonly Worker[]): Worker | undefined {
    return least(workers, (worker) => [
      -preferredCount(job, worker),
      ...this.around(worker),
      -emptiness(job, worker),
    ]);
  }

  /** The replica with the lowest rank. Among equals it is the one in the fullest failure domain, with the highest number. */
  fullest(replicas: readonly Replica[], rank: (replica: Replica) => number): Replica | undefined {
    return least(replicas, (replica) => [
      rank(replica),
      ...this.around(replica.worker).map((count) => -count),
      -replica.task,
    ]);
  }
}

function domainsOf(worker: Worker | undefined): string[] {
  return worker ? [`z${zoneOf(worker)}`, `h${worker.info.hostname}`, `w${worker.number}`] : [];
}

/** The first item whose score is lowest. Scores are compared number by number. */
function least<T>(items: readonly T[], scoreOf: (item: T) => readonly number[]): T | undefined {
  let best: { readonly item: T; readonly score: readonly number[] } | undefined;
  for (const item of items) {
    const score = scoreOf(item);
    const other = best?.score ?? [];
    const at = score.findIndex((number, i) => number !== other[i]);
    if (!best || (score[at] ?? 0) < (other[at] ?? 0)) best = { item, score };
  }
  return best?.item;
}

/**
 * Whether one replica should move to another zone, such as one that has come back. Otherwise a service that
 * survived the loss of one zone would not survive the loss of the other.
 */
export function isLopsided(state: State, job: Job, replicas: readonly Replica[]): boolean {
  if (Object.keys(job.spec.needs.preferred).length > 0) return false;
  const serving = replicas.filter(takesCalls);
  if (serving.every(({ worker }) => zoneOf(worker) === "")) return false;
  const spread = new Spread(serving);
  const inZone = (worker: Worker | undefined) => spread.around(worker)[0] ?? 0;
  const most = Math.max(...serving.map(({ worker }) => inZone(worker)));
  const starting = replicas.find((one) => one.state === "starting");
  if (starting) return inZone(starting.worker) + 2 <= most;
  return [...state.workers.values()].some(
    (worker) =>
      inZone(worker) + 2 <= most && isSuitable(state, job, worker) && fitCount(worker, job, 1) > 0,
  );
}
