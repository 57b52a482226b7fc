// Decides from the streaks of failures whether a task or a worker is to blame (X13). No alert is raised for a
// task that has never worked, a single bad input, or intermittent failures on all workers, because the job's owner
// sees those. Named tasks are judged by their recent jobs instead (check-apps.ts).

import { couldEverRun } from "../../../core/placement/filters.ts";
import type { Job, State, Worker } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import type { Ages, Alert } from "../../../protocol/model/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, listed, shortId } from "../../../text/format.ts";
import {
  failsMoreThanOthers,
  shareOf,
  workerFailuresMin,
  type OutcomeCounts,
} from "./failing-worker.ts";
import type { FailingTask } from "../../storage/archive/named/recent-jobs.ts";
import { namedTaskAlert } from "./check-apps.ts";
import { raise, workersLink } from "./raise.ts";
import { tasksMin } from "./recent-attempts.ts";
import type { Streak, TaskRecord, TaskStreak, WorkerStreak } from "./recent-attempts.ts";
import { failingTaskText, uncomparedWorkerText } from "./sentences.ts";

/** The minimum number of failures before a task is blamed. */
const taskFailuresMin = 10;
/** A worker that cannot be compared with another needs this many failures before it is blamed. */
const uncomparedFailuresMin = 20;
/** A task fails everywhere if it fails on this share of the workers that run it. */
const everywhereShare = 0.8;
/** A streak with this share of failures fails nearly always. */
const alwaysShare = 0.9;

/** Bounds the work of one poll. The monitor and the status each take the first few of these. */
const namedTasksMax = 50;

/** The failures of one task on a worker that is to blame for them. */
interface Charge {
  readonly task: string;
  readonly streak: WorkerStreak;
  readonly elsewhere: OutcomeCounts;
}

export function checkFailures(
  state: State,
  failing: readonly (readonly [name: string, record: TaskRecord])[],
  now: number,
  named: readonly FailingTask[],
): Alert[] {
  const alerts: Alert[] = [];
  const tasks = new Set<string>();
  const charges = new Map<Worker, Charge[]>();
  for (const [task, record] of failing) {
    const workers = failingEverywhere(state, record, now);
    if (workers && record.streak) {
      if (isTaskAlert(state, record, record.streak)) {
        alerts.push(taskAlert(state, task, record.streak, workers, now));
        tasks.add(task);
      }
      if (workers.failing.length > 1 || record.streak.newCode) continue;
    }
    for (const [worker, charge] of chargesOf(state, task, record)) {
      charges.set(worker, [...(charges.get(worker) ?? []), charge]);
    }
  }
  // If a worker is to blame, the task is not. But the first worker that runs a bad deploy is not at fault.
  const charged = new Set([...charges.values()].flat().map(({ task }) => task));
  const blamed = named.filter(({ task, deploy }) => deploy !== null || !charged.has(task));
  const appAlerts = blamed.slice(0, namedTasksMax).map((one) => namedTaskAlert(state, one));
  for (const { task } of blamed) tasks.add(task);
  const workerAlerts = [...charges].map(([worker, own]) => workerAlert(worker, own, now));
  return [...workerAlerts, ...checkManyTasks(state, tasks), ...alerts, ...appAlerts];
}

// ── tasks ────────────────────────────────────────────────────────────────────────────────

interface Spread {
  readonly failing: readonly string[];
  /** The number of workers that run the task, with those on which it does not fail. */
  readonly all: number;
}

/** A worker whose attempts are still running does not count as failing, because they may succeed. */
function failingEverywhere(state: State, record: TaskRecord, now: number): Spread | undefined {
  const { streak, workers } = record;
  if (!streak) return undefined;
  // A bad deploy counts even if its job has failed within seconds. But a new command line is seldom a deploy.
  const isDeploy = streak.newCode !== undefined && record.worked?.kind === "function";
  if (!hasLasted(isDeploy ? { ...streak, lastAt: now } : streak, taskFailuresMin)) return undefined;
  const failing: string[] = [];
  let all = 0;
  for (const { number, info, active } of state.workers.values()) {
    const own = workers.get(number);
    const fails = own !== undefined && own.failed >= own.succeeded;
    if (fails) failing.push(info.id);
    if (fails || streak.healthyWorkers.has(number) || runs(state, active, streak)) all++;
  }
  return failing.length > 0 && failing.length >= all * everywhereShare
    ? { failing, all }
    : undefined;
}

/** Whether one of the active jobs runs the failing task, and was not submitted before the task's new code. */
function runs(
  { jobs }: State,
  active: Worker["active"],
  { lastJob, newCode }: TaskStreak,
): boolean {
  const task = jobs.get(lastJob)?.spec.task;
  for (const number of active.keys()) {
    if (number >= (newCode?.number ?? 0) && jobs.get(number)?.spec.task === task) return true;
  }
  return false;
}

/** If the code has worked before, a single failing job most likely has bad inputs (X16). */
function isTaskAlert({ jobs }: State, { worked }: TaskRecord, streak: TaskStreak): boolean {
  if (worked?.kind === "app") return false;
  if (streak.newCode) return true;
  const isOneJob = jobs.get(streak.lastJob)?.id === streak.firstJob;
  return worked !== undefined && !isOneJob && shareOf(streak) >= alwaysShare;
}

function taskAlert(
  { jobs }: State,
  task: string,
  streak: TaskStreak,
  { failing, all }: Spread,
  now: number,
): Alert {
  const id = streak.newCode?.id ?? streak.firstJob;
  const spread = { failing: failing.length, workers: all, firstWorker: failing[0] ?? "" };
  const facts = { job: id, hasNewCode: streak.newCode !== undefined, ...spread };
  const text = `${failingTaskText(task, facts)} ${ratioText(untilLastFailure(streak))} attempts failed.`;
  const cancels = streak.newCode && jobs.get(streak.newCode.number)?.ended === "";
  const hint = `skein job ${cancels ? "cancel" : "get"} ${shortId(id)}`;
  const ages = agesOf([streak], now);
  return raise("TaskFailing", text, { about: task, hint, link: `/jobs/${id}`, facts, ages });
}

/** Only a few tasks get an alert of their own, so without this summary alert no hook would fire for the others. */
function checkManyTasks({ alerts }: State, tasks: ReadonlySet<string>): Alert[] {
  if (tasks.size <= pastLimits.alertsEachMax) return [];
  const isOpen = (about: string) => alerts.has(alertKey({ name: "TaskFailing", about }));
  const names = [...tasks].toSorted((a, b) => Number(isOpen(a)) - Number(isOpen(b)));
  const text = `${count(names.length)} tasks are failing: ${listed(names)}.`;
  // It begins after the alerts of single tasks, so that its text starts with the tasks that they leave out.
  const pendingMs = pastLimits.alertGraceMs + pastLimits.alertAfterMs;
  return [raise("ManyTasksFailing", text, { hint: "skein job errors", link: "/jobs", pendingMs })];
}

// ── workers ──────────────────────────────────────────────────────────────────────────────

function* chargesOf(state: State, task: string, record: TaskRecord): Generator<[Worker, Charge]> {
  const lasting = [...record.workers].filter(([, one]) => hasLasted(one, workerFailuresMin));
  const broken = lasting.map(([, one]) => one).filter(isBroken);
  // Two broken workers must not excuse each other. But if no third one worked meanwhile, the cause may be shared.
  const brokenFailed = hasWorkedElsewhere(broken) ? sum(broken).failed : 0;
  for (const [number, streak] of lasting) {
    const worker = state.workers.get(number);
    if (worker?.state !== "active" && worker?.state !== "suspect") continue;
    const { succeeded, failed } = elsewhereDuring(streak);
    const excused = isBroken(streak) ? Math.max(0, brokenFailed - streak.failed) : 0;
    const elsewhere = { succeeded, failed: Math.max(0, failed - excused) };
    const isToBlame =
      succeeded > 0
        ? failsMoreThanOthers(streak, elsewhere)
        : isUncomparedFault(state, record, worker, streak);
    if (isToBlame) yield [worker, { task, streak, elsewhere }];
  }
}

/** The ends on other workers until the streak's last failure. A later success may only show that an outage is over. */
function elsewhereDuring(streak: WorkerStreak): OutcomeCounts {
  const { before, after } = streak;
  const own = untilLastFailure(streak);
  return {
    succeeded: after.succeeded - before.succeeded - own.succeeded,
    failed: after.failed - before.failed - own.failed,
  };
}

/** Whether the task has succeeded on another worker while all of these streaks were in progress. */
function hasWorkedElsewhere(streaks: readonly WorkerStreak[]): boolean {
  const from = Math.max(...streaks.map(({ before }) => before.succeeded));
  const to = Math.min(...streaks.map(({ after }) => after.succeeded));
  return to - from > sum(streaks.map(untilLastFailure)).succeeded;
}

function isBroken(streak: Streak): boolean {
  return streak.failed >= taskFailuresMin && shareOf(streak) >= alwaysShare;
}

/**
 * A worker that fails immediately is always free, so it gets all tasks while the others are busy. If another worker is
 * idle, the tasks go to this worker only by chance, which is no evidence against it. A task that has never worked is no
 * evidence either, unless it keeps running on another worker.
 */
function isUncomparedFault(
  state: State,
  record: TaskRecord,
  worker: Worker,
  streak: WorkerStreak,
): boolean {
  if (record.workers.size > 1 || record.succeeded > streak.before.succeeded) return false;
  const job: Job | undefined = state.jobs.get(streak.lastJob);
  if (!job || streak.failed < uncomparedFailuresMin) return false;
  const others = [...state.workers.values()].filter(
    (other) => other !== worker && other.state === "active" && couldEverRun(state, job, other),
  );
  if (others.length === 0 || others.some(({ activeCount }) => activeCount === 0)) return false;
  const isOfTask = (number: number) => state.jobs.get(number)?.spec.task === job.spec.task;
  return (
    record.worked !== undefined || others.some(({ active }) => [...active.keys()].some(isOfTask))
  );
}

function workerAlert({ info: { id } }: Worker, all: readonly Charge[], now: number): Alert {
  const compared = all.filter(({ elsewhere }) => elsewhere.succeeded > 0);
  const streaks = (compared.length > 0 ? compared : all).map(({ streak }) => streak);
  const own = sum(streaks.map(untilLastFailure));
  const tasks = { taskNames: listed(all.map(({ task }) => task)), taskCount: all.length };
  const facts = { isCompared: compared.length > 0, ...tasks, failed: own.failed };
  const text = facts.isCompared
    ? `Worker ${id} is failing tasks that succeed on other workers. It failed ${ratioText(own)} attempts. ` +
      `Other workers failed ${ratioText(sum(compared.map(({ elsewhere }) => elsewhere)))} of the same tasks.`
    : uncomparedWorkerText(id, facts);
  const [hint, ages] = [`skein worker cordon ${id}`, agesOf(streaks, now)];
  return raise("WorkerFailing", text, { about: id, hint, link: workersLink([id]), facts, ages });
}

// ── numbers ──────────────────────────────────────────────────────────────────────────────

function hasLasted({ failed, tasks, firstAt, lastAt }: Streak, failuresMin: number): boolean {
  const isLong = lastAt - firstAt >= pastLimits.alertAfterMs;
  return isLong && failed >= failuresMin && tasks.size >= tasksMin;
}

function agesOf(streaks: readonly Streak[], now: number): Ages {
  const firstMs = now - Math.min(...streaks.map(({ firstAt }) => firstAt));
  return { firstMs, lastMs: now - Math.max(...streaks.map(({ lastAt }) => lastAt)) };
}

function untilLastFailure({ succeeded, failed, successRun }: Streak): OutcomeCounts {
  return { succeeded: succeeded - successRun, failed };
}

function sum(all: readonly OutcomeCounts[]): OutcomeCounts {
  const total = (field: keyof OutcomeCounts) => all.reduce((count, one) => count + one[field], 0);
  return { succeeded: total("succeeded"), failed: total("failed") };
}

function ratioText({ succeeded, failed }: OutcomeCounts): string {
  return `${count(failed)} of ${count(succeeded + failed)}`;
}
