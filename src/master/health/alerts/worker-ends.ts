// Counts how attempts ended on each worker in the last hour, and applies the rule of failing-worker.ts to
// them. Every master counts durable batches in memory, so a restarted master begins at zero.
//
// Workers are compared only on tasks of the same name, so one that got nothing but a broken job is not
// blamed. For an app they must also run the same version, or the workers of a bad deploy would be blamed.
// Once a worker has recovered, it is compared only with the attempts that ended before its last failure. Otherwise the
// workers that ran during an outage would be blamed because of the successes of those that joined after it. A worker that
// has attempted a task only during the outage has not recovered, and looks like a broken machine for an hour.

import type { Effect } from "../../../core/effect.ts";
import type { State } from "../../../core/state.ts";
import { isFailure } from "../../../core/retries/load-errors.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { JobNumber, WorkerNumber } from "../../../protocol/ids.ts";
import { endReason, endReasons } from "../../../protocol/model.ts";
import { countEnds, storedBit } from "../../../protocol/outcome-block.ts";
import { BoundedNames } from "../metrics/bounded-names.ts";
import { failsMoreThanOthers } from "./failing-worker.ts";

interface FailureCounts {
  ended: number;
  failed: number;
}

export interface WorkerHour {
  readonly lastHour: Readonly<FailureCounts>;
  /** A description of the worker's fault, worded to follow its name. Null if none is known. */
  readonly fault: string | null;
}

interface WorkerCounts extends FailureCounts {
  /** The task's ends on other workers at this worker's last failure. */
  othersAtFailure: Readonly<FailureCounts> | undefined;
  /** Its latest attempt has failed. */
  isFailing: boolean;
}

interface TaskEnds {
  readonly total: FailureCounts;
  readonly workers: Map<WorkerNumber, WorkerCounts>;
}

type EndsByTask = Map<string, TaskEnds>;

interface Slice {
  readonly begun: number;
  readonly names: BoundedNames;
  readonly ends: EndsByTask;
}

const sliceMs = 600_000;
const slicesKept = 6;
const namesMax = 20;
/** How long a computed result is reused. */
const sharedMs = 500;

/** Rare failures prove nothing, however many attempts an hour has. A streak ends for the same reason. */
const shareMin = 0.1;
/** The minimum number of ended attempts on other workers for a comparison. */
const elsewhereMin = 10;

const nothing: WorkerHour = { lastHour: { ended: 0, failed: 0 }, fault: null };

export class WorkerEnds {
  readonly #clock: Clock;
  #slices: readonly Slice[] = [];
  #judged: ReadonlyMap<WorkerNumber, WorkerHour> = new Map();
  #judgedAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts the attempts that a durable batch ended, except canceled and returned ones. */
  performed(state: State, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === "attempt" && isFailure(effect) && reflectsOnWorker(effect.reason)) {
        const task = this.#endsOf(state, effect.job, effect.worker);
        countEnd(task.total, countsOf(task, effect.worker), 1, true);
      } else if (effect.kind === "outcomes" && effect.worker !== 0) {
        const task = this.#endsOf(state, effect.job, effect.worker);
        const own = countsOf(task, effect.worker);
        countEnds(effect.block, (code, _micros, times) => {
          const reason = endReason(code & ~storedBit);
          if (reason.state === "cancelled" || !reflectsOnWorker(code)) return;
          countEnd(task.total, own, times, reason.charged);
        });
      }
    }
  }

  of(worker: WorkerNumber): WorkerHour {
    const now = this.#clock.now();
    if (now - this.#judgedAt >= sharedMs) {
      this.#judgedAt = now;
      this.#judged = judge(
        sum(this.#slices.filter(({ begun }) => now - begun < sliceMs * slicesKept)),
      );
    }
    return this.#judged.get(worker) ?? nothing;
  }

  #endsOf(state: State, job: JobNumber, worker: WorkerNumber): TaskEnds {
    const { names, ends } = this.#slice();
    const spec = state.jobs.get(job)?.spec;
    const name = names.of(spec?.task ?? "");
    const app = spec?.code.kind === "app" ? state.workers.get(worker)?.info.app : undefined;
    return endsIn(ends, app ? `${name} ${app.version}` : name);
  }

  #slice(): Slice {
    const now = this.#clock.now();
    const last = this.#slices.at(-1);
    if (last && now - last.begun < sliceMs) return last;
    const next = { begun: now, names: new BoundedNames(namesMax), ends: new Map() };
    this.#slices = [...this.#slices.slice(1 - slicesKept), next];
    return next;
  }
}

function endsIn(all: EndsByTask, task: string): TaskEnds {
  let ends = all.get(task);
  if (!ends) all.set(task, (ends = { total: { ended: 0, failed: 0 }, workers: new Map() }));
  return ends;
}

function countsOf({ workers }: TaskEnds, worker: WorkerNumber): WorkerCounts {
  let own = workers.get(worker);
  if (!own) {
    own = { ended: 0, failed: 0, othersAtFailure: undefined, isFailing: false };
    workers.set(worker, own);
  }
  return own;
}

function countEnd(total: FailureCounts, own: WorkerCounts, times: number, failed: boolean): void {
  own.isFailing = failed;
  own.ended += times;
  total.ended += times;
  if (!failed) return;
  own.failed += times;
  total.failed += times;
  own.othersAtFailure = without(total, own);
}

/** `slices` are in the order of time. */
function sum(slices: readonly Slice[]): EndsByTask {
  const all: EndsByTask = new Map();
  for (const { ends } of slices) {
    for (const [name, more] of ends) append(endsIn(all, name), more);
  }
  return all;
}

function append(to: TaskEnds, later: TaskEnds): void {
  for (const [worker, more] of later.workers) {
    const own = countsOf(to, worker);
    if (more.othersAtFailure) {
      const others = without(to.total, own);
      add(others, more.othersAtFailure);
      own.othersAtFailure = others;
    }
    if (more.ended > 0) own.isFailing = more.isFailing;
    add(own, more);
  }
  add(to.total, later.total);
}

function add(to: FailureCounts, { ended, failed }: Readonly<FailureCounts>): void {
  to.ended += ended;
  to.failed += failed;
}

function without(total: Readonly<FailureCounts>, own: Readonly<FailureCounts>): FailureCounts {
  return { ended: total.ended - own.ended, failed: total.failed - own.failed };
}

interface Compared {
  /** `all` counts every end on the worker, and `own` only those of tasks that others ran too. */
  readonly all: FailureCounts;
  readonly own: FailureCounts;
  readonly elsewhere: FailureCounts;
  /** The failures that the worker would have at the others' failure rate for each task. */
  expected: number;
}

function judge(ends: EndsByTask): Map<WorkerNumber, WorkerHour> {
  const compared = new Map<WorkerNumber, Compared>();
  for (const { total, workers } of ends.values()) {
    for (const [worker, own] of workers) {
      const one = compared.get(worker) ?? newCompared();
      compared.set(worker, one);
      add(one.all, own);
      const others = without(total, own);
      const elsewhere = own.isFailing ? others : (own.othersAtFailure ?? others);
      if (elsewhere.ended < elsewhereMin) continue;
      add(one.own, own);
      add(one.elsewhere, elsewhere);
      one.expected += (own.ended * elsewhere.failed) / elsewhere.ended;
    }
  }
  return new Map(
    [...compared].map(([worker, one]) => [worker, { lastHour: one.all, fault: faultOf(one) }]),
  );
}

function newCompared(): Compared {
  const none = () => ({ ended: 0, failed: 0 });
  return { all: none(), own: none(), elsewhere: none(), expected: 0 };
}

function faultOf({ own, elsewhere, expected }: Compared): string | null {
  if (own.ended === 0 || own.failed < own.ended * shareMin) return null;
  // The others' failures are weighted as if they had run this worker's mix of tasks.
  const others = { ended: elsewhere.ended, failed: (elsewhere.ended * expected) / own.ended };
  if (!failsMoreThanOthers(split(own), split(others))) return null;
  const here = `failed ${own.failed} of ${own.ended} attempts in the last hour`;
  return `${here}; on other workers, ${elsewhere.failed} of ${elsewhere.ended} of the same tasks failed`;
}

function split({ ended, failed }: FailureCounts) {
  return { succeeded: ended - failed, failed };
}

/** `environment_failed` does not count, because it is attributed to whichever worker failed last, and no task has run. */
export function reflectsOnWorker(code: number): boolean {
  return code !== endReasons.environmentFailed.code;
}
