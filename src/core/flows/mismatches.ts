// Finds the submits of a replay that have probably got the wrong child (F16). It changes no claim.
//
// A single submit proves nothing, because children are claimed in any order. So an attempt asks when it ends.

import type { JobId } from "../../protocol/ids.ts";
import { outsideSteps, type ChildMismatch, type ReplayEnd } from "../../protocol/model/steps.ts";
import type { Job, State } from "../state.ts";
import { lacksIntervals, resumedInterval } from "./checkpoints.ts";
import { bodyChars } from "./child-records.ts";
import { isUnsuccessful } from "./claims.ts";
import type { AttemptName, Child, Family } from "./flow.ts";

interface Submitted extends Child {
  readonly first: JobId;
  readonly step: string;
  readonly interval: number;
  /** Absent for an inherited child that has been retired. */
  readonly job: Job | undefined;
}

type Replay = AttemptName & ReplayEnd;

/** Returns at most one example of each kind. */
export function findMismatches(state: State, replay: Replay): ChildMismatch[] {
  const job = state.jobs.get(replay.job);
  const family = job?.flow?.families.get(replay.task);
  if (!job || !family || lacksIntervals(job, family)) return [];
  const children = submittedIn(state, family);
  const found = [
    findReplaced(state, family, children, replay),
    findStale(family, children, replay),
  ];
  return found.filter((one) => one !== undefined);
}

/** The latest run of each child, in the order of their first runs. Invoked children and those of old workers have no step. */
function submittedIn(state: State, { inherited, children }: Family): Submitted[] {
  const latest = new Map<JobId, Submitted>();
  for (const [key, record] of [...(inherited ?? []), ...children]) {
    const { first, step, interval = 0 } = record;
    if (first === undefined || step === undefined) continue;
    const job = typeof key === "number" ? state.jobs.get(key) : jobWithId(state, key);
    latest.set(first, { ...record, first, step, interval, job });
  }
  return [...latest.values()];
}

/** A child that has not been claimed since a later attempt created another in its place. */
function findReplaced(
  state: State,
  family: Family,
  children: readonly Submitted[],
  { attempt, isLast, finishedSteps }: Replay,
): ChildMismatch | undefined {
  const placeOf = ({ interval, step }: Submitted, task = "") => `${interval}\n${step}\n${task}`;
  const current = withoutRenewed(state, children).filter((one) => one.attempt === attempt);
  const newest = new Map<string, Submitted>();
  for (const one of current) newest.set(placeOf(one), one).set(placeOf(one, taskOf(one)), one);
  const finished = new Set(finishedSteps);
  const firstUnclaimed = new Map<Submitted, Submitted>();
  for (const earlier of children) {
    const later = newest.get(placeOf(earlier, taskOf(earlier)));
    if (!later || later.born <= earlier.attempt || lostDependency(state, earlier)) continue;
    const oldest = firstUnclaimed.get(later) ?? earlier;
    firstUnclaimed.set(later, oldest);
    // Otherwise the attempt may only have ended before a concurrent branch got to its submit.
    const isConclusive =
      isLast ||
      finished.has(earlier.step) ||
      earlier.interval < (family.checkpoints?.count ?? 0) ||
      (earlier.born > oldest.attempt && later.born === attempt);
    if (isConclusive) return mismatch("replaced", oldest, later);
  }
  return undefined;
}

/** Such a child has either not started, or has reacted to a failure that no longer stands. */
function lostDependency(state: State, { job }: Submitted): boolean {
  const dependencies = job?.spec.after.flatMap((one) => jobWithId(state, one.job) ?? []) ?? [];
  return dependencies.some(isUnsuccessful);
}

function taskOf({ job }: Submitted): string | undefined {
  return job?.spec.task;
}

/** The direct and indirect dependents of a child are rightly created again when that child runs again. */
function withoutRenewed(state: State, children: readonly Submitted[]): Submitted[] {
  const renewed = new Set<JobId>();
  const isRenewed = (id: JobId) => renewed.has(id) || jobWithId(state, id)?.spec.firstRun;
  for (const { first, job } of children)
    if (job?.spec.after.some((one) => isRenewed(one.job))) renewed.add(first);
  return children.filter(({ first }) => !renewed.has(first));
}

/**
 * A claimed child from before the checkpoint that the attempt resumed from. That alone is correct for a child that every
 * attempt needs, such as one that prepares data. An equal child in another interval shows that a loop submits it.
 */
function findStale(
  family: Family,
  children: readonly Submitted[],
  { attempt, submitsBeforeResume }: Replay,
): ChildMismatch | undefined {
  const resumed = resumedInterval(family, attempt);
  if (resumed === 0 || submitsBeforeResume === undefined) return undefined;
  const submitOf = ({ step, body }: Submitted) => `${step}\n${body.slice(0, bodyChars)}`;
  const newest = new Map(children.map((one) => [submitOf(one), one]));
  const claimed = children.filter((one) => one.attempt === attempt && one.interval < resumed);
  for (const earlier of claimed.slice(submitsBeforeResume)) {
    const later = newest.get(submitOf(earlier));
    if (later && later.interval > earlier.interval) return mismatch("stale", earlier, later);
  }
  return undefined;
}

function mismatch(
  kind: ChildMismatch["kind"],
  earlier: Submitted,
  later: Submitted,
): ChildMismatch {
  const step = earlier.step === outsideSteps ? undefined : earlier.step;
  return { kind, earlier: earlier.first, later: later.first, task: taskOf(later), step };
}

function jobWithId(state: State, id: JobId): Job | undefined {
  return state.jobs.get(state.jobNumbers.get(id) ?? 0);
}
