// Learns how long an attempt of each task usually takes. Every master counts the durable batches, so a new leader
// knows what the old one knew.
//
// - "Usually" is the median. One hang can release more attempts than the whole history has, so overdue attempts that
//   overlap count once. That weight doubles until an attempt is on time, so a task that has become slow is soon learned.
// - Only attempts that succeeded or were suspended count, because a failure is often much quicker.

import type { Effect } from "../../../core/effect.ts";
import { noPhaseCounts } from "../../../core/jobs/phases.ts";
import type { Kind, State } from "../../../core/state.ts";
import { dropOldest } from "../../../lib/drop-oldest.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { endReasons } from "../../../protocol/model.ts";
import { countEnds, storedBit } from "../../../protocol/outcome-block.ts";
import { addDuration, quantileMs, type Durations } from "../../storage/archive/named/durations.ts";
import type { TaskActivityReads } from "../../storage/archive/named/task-activity.ts";

/** Asks the archive for a named task's usual duration. Null means that it has no recent attempt. */
export type RecallDuration = (task: string) => Promise<number | null>;

export async function archivedDuration(
  archive: TaskActivityReads,
  task: string,
  now: number,
): Promise<number | null> {
  const tasks = [{ task, app: "", failing: null, unfinished: noPhaseCounts() }];
  const { items } = await archive.taskActivity({
    tasks,
    span: "24h",
    now,
    limit: 1,
    omitsFailedRuns: true,
  });
  return items[0]?.run.p50 ?? null;
}

interface History {
  durations: Durations;
  runs: number;
  isRecalled?: true;
  /** When the last overdue attempt that counted ended, and the weight of the next. */
  overdueTime: number;
  overdueWeight: number;
}

/** At this many runs, the weight of all earlier ones is halved. */
const runsMax = 1_000;
/** A shorter history may consist of the slow attempts that outlasted a restart. */
const fewRuns = 20;

export class UsualDurations {
  readonly #named = new Map<string, History>();
  /** A submitted task is named after its program, so only jobs with equal settings are comparable. */
  readonly #submitted = new WeakMap<Kind, History>();
  readonly #recall: RecallDuration;

  constructor(recall: RecallDuration) {
    this.#recall = recall;
  }

  performed(state: State, effect: Effect): void {
    if (effect.kind === "attempt") {
      if (effect.reason !== endReasons.suspended.code) return;
      const job = state.jobs.peek(effect.job);
      if (job) learn(this.#historyOf(job.kind), state.time, effect.micros, 1);
    } else if (effect.kind === "outcomes" && effect.worker !== 0) {
      const job = state.jobs.peek(effect.job);
      if (!job) return;
      const history = this.#historyOf(job.kind);
      countEnds(effect.block, (code, micros, times) => {
        if ((code & ~storedBit) === 0) learn(history, state.time, micros, times);
      });
    }
  }

  /** Returns null without a history. After a restart, the archive supplies that of a named task a moment later. */
  of(kind: Kind): number | null {
    const { code, task } = kind.spec;
    const history = this.#historyOf(kind);
    if (code.kind === "app" && history.runs < fewRuns && !history.isRecalled) {
      history.isRecalled = true;
      this.#recall(task).then(
        (ms) => addRecalled(history, ms),
        // An unreadable archive is reported elsewhere, and the next poll asks again.
        () => delete history.isRecalled,
      );
    }
    return quantileMs(history.durations, 0.5);
  }

  /** For how long such work may go without progress before the status says so. */
  allowedMs(kind: Kind): number {
    return allowedAfter(this.of(kind));
  }

  #historyOf(kind: Kind): History {
    const { code, task } = kind.spec;
    const known = code.kind === "app" ? this.#named.get(task) : this.#submitted.get(kind);
    if (known) return known;
    const history = { durations: [], runs: 0, overdueTime: -Infinity, overdueWeight: 1 };
    if (code.kind === "app") this.#named.set(task, history);
    else this.#submitted.set(kind, history);
    dropOldest(this.#named, limits.activeTasksMax);
    return history;
  }
}

function allowedAfter(usualMs: number | null): number {
  if (usualMs === null) return pastLimits.stallUnknownMs;
  return Math.max(pastLimits.stallMs, pastLimits.stallFactor * usualMs);
}

function learn(history: History, time: number, micros: number, count: number): void {
  const ms = micros / 1_000;
  if (ms < pastLimits.stallMs || ms < allowedAfter(quantileMs(history.durations, 0.5))) {
    history.overdueWeight = 1;
    addRuns(history, micros, count);
  } else if (time - ms / 2 >= history.overdueTime) {
    addRuns(history, micros, history.overdueWeight);
    history.overdueTime = time;
    history.overdueWeight *= 2;
  }
}

/** The archive counts every attempt of a hang, so it may lower the median, but never raises it. */
function addRecalled(history: History, ms: number | null): void {
  if (ms !== null && ms < (quantileMs(history.durations, 0.5) ?? Infinity))
    addRuns(history, ms * 1_000, fewRuns);
}

function addRuns(history: History, micros: number, count: number): void {
  // A cached result has no run time.
  if (micros <= 0) return;
  addDuration(history.durations, micros, count);
  history.runs += count;
  if (history.runs < runsMax) return;
  history.runs /= 2;
  history.durations = history.durations.map((value, at) => (at % 2 === 0 ? value : value / 2));
}
