// Computes how many workers a pool needs now, for an external scaler such as KEDA. That scaler has its own delays and
// chooses its own worker names, so only a worker's --pool decides its pool. Hosted workers belong to no pool.

import { needOf } from "../../../autoscaler/machines.ts";
import type { ScalingTimes } from "../../../autoscaler/times.ts";
import type { Worker } from "../../../core/state.ts";
import { isAway, isDraining } from "../../../core/workers/worker.ts";
import type { DemandAsked, DemandView } from "../../../protocol/services/pool-routes.ts";
import { demandOf, shapeOf, type Shape } from "./pool-demand.ts";
import { loadOf } from "./pool-members.ts";
import type { PoolContext } from "./pool.ts";

export class DemandGauge {
  readonly #times: ScalingTimes;
  /** Each worker's count of reports, and when it was seen to change. */
  readonly #reports = new WeakMap<Worker, { readonly count: number; readonly at: number }>();

  constructor(times: ScalingTimes) {
    this.#times = times;
  }

  read(asked: DemandAsked, { state, time, isStopped }: Omit<PoolContext, "actor">): DemandView {
    const { pool, max } = asked;
    const there = [...state.workers.values()]
      .filter((worker) => worker.info.pool === pool && !worker.hosted && !isAway(worker))
      .toSorted((a, b) => b.registeredTime - a.registeredTime);
    const up = there.filter((worker) => !isDraining(worker));
    // Ignore the size of workers that have left: the next worker may be larger, and work that needs it would wait
    // forever.
    const shape = there[0] ? shapeOf(there[0]) : askedShape(asked);
    const query = { shape, up: new Set(up), max, time, times: this.#times };
    const demand = isStopped ? { work: 0, blocked: 0 } : demandOf(state, query);
    const isUsed = up.filter((worker) => this.#hasReported(worker, time)).length > 0;
    const loads = up.map((worker) => ({ load: loadOf(state, worker) }));
    // While many workers are silent, the leader itself may be cut off (L8).
    const least = state.brakeUntil > time ? up.length : 0;
    const workers = Math.min(max, Math.max(least, needOf({ ...demand, isUsed }, loads)));
    return { pool, workers, up: up.length, like: there[0]?.info.id ?? null };
  }

  /** A short task can begin and end between two reads, but its report is counted. */
  #hasReported(worker: Worker, time: number): boolean {
    const { count = 0, at = -Infinity } = this.#reports.get(worker) ?? {};
    if (worker.reports === count) return time - at < this.#times.poolHorizonMs;
    this.#reports.set(worker, { count: worker.reports, at: time });
    return true;
  }
}

/** If no size is given, any work requests a first worker, whose registration then reveals the size. */
function askedShape({
  cpus = Infinity,
  memory = Infinity,
  amounts,
  labels = {},
}: DemandAsked): Shape {
  const all = Object.entries({ cpu: cpus, memory, ...amounts });
  return { total: new Map(all.map(([name, n]) => [name, Math.round(n * 1_000)])), labels };
}
