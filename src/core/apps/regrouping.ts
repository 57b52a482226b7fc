// Pinned jobs have classes of their own only while an older version is live, so that they cost nothing between deploys
// (U11). This moves the ready ones when their task's oldest live version has changed.
//
// A backlog is moved in slices, in the order of the jobs' numbers (K7). A job's class follows from its number and the
// stored position of that pass, so it is the same on every master, whatever that has packed or loaded.

import type { JobNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { isSplitByVersion, regroup } from "../classes.ts";
import { present } from "../invariants.ts";
import { numbersAfter, peekFront } from "../wait-queue.ts";
import { spillsBacklog } from "../masters/level-table.ts";
import { isPacked } from "../packing/scanned.ts";
import type { State, TaskClass } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { PinsRegrouped, Regrouping } from "./app.ts";
import { oldestLiveRank } from "./ranks.ts";

/** Called when the definitions have changed. A pass that is underway ends first, so that restarts cannot starve it. */
export function regroupPinned(state: State, before: State["definitions"]): void {
  const { definitions, regroupings } = state;
  const passes = new Map<string, Regrouping>();
  const classes: TaskClass[] = [];
  for (const own of state.classes.values()) {
    const task = taskOf(own);
    if (task === undefined || regroupings.has(task)) continue;
    const [from, to] = [oldestLiveRank(before, task), oldestLiveRank(definitions, task)];
    const pass = { from, to, through: 0 };
    if (from === to || !mayLoseJobs(own, pass)) continue;
    passes.set(task, pass);
    classes.push(own);
  }
  const count = classes.reduce((sum, { ready }) => sum + ready, 0);
  if (count <= limits.regroupedJobsMax || !spillsBacklog(state))
    return regroupAll(state, oldestIn(classes, 0, Infinity));
  for (const [task, pass] of passes) regroupings.set(task, pass);
}

/** Moves one slice. Returns true if more are left. */
export function regroupSlice(turn: Turn): boolean {
  const { regroupings } = turn.state;
  const [task] = regroupings.keys();
  if (task !== undefined)
    emit(turn, { kind: "pinsRegrouped", v: 1, task, count: limits.regroupedJobsMax });
  return regroupings.size > 0;
}

export function applyPinsRegrouped(state: State, { task, count }: PinsRegrouped): void {
  const { definitions, regroupings } = state;
  const pass = present(regroupings.get(task), `the regrouping of ${task}`);
  const classes = [...state.classes.values()].filter(
    (own) => taskOf(own) === task && mayLoseJobs(own, pass),
  );
  const numbers = oldestIn(classes, pass.through, count);
  pass.through = numbers.length < count ? state.nextJob : (numbers.at(-1) ?? 0);
  regroupAll(state, numbers);
  // Moving this task to the end of the map makes the tasks round-robin.
  regroupings.delete(task);
  const to = oldestLiveRank(definitions, task);
  if (numbers.length === count) regroupings.set(task, pass);
  else if (to !== pass.to) regroupings.set(task, { from: pass.to, to, through: 0 });
}

function taskOf(own: TaskClass): string | undefined {
  const spec = peekFront(own)?.kind.spec;
  return spec?.code.kind === "app" ? spec.task : undefined;
}

/**
 * Whether this pass can move jobs out of the class. Jobs are split off when an older version appears, and return when it
 * leaves. So an ordinary deploy does not visit the backlog.
 */
function mayLoseJobs(own: TaskClass, { from, to }: Regrouping): boolean {
  return isSplitByVersion(own) === to > from;
}

function oldestIn(classes: readonly TaskClass[], after: JobNumber, most: number): Float64Array {
  const numbers = classes.flatMap((own) => numbersAfter(own, after, most));
  return Float64Array.from(numbers).sort().subarray(0, most);
}

function regroupAll(state: State, numbers: Float64Array): void {
  const pinned = numbers.filter((number) => {
    const job = present(state.jobs.peek(number), "a job of a class");
    return isPacked(job) ? job.isPinned : job.versionRank !== undefined;
  });
  state.jobs.update(pinned, (job) => regroup(state, job));
}
