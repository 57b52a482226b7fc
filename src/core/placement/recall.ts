// Chooses the attempts to recall among those sent ahead: the ones that block more urgent work, and the ones
// that wait while another worker is idle (W8). A recall is only a request. An entry is written when the
// worker gives the attempts back.

import { fitCount } from "../accounting.ts";
import { present } from "../invariants.ts";
import type { Job, State, TaskClass, Worker } from "../state.ts";
import { isRecalled } from "./ahead.ts";
import { isEligible } from "./filters.ts";
import { makeClass } from "../classes.ts";

export interface Recall {
  readonly worker: number;
  readonly job: number;
  readonly count: number;
}

/** Workers that are left alone for now. */
export interface Spared {
  /** Workers with an unanswered recall. They get no second one. */
  readonly recalling: ReadonlySet<number>;
  /** Workers that just gave back attempts without being asked. They get no work. */
  readonly resting: ReadonlySet<number>;
}

/** `stuck` are classes with ready tasks that found no room. */
export function recallsFor(
  state: State,
  stuck: readonly TaskClass[],
  { recalling, resting }: Spared,
): Recall[] {
  const busy = [...state.workers.values()].filter(
    (worker) => worker.aheadCount > 0 && worker.state === "active" && !recalling.has(worker.number),
  );
  if (busy.length === 0) return [];
  const recalls: Recall[] = [];
  makeWay(state, stuck, busy, recalls);
  balance(state, busy, resting, recalls);
  return recalls;
}

/** Recalls attempts that are in the way of higher-priority tasks in the same queue. */
function makeWay(
  state: State,
  stuck: readonly TaskClass[],
  busy: readonly Worker[],
  recalls: Recall[],
): void {
  if (stuck.length === 0) return;
  for (const worker of busy) {
    for (const { job: number, count } of worker.ahead) {
      const job = present(state.jobs.get(number), `job ${number}`);
      if (!isRecalled(state, job, worker, stuck)) continue;
      recalls.push({ worker: worker.number, job: number, count });
    }
  }
}

/** For each idle worker, recalls half of a run that it could take over from a busy worker. */
function balance(
  state: State,
  busy: readonly Worker[],
  resting: ReadonlySet<number>,
  recalls: Recall[],
): void {
  const recalled = new Set(recalls.map(({ worker }) => worker));
  // Longest backlog first. The sort is stable, so ties stay in order of worker number.
  const from = busy
    .filter(({ number }) => !recalled.has(number))
    .toSorted((a, b) => b.aheadCount - a.aheadCount);
  let next = 0;
  for (const helper of state.workers.values()) {
    const idles = helper.state === "active" && helper.term === state.term;
    if (!idles || helper.aheadCount > 0 || resting.has(helper.number)) continue;
    const worker = from[next];
    const run = worker?.ahead[worker.ahead.length - 1];
    if (!worker || !run) return;
    const job = present(state.jobs.get(run.job), `job ${run.job}`);
    if (!couldHelp(state, job, helper)) continue;
    recalls.push({ worker: worker.number, job: run.job, count: Math.ceil(run.count / 2) });
    next++;
  }
}

function couldHelp(state: State, job: Job, helper: Worker): boolean {
  if (fitCount(helper, job.amounts, 1) === 0) return false;
  const own = state.classes.get(job.classKey);
  if (own) return own.ready === 0 && isEligible(state, job, own, helper);
  return isEligible(state, job, makeClass(job), helper);
}
