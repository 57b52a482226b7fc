// Converts live and archived jobs into the API's JSON views.

import { blockingLoss } from "../../../core/lost-commits/exposure.ts";
import { readyLimitOf } from "../../../core/explain/ready-limit.ts";
import { aheadOf } from "../../../core/explain/running.ts";
import { waitLeft } from "../../../core/explain/wait-left.ts";
import { heldTasksOf } from "../../../core/flows/held.ts";
import { blockerOf, phaseOf } from "../../../core/jobs/phases.ts";
import type { Job, State, Worker } from "../../../core/state.ts";
import { listedCommand } from "../../../display/shown-command.ts";
import { withoutResumeLabels } from "../../../protocol/compute/resume.ts";
import type { Code, JobSpec } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { JobRow } from "../../storage/archive/archive.ts";
import { decodeJob, jobRecord } from "../../storage/archive/job-json.ts";
import { suspensionOf } from "../../records/wait-views.ts";
import { parkedView } from "../../records/parked-view.ts";
import { blockingLimitsOf } from "../../../core/explain/call-limits.ts";

/** The view for responses to changes. */
export function jobView(job: Job): JobView {
  const phase = phaseOf(job);
  const parked = job.parking && parkedView(job);
  return Object.assign(
    withoutResumeLabels(jobRecord(job)),
    phase && { phase },
    commandOf(job.spec.code),
    optionsOf(job.spec),
    delayOf(job, job.createdWall),
    waitingOf(job),
    suspensionOf(job),
    parked && { parked },
  );
}

/** The view for lists. It adds what only the rest of the state can tell about a job that waits. */
export function currentView(state: State, job: Job): JobView {
  const view = Object.assign(jobView(job), aheadView(state, job));
  if (view.parked) view.parked = parkedView(job, state);
  if (view.phase === "blocked") {
    const paired = job.pairedWith.map((number) => state.jobs.peek(number));
    const blocker = blockerOf(state, job) ?? paired.find((one) => one?.ended === "");
    if (blocker) view.blockedBy = blocker.id;
  } else if (view.phase === "retrying" && view.tasks === 1) {
    const left = waitLeft(state, job, 0, state);
    if (left !== "unconfirmed" && left > 0)
      view.retryAt = new Date(state.wall + left).toISOString();
  } else if (view.phase === "ready") {
    const limit = readyLimitOf(state, job);
    if (limit) view.limitedBy = limit;
    const blockers = state.waiters.waitQueues.size > 0 && blockingLimitsOf(state, job);
    if (blockers && blockers.length > 0) view.limits = blockers;
    const loss = blockingLoss(state, job);
    if (loss) view.loss = loss.batch;
  } else if (job.ended !== "" && job.tasks.terminating > 0) {
    // Any other worker kills the attempt within seconds.
    const hosts = [...state.workers.values()].filter(
      (one) => one.hosted && (one.active.has(job.number) || runsBatchOf(state, one, job)),
    );
    if (hosts.length > 0) view.stillRunningOn = hosts.map(({ info }) => info.id);
  }
  return view;
}

function runsBatchOf({ batching }: State, { number }: Worker, job: Job): boolean {
  return (
    batching.byJob
      .get(job.number)
      ?.values()
      .some(({ batch }) => batch.run?.worker === number) === true
  );
}

export function aheadView(state: State, job: Job): Pick<JobView, "ahead"> | undefined {
  const ahead = aheadOf(state, job);
  return ahead > 0 ? { ahead } : undefined;
}

export function waitingOf(job: Job): Pick<JobView, "asks" | "asleep"> | undefined {
  if (job.flow === null) return undefined;
  const held = heldTasksOf(job);
  const asleep = [...job.flow.asleepOn.values()].reduce((sum, count) => sum + count, 0);
  return {
    ...(held && { asks: { tasks: held.tasks, until: new Date(held.untilWall).toISOString() } }),
    ...(asleep > 0 && { asleep }),
  };
}

/** The view for a request for one job, which includes the full command. */
export function wholeJobView(state: State, job: Job): JobView {
  return { ...currentView(state, job), ...wholeCommandOf(job.spec.code) };
}

/** Like `jobView`, for a job in the archive. */
export function viewOfRow(row: JobRow): JobView {
  return viewOfStored(row, decodeJob(row.json));
}

function viewOfStored(row: JobRow, job: ReturnType<typeof decodeJob>): JobView {
  const { spec, supersededBy: _superseded, replacedBy: _replaced, ...record } = job;
  return {
    ...withoutResumeLabels(record),
    ...commandOf(spec.code),
    ...optionsOf(spec),
    ...delayOf(spec, row.created),
    retired: row.retired,
  };
}

export function wholeViewOfRow(row: JobRow): JobView {
  const job = decodeJob(row.json);
  return Object.assign(viewOfStored(row, job), wholeCommandOf(job.spec.code));
}

export function specOfRow(row: JobRow): JobSpec {
  return decodeJob(row.json).spec;
}

function optionsOf({
  code,
  childOf,
  undoOf,
  unique,
  delayMaxMs,
  scheduled,
  tenant,
  keysFrom,
  concurrency,
  perSlot,
  batch,
  batchKey,
  environment,
  resumes,
}: Job["spec"]): Partial<JobView> {
  const view: Partial<JobView> = {};
  if (code.kind === "app") view.app = code.app;
  if (childOf) view.childOf = { job: childOf.job, task: childOf.task };
  if (undoOf) view.undoOf = undoOf;
  if (resumes) view.resumes = resumes;
  if (unique !== undefined) view.unique = unique;
  if (delayMaxMs !== undefined) view.delayMaxMs = delayMaxMs;
  if (tenant !== undefined) view.tenant = tenant;
  if (keysFrom?.tenant) view.tenantFrom = keysFrom.tenant.from;
  if (concurrency) view.concurrencyKey = concurrency.key;
  if (scheduled) view.schedule = scheduled.name;
  if (perSlot !== undefined) view.perSlot = perSlot;
  if (batch) view.batch = { ...batch, ...(batchKey && { key: batchKey }) };
  if (environment) {
    const layers = environment.layers.map(({ name, hash }) => ({ name, hash }));
    view.environment = { ...environment, layers };
  }
  return view;
}

function delayOf(
  { delayMs }: Pick<JobSpec, "delayMs">,
  created: number,
): Pick<JobView, "delayMs" | "due"> {
  return delayMs > 0 ? { delayMs, due: new Date(created + delayMs).toISOString() } : {};
}

/** The shortened command line that lists show. */
export function commandOf(code: Code): Pick<JobView, "command"> {
  return code.kind === "command" ? { command: listedCommand(code.argv) } : {};
}

export function wholeCommandOf(code: Code): Pick<JobView, "argv" | "env" | "cwd"> {
  if (code.kind !== "command") return {};
  const { argv, env, cwd } = code;
  return { argv: [...argv], env: Object.keys(env), ...(cwd === undefined ? {} : { cwd }) };
}
