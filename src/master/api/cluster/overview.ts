// GET /v1/overview and /v1/series: the data for the dashboard's first screen.

import { unended } from "../../../core/columns.ts";
import { shownState } from "../../../core/workers/worker.ts";
import { countsOf } from "../../../core/explain/job-status.ts";
import { activeOn } from "../../../core/explain/running.ts";
import { heldTasksOf } from "../../../core/flows/held.ts";
import { retryOfJob } from "../../../core/packing/scanned.ts";
import type { Job, ScannedJob, State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { iso } from "../../../lib/clock.ts";
import { taskState } from "../../../protocol/model.ts";
import type { OverviewBrief, OverviewView, SeriesView } from "../../../protocol/chart-views.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { freshLeader } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";
import {
  cpus,
  hostedPermits,
  inQueues,
  oldestWait,
  clusterWork,
} from "../../health/metrics/series.ts";
import { JsonText, type ApiContext, type Call } from "../http/handler.ts";
import { aheadView, commandOf, waitingOf } from "../jobs/view.ts";
import { attentionOf } from "../../health/alerts/health-checks.ts";
import { healthVerdict, jobCounts } from "./status.ts";
import { permitsInUse } from "../../../core/hosted/permits.ts";
import { countPermits } from "../../../protocol/apps/permits.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import { findUnderway } from "../../../core/jobs/underway.ts";
import { parkedIn } from "../../../core/parking/parking.ts";
import { suspendedIn } from "../../../core/steps/steps.ts";

const sharedMs = 500;
const workersMax = 1_000;
const runningMax = 20;
const failingMax = 5;
/** The number of newest jobs that are searched for failures. */
const jobsScannedMax = 10_000;

interface CachedOverview {
  readonly view: OverviewView;
  readonly text: JsonText;
}

/** Caches the overview for half a second, so a thousand viewers cost the same as one. */
export class Overview {
  readonly #master: Master;
  readonly #clock: Clock;
  #made: Promise<CachedOverview> | undefined;
  #at = 0;

  constructor(master: Master, clock: Clock) {
    this.#master = master;
    this.#clock = clock;
  }

  async text(): Promise<JsonText> {
    return (await this.#make()).text;
  }

  /** The overview without its lists, for the event stream. */
  async brief(): Promise<OverviewBrief> {
    const { workers, running: _r, failing: _f, attention: _a, ...rest } = (await this.#make()).view;
    return { ...rest, workers: { total: workers.total } };
  }

  #make(): Promise<CachedOverview> {
    const now = this.#clock.now();
    if (this.#made && now - this.#at < sharedMs) return this.#made;
    this.#at = now;
    const wall = this.#clock.wall();
    const made = readState(this.#master, (state, time) =>
      seen(this.#master, state, time, wall),
    ).then((view) => ({ view, text: new JsonText(JSON.stringify(view)) }));
    this.#made = made;
    // Do not cache a failure.
    made.catch(() => (this.#made = undefined));
    return made;
  }
}

export function handleOverview(overview: Overview): Promise<JsonText> {
  return overview.text();
}

export async function handleSeries(
  { master }: ApiContext,
  call: Call<"series">,
): Promise<SeriesView> {
  return master.series.view(call.query.span);
}

function seen(master: Master, state: State, time: number, wall: number): OverviewView {
  const attention = attentionOf(master, state, time);
  const worst = attention.some(({ level }) => level === "bad") ? "bad" : "warn";
  const { running, failing } = jobsOf(state, wall);
  return {
    verdict: healthVerdict(master, state, time),
    level: attention.length === 0 ? "ok" : worst,
    index: state.index,
    term: state.term,
    master: master.identity.id,
    ...(freshLeader(master) && { standby: true as const }),
    rates: master.series.rates(),
    tasks: inQueues(state),
    jobs: jobCounts(state),
    phases: clusterWork(state),
    ...(state.services.size > 0 && { services: state.services.size }),
    cpu: { used: cpus(state, "used"), total: cpus(state, "total") },
    ...hostedPermits(state),
    oldestWaitMs: oldestWait(state, time),
    workers: workersOf(state),
    running,
    failing,
    attention,
  };
}

function workersOf(state: State): OverviewView["workers"] {
  const all = [...state.workers.values()].filter((worker) => worker.state !== "gone");
  const items = all.slice(0, workersMax).map((worker) => ({
    id: worker.info.id,
    state: shownState(worker),
    used: (worker.used.get("cpu") ?? 0) / 1_000,
    total: (worker.total.get("cpu") ?? 0) / 1_000,
    ...(worker.hosted && { places: countPermits(permitsInUse(state, worker)) }),
    running: activeOn(state, worker).tasks,
  }));
  return { total: all.length, items };
}

/** Finds the running jobs, and the newest jobs with failed tasks. */
function jobsOf(state: State, wall: number): Pick<OverviewView, "running" | "failing"> {
  const running = findUnderway(
    state,
    (job) => phaseOf(job) === "running" && !job.spec.serves,
  ).reverse();
  return {
    running: running.slice(0, runningMax).map((job) => ({
      id: job.id,
      task: job.spec.task,
      ...callerIdOf(job),
      ...commandOf(job.spec.code),
      queue: job.spec.queue,
      tasks: job.tasks.count,
      counts: countsOf(job),
      ...waitingOf(job),
      ...aheadView(state, job),
      ...(suspendedIn(job) > 0 && { suspended: { tasks: suspendedIn(job) } }),
      ...(parkedIn(job) > 0 && { parked: { tasks: parkedIn(job) } }),
      started: iso(job.startedWall),
      etaMs: etaOf(job, wall),
    })),
    failing: failingJobs(state).map(({ job, isReplaced }) => {
      const { id, spec, tasks } = job;
      return {
        id,
        task: spec.task,
        ...callerIdOf(job),
        failed: failedIn(tasks),
        tasks: tasks.count,
        ...(isReplaced && { replaced: true as const }),
      };
    }),
  };
}

function callerIdOf({ callerId }: ScannedJob): { callerId?: string } {
  return callerId === "" ? {} : { callerId };
}

function failingJobs({ jobs, nextJob }: State) {
  const found: ScannedJob[] = [];
  // No packed job has a failed task.
  for (const job of jobs.scan({ newestFirst: true, packed: [] })) {
    if (job.number < nextJob - jobsScannedMax || found.length === failingMax) break;
    if (failedIn(job.tasks) > 0) found.push(job);
  }
  const oldest = found.findLast(({ retriedBy }) => retriedBy === undefined);
  const retried = new Set<string | null>();
  for (const job of oldest ? jobs.scan({ beyond: oldest.number }) : [])
    retried.add(retryOfJob(job));
  return found.map((job) => ({
    job,
    isReplaced: job.retriedBy !== undefined || retried.has(job.id),
  }));
}

function failedIn({ counts }: Job["tasks"]): number {
  return counts[taskState.failed] ?? 0;
}

/**
 * Extrapolates from the job's rate so far. An open job has no estimate, because its size is unknown, and
 * neither has one that waits for a person.
 */
function etaOf(job: Job, wall: number): number | null {
  const rest = unended(job);
  const done = job.tasks.count - rest;
  if (job.open || done === 0 || heldTasksOf(job)) return null;
  return Math.round(((wall - job.startedWall) * rest) / done);
}
