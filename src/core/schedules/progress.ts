// Decides whether a schedule has stalled: it keeps coming due, but none of its runs finishes (C12). The rule ignores
// the cause, so it covers a run that hangs, runs that never start, and runs that keep replacing each other.
//
// Lost runs alone prove nothing, because a schedule whose runs take longer than its interval loses some all the time.
// So the record also keeps how long its runs take. Cluster time measures the wait, because it excludes outages.

import { pastLimits } from "../../protocol/limits/past.ts";
import { endReasons, taskState } from "../../protocol/model.ts";
import { namesakesOf, withUniqueScope } from "../flows/unique.ts";
import { howEnded } from "../jobs/own-ends.ts";
import { countsDueTimes, countsRunTimeouts, notesRunEnds } from "../masters/old-rules.ts";
import type { Job, ScannedJob, State } from "../state.ts";
import type { Outstanding, Schedule, ScheduleFired } from "./schedule.ts";

/** A run may take this many intervals, and this many times as long as the longest recent one. */
const slack = 3;
/** Nothing is known about a first run, so it may take this many intervals, unless that exceeds a day. */
const firstSlack = 10;
const dayMs = 86_400_000;
/** Long enough for a schedule that has one slow run each night. */
const longestKeptMs = 2 * dayMs;

/** Returns the outstanding times if the schedule is overdue. The leader then judges whether its run makes progress (X29). */
export function stallOf({ time }: State, schedule: Schedule): Outstanding | undefined {
  const { outstanding, longestRun, settings } = schedule;
  if (!outstanding) return undefined;
  const waitedMs = time - outstanding.sinceTime - settings.spec.delayMs;
  const intervalsMax = longestRun || waitedMs > dayMs ? slack : firstSlack;
  return outstanding.times > intervalsMax && waitedMs >= pastLimits.stallMs
    ? outstanding
    : undefined;
}

/** How long a run may take if the usual duration of an attempt cannot be used as an estimate. */
export function runAllowanceMs({ longestRun }: Schedule): number {
  return slack * (longestRun?.ms ?? 0);
}

/** A job that only shares the unique name of the runs blocks them too. */
export function oldestUnfinishedRun(state: State, schedule: Schedule): ScannedJob | undefined {
  const { name, settings, outstanding, last } = schedule;
  const { spec, overlap } = settings;
  const named =
    spec.unique === undefined ? { ...spec, unique: name } : withUniqueScope(state, spec);
  const namesakes = overlap === "allow" ? [] : namesakesOf(state, named);
  const runs = [outstanding?.job, last?.job].map((id) =>
    state.jobs.peek(state.jobNumbers.get(id ?? "") ?? 0),
  );
  return [...namesakes, ...runs].find((job) => job?.ended === "");
}

/** Counts a time that has come due. A refused run is reported for its own reason. */
export function withTimeDue(state: State, schedule: Schedule, run: ScheduleFired["run"]): Schedule {
  const hasJob = typeof run === "string";
  if (!countsDueTimes(state) || (!hasJob && run.kind === "refused")) return schedule;
  const { outstanding } = schedule;
  // If none of the counted times has created a job, whatever prevented that is now over.
  if (!outstanding || (hasJob && outstanding.job === null)) {
    const first = { times: 1, sinceTime: state.time, job: hasJob ? run : null };
    return { ...schedule, outstanding: first };
  }
  return { ...schedule, outstanding: { ...outstanding, times: outstanding.times + 1 } };
}

export function withRunEnded(
  state: State,
  schedule: Schedule,
  job: Job,
  lastOutcomes?: Uint8Array,
): Schedule {
  if (!notesRunEnds(state) || !isProgress(schedule, job)) return schedule;
  const { outstanding, ...caughtUp } = schedule;
  if (job.ended === "cancelled") return caughtUp;
  if (countsRunTimeouts(state) && hasTimedOut(job, lastOutcomes)) {
    const timeouts = (outstanding?.timeouts ?? 0) + 1;
    return outstanding ? { ...schedule, outstanding: { ...outstanding, timeouts } } : schedule;
  }
  const { endedTime } = job;
  // A job's start has only a wall-clock time, and that clock may have jumped since.
  const ms = Math.max(0, Math.min(job.endedWall - job.startedWall, endedTime - job.createdTime));
  const known = schedule.longestRun;
  // A run of a similar length renews the record, which would otherwise expire between two slow runs.
  const isKept = known && known.ms > 2 * ms && endedTime - known.endedTime < longestKeptMs;
  return isKept ? caughtUp : { ...caughtUp, longestRun: { ms, endedTime } };
}

/** Runs that may overlap can sleep for days, so the schedule is running as long as new ones reach their waits. */
export function withRunSuspended(schedule: Schedule, job: Job): Schedule {
  const { outstanding, ...caughtUp } = schedule;
  const isNew = outstanding !== undefined && job.createdTime >= outstanding.sinceTime;
  return isNew && schedule.settings.overlap === "allow" ? caughtUp : schedule;
}

function hasTimedOut({ tasks }: Job, lastOutcomes: Uint8Array | undefined): boolean {
  if (!lastOutcomes || (tasks.counts[taskState.succeeded] ?? 0) > 0) return false;
  return howEnded(lastOutcomes) === "timeout";
}

/** Whether the run has finished, or somebody has cancelled it to make way for the next. */
function isProgress({ settings }: Schedule, job: Job): boolean {
  const isBackfill = settings.overlap !== "allow" && job.spec.unique === undefined;
  if (isBackfill || job.stopping?.reason === endReasons.replaced.code) return false;
  if (job.startedWall !== 0 || job.ended === "succeeded") return true;
  return job.ended === "cancelled" && job.waitsFor.size === 0;
}
