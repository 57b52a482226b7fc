// Finds the schedules that have stopped running, although nobody has paused them. The status, the metrics and the
// views of schedules all ask here. A run that fails by itself is a job like any other, and does not stop its schedule.

import type { Alert } from "../../../protocol/model/alerts.ts";
import { shellOperand } from "../../../text/shell/command-line.ts";
import { policyOf } from "../../../core/apps/policy.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import { stallAfterMs } from "../../../core/jobs/queue.ts";
import { jobNumbered } from "../../../core/invariants.ts";
import { hasEnded } from "../../../core/schedules/bounds.ts";
import { lossPausing, noNextTime, ownerGone } from "../../../core/schedules/fire.ts";
import { oldestUnfinishedRun, runAllowanceMs, stallOf } from "../../../core/schedules/progress.ts";
import type { Schedule } from "../../../core/schedules/schedule.ts";
import { keyBlockerOf } from "../../../core/settling/ordered-keys.ts";
import { unfinishedIn } from "../../../core/settling/settled.ts";
import { undoingPredecessorsOf } from "../../../core/settling/successors.ts";
import type { Job, ScannedJob, State } from "../../../core/state.ts";
import { vouchingCommand } from "../../../core/tokens/token-table.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { restoredReason } from "../../../display/schedule-text.ts";
import { count, lasting, plural, shortId } from "../../../text/format.ts";
import { lostCommitsHint } from "../../../display/lost-commits-text.ts";
import type { StallLevel } from "../progress/stall-timers.ts";
import type { ProgressWatch } from "../progress/progress-watch.ts";
import { coversOf, type Cover } from "./check-owners.ts";
import { raise, warn } from "./raise.ts";
import { restoredText } from "./sentences.ts";

export interface Stop {
  readonly kind: "refused" | "stalled" | "restored" | "loss";
  /** Continues a sentence whose subject is the schedule. */
  readonly what: string;
  readonly hint: string;
  /** The id of the job to look at. */
  readonly job?: string;
}

/** Undefined for a historical state. */
export type RunTimers = Pick<ProgressWatch, "ofSchedule"> | undefined;

/** Warnings come last. */
export function checkSchedules(state: State, wall: number, timers?: RunTimers): Alert[] {
  if (state.schedules.size === 0) return [];
  const stopOf = stopFinder(state, wall, timers);
  const warnings: Alert[] = [];
  const alerts: Alert[] = [];
  const restored: string[] = [];
  for (const [about, schedule] of state.schedules) {
    if (alerts.length === pastLimits.alertsEachMax) break;
    const stop = stopOf(schedule);
    // Lost commits have their own alert.
    if (stop?.kind === "loss") continue;
    if (stop?.kind === "restored") restored.push(about);
    else if (stop)
      alerts.push(
        raise("ScheduleStopped", `Schedule ${about} ${stop.what}`, {
          about,
          hint: stop.hint,
          link: linkTo(stop),
        }),
      );
    else if (warnings.length < pastLimits.alertsEachMax) {
      const slow = whyStalled(state, schedule, timers, "warn");
      if (slow)
        warnings.push({
          ...warn(`Schedule ${about} ${slow.what}`, slow.hint, linkTo(slow)),
          isOfOneTask: true,
        });
    }
  }
  alerts.push(...warnings);
  const [about] = restored;
  if (about === undefined) return alerts;
  const fields = { about, level: "warn", hint: byRestore.hint, link: "/schedules" } as const;
  return [...alerts, raise("ScheduleStopped", restoredText("Schedule", restored), fields)];
}

function linkTo({ job }: Stop): string {
  return job ? `/jobs/${job}` : "/schedules";
}

const byRestore: Stop = {
  kind: "restored",
  what: "is still paused after a restore, because the old cluster must be shut down first.",
  hint: "skein schedule resume --restored",
};

const byLoss: Stop = {
  kind: "loss",
  what: "does not run until lost commits are acknowledged.",
  hint: lostCommitsHint,
};

/** Returns a function that says why a schedule has stopped, if it has. */
export function stopFinder(
  state: State,
  wall: number,
  timers?: RunTimers,
): (schedule: Schedule) => Stop | undefined {
  const covers = coversOf(state, wall);
  return (schedule) => {
    const { name, paused, settings } = schedule;
    if (paused === noNextTime)
      return refused(`is paused: ${paused}.`, `skein schedule get ${shellOperand(name)}`);
    if (hasEnded(schedule)) return undefined;
    if (paused !== null) return paused === restoredReason ? byRestore : undefined;
    if (lossPausing(state, schedule)) return byLoss;
    return (
      whyRefused(schedule, covers.get(settings.spec.by)) ??
      whyStalled(state, schedule, timers, "bad")
    );
  };
}

function refused(what: string, hint: string): Stop {
  return { kind: "refused", what, hint };
}

function whyRefused(schedule: Schedule, cover: Cover | undefined): Stop | undefined {
  const { name, skipped, setWall, settings } = schedule;
  const refusal = skipped?.kind === "refused" ? skipped : undefined;
  if (!cover) {
    const { by } = settings.spec;
    const what = refusal ? "could not start its last run" : "cannot start its next run";
    return refused(`${what}. ${ownerGone(by)}`, vouchingCommand(by));
  }
  // New settings or a new token may have fixed the cause. The alert must not stay open until, say, a monthly run has
  // proved that.
  if (!refusal || Math.max(setWall, cover.madeWall) > refusal.wall) return undefined;
  return refused(
    `could not start its last run. ${refusal.why}`,
    `skein schedule run ${shellOperand(name)}`,
  );
}

/** Applies the rule of progress (X29) to a schedule that has gone without a finished run for this long. */
function levelOf(
  state: State,
  schedule: Schedule,
  waitedMs: number,
  timers: RunTimers,
): StallLevel | undefined {
  const { name, settings, outstanding } = schedule;
  const utmost = waitedMs >= stallAfterMs(state, settings.spec.queue) ? "bad" : "warn";
  const run = oldestUnfinishedRun(state, schedule);
  const timeouts = outstanding?.timeouts ?? 0;
  // The progress of runs that keep timing out or replacing each other is lost, and runs that expire in their queue make none.
  if (timeouts > 1 || settings.overlap === "replace") return utmost;
  const expires = run && run.startedWall === 0 && policyOf(state, run.spec).timeouts.queuedMs > 0;
  if (run ? expires && run.id !== outstanding?.job : timeouts === 0) return utmost;
  const timer = timers?.ofSchedule(name);
  // Only the leader sees progress, and only since its election.
  const isOpen = state.alerts.has(alertKey({ name: "ScheduleStopped", about: name }));
  if (isOpen && (timer?.isInherited ?? true)) return utmost;
  if (timer?.stall.lacksBaseline && waitedMs < runAllowanceMs(schedule)) return undefined;
  return timer?.stall.level === "bad" ? utmost : timer?.stall.level;
}

function whyStalled(
  state: State,
  schedule: Schedule,
  timers: RunTimers,
  level: StallLevel,
): Stop | undefined {
  const stall = stallOf(state, schedule);
  if (!stall || schedule.paused !== null || hasEnded(schedule)) return undefined;
  const waitedMs = state.time - stall.sinceTime - schedule.settings.spec.delayMs;
  const cause = levelOf(state, schedule, waitedMs, timers) === level && causeOf(state, schedule);
  if (!cause) return undefined;
  const { text, job } = cause;
  const waited = lasting(state.time - stall.sinceTime);
  const what = `was due ${count(stall.times)} times in ${waited}, but no run has finished. ${text}`;
  const hint = job
    ? `skein why ${shortId(job)}`
    : `skein schedule get ${shellOperand(schedule.name)}`;
  return { kind: "stalled", what, hint, ...(job && { job }) };
}

/** Returns undefined if nothing is in the way of the next run any longer. */
function causeOf(state: State, schedule: Schedule): { text: string; job?: string } | undefined {
  const { settings, outstanding, last, skipped, setWall, dueWall } = schedule;
  const oldest = oldestUnfinishedRun(state, schedule);
  const timedOut = outstanding?.timeouts
    ? `${plural(outstanding.timeouts, "run")} timed out. `
    : "";
  if (oldest) {
    const job = blockerOf(state, oldest) ?? oldest;
    const phase = phaseOf(job) ?? "waiting for its undo";
    // `JobsParked` reports it.
    if (phase === "parked") return undefined;
    const doing = phase === "ready" ? "waiting to start" : phase;
    const text = `Job ${shortId(job.id)} (${job.spec.task}) is still ${doing}.`;
    const replaces = settings.overlap === "replace" ? "Each run cancels the previous one. " : "";
    return { text: timedOut + replaces + text, job: job.id };
  }
  // As with a refusal, new settings may have fixed the cause.
  if (setWall > dueWall) return undefined;
  if (skipped?.kind === "late") return { text: `The last run was skipped. ${skipped.why}` };
  if (!outstanding?.job || last?.ended !== "failed") return undefined;
  if (timedOut) return { text: timedOut.trimEnd(), job: last.job };
  return { text: `Job ${shortId(last.job)} failed before it could start.`, job: last.job };
}

/** A run that waits for an undo or an ordered key is not at fault, and the next run may soon replace it. */
function blockerOf(state: State, run: ScannedJob): Job | undefined {
  if (phaseOf(run) !== "blocked") return undefined;
  const job = jobNumbered(state, run.number);
  const blocker = undoingPredecessorsOf(state, job)[0] ?? keyBlockerOf(state, job);
  return blocker && unfinishedIn(state, blocker);
}
