// Problems that workers report: they cannot start tasks, or cannot store results. These reports are not
// journaled.
//
// - A report counts only while the worker repeats it, which it does every few seconds. It therefore cannot
//   long outlive its worker, its session or the term.
// - A worker that cannot start tasks gets none, because it would return them at once.

import { mayReportOn } from "../../core/apps/scope.ts";
import type { Building } from "../../core/environments/verdict.ts";
import { roomWaitChanges } from "../../core/flows/room-waits.ts";
import type { State, Job, Worker } from "../../core/state.ts";
import type { Clock } from "../../lib/clock.ts";
import { copyingMax, type UnstoredResult, type WorkerLoad } from "../../protocol/messages.ts";
import { Loads, wordMs } from "./loads.ts";
import type { SessionsPorts } from "./session-ports.ts";

interface Condition {
  readonly saidAt: number;
  readonly incarnation: string;
  readonly unhealthyReason: string | undefined;
  readonly unstored: readonly UnstoredResult[];
  readonly preparing: WorkerLoad["preparing"];
}

export interface WaitingResult extends UnstoredResult {
  readonly worker: number;
}

export class Conditions {
  readonly loads: Loads;
  readonly #clock: Clock;
  readonly #all = new Map<number, Condition>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.loads = new Loads(clock);
  }

  /** Returns true if the worker has just recovered or stopped its app, so that the caller can wake the loop. */
  take(worker: number, incarnation: string, load: WorkerLoad): boolean {
    const { ailing: unhealthyReason, unstored = [], preparing } = load;
    const hadStoppedApp = this.loads.latest(worker, incarnation)?.runsApp === false;
    this.loads.take(worker, incarnation, load);
    const wasUnhealthy = this.#all.get(worker)?.unhealthyReason !== undefined;
    if (unhealthyReason === undefined && unstored.length === 0 && !preparing)
      this.#all.delete(worker);
    else
      this.#all.set(worker, {
        saidAt: this.#clock.now(),
        incarnation,
        unhealthyReason,
        unstored,
        preparing,
      });
    return (
      (wasUnhealthy && unhealthyReason === undefined) || (load.runsApp === false && !hadStoppedApp)
    );
  }

  /** A new leader assumes that an app runs until its worker has reported otherwise. */
  runsApp(worker: Worker): boolean {
    const load = this.loads.of(worker);
    return load ? load.runsApp === true : worker.info.app !== undefined;
  }

  /** Adds the unhealthy workers to a set of workers that get no tasks for now. */
  resting(others: ReadonlySet<number>): ReadonlySet<number> {
    if (this.#all.size === 0) return others;
    const since = this.#clock.now() - wordMs;
    const own = [...this.#all].filter(
      ([, one]) => one.unhealthyReason !== undefined && one.saidAt >= since,
    );
    return new Set([...others, ...own.map(([worker]) => worker)]);
  }

  /** Workers that can start nothing, and why. */
  unhealthy(state: State): ReadonlyMap<number, string> {
    const found = new Map<number, string>();
    for (const [worker, { unhealthyReason }] of this.#current(state)) {
      if (unhealthyReason !== undefined) found.set(worker, unhealthyReason);
    }
    return found;
  }

  unstored(state: State): readonly WaitingResult[] {
    return this.#current(state).flatMap(([worker, { unstored }]) => {
      const info = state.workers.get(worker)?.info;
      const isForeign = ({ job }: UnstoredResult) => {
        const spec = state.jobs.get(job)?.spec;
        return info && spec && !mayReportOn(info, spec);
      };
      return unstored.filter((one) => !isForeign(one)).map((one) => ({ ...one, worker }));
    });
  }

  /** The layer of the job's environment that the worker is building. `number` counts from 1. */
  preparing({ spec }: Job, worker: Worker) {
    const said = this.#all.get(worker.number);
    if (said?.incarnation !== worker.info.incarnation) return undefined;
    const ageMs = this.#clock.now() - said.saidAt;
    for (const [i, { name, hash }] of spec.environment?.layers.entries() ?? []) {
      const build = said.preparing?.find((one) => one.hash === hash);
      if (build && ageMs <= wordMs) return { name, number: i + 1, ms: build.ms + ageMs };
    }
    return undefined;
  }

  /** The layers that each worker has lately said it is building. */
  building(): Building | undefined {
    if (this.#all.size === 0) return undefined;
    const since = this.#clock.now() - wordMs;
    const fresh = [...this.#all].filter(([, { saidAt }]) => saidAt >= since);
    return new Map(
      fresh.map(([worker, { preparing = [] }]) => [worker, preparing.map(({ hash }) => hash)]),
    );
  }

  /** The fresh reports from each worker's current incarnation. */
  #current(state: State): [number, Condition][] {
    if (this.#all.size === 0) return [];
    const since = this.#clock.now() - wordMs;
    return [...this.#all].filter(([number, { saidAt, incarnation }]) => {
      const worker = state.workers.get(number);
      const is = saidAt >= since && worker?.info.incarnation === incarnation;
      if (!is) this.#all.delete(number);
      return is && worker.state !== "lost" && worker.state !== "gone";
    });
  }
}

/** Nothing is journaled while the store is healthy. A refusal needs no handling, because the worker repeats its list. */
export function lendWaitingResults(
  { blobs, loop }: SessionsPorts,
  worker: number,
  { copying }: WorkerLoad,
): void {
  if (!copying || !blobs?.term?.storing.isFailing) return;
  const attempts = copying.slice(0, copyingMax);
  loop.request({ kind: "resultsWait", worker, attempts }, 64 * attempts.length, () => {});
}

/**
 * Most load reports change nothing, and cause no request. A refusal needs no handling, because the worker repeats its
 * list.
 */
export function lendForRoom({ loop }: SessionsPorts, worker: number, load: WorkerLoad): void {
  const attempts = load.unstored?.filter(({ awaitsRoom }) => awaitsRoom === true) ?? [];
  const request = { kind: "roomWaits", worker, attempts } as const;
  if (loop.peek((state) => roomWaitChanges(state, request).length > 0))
    loop.request(request, 64 * (attempts.length + 1), () => {});
}
