// Creates the jobs that a task enqueues under `runTask`, and refuses those that a cluster would refuse for their ids (I26).

import type { JobToEnqueue } from "../client/named/types.ts";
import { areOfDifferentTenants } from "../core/tenancy/shared-names.ts";
import { IdConflict, isTimeOf, type Difference } from "../protocol/apps/id-conflict.ts";
import { parseDelay } from "../protocol/units/duration.ts";
import { encodeValue } from "../values/encode.ts";
import { isSameJson } from "../values/same-value.ts";
import { toProblem } from "../protocol/errors.ts";
import type { MemoryJob, MemoryJobs } from "./memory-jobs.ts";

/** A job as a producer has encoded it. */
export interface Sent extends JobToEnqueue {
  readonly id: string;
  readonly tenant?: string;
  readonly seed?: string;
  readonly sender?: string;
  readonly senderTenant?: string;
  readonly tagged?: true;
  readonly converted?: string;
}

interface Call {
  readonly seed: string | undefined;
  readonly callKey: string | undefined;
  readonly wall: number;
}

const calls = new WeakMap<JobToEnqueue, Call>();

/** Returns the job's item in the response. */
export function enqueueIn(jobs: MemoryJobs, sent: Sent) {
  const { callKey, tagged: _tags, converted: _how, seed, ...job } = sent;
  const call = { seed, callKey, wall: Date.now() };
  calls.set(job, call);
  const first = jobs.find(job.task, job.id);
  if (!first || isIdFree(first, job, call)) {
    const { jobId, state } = jobs.add(job.task, job.id, job);
    return { id: job.id, jobId, created: true, state };
  }
  const difference = differenceOf(first, job, call);
  if (difference) return { problem: toProblem(new IdConflict(job, difference)) };
  return { id: job.id, jobId: first.jobId, created: false, state: first.state };
}

/**
 * A job that the task has referred to but not enqueued may never have existed, for example if a cancel precedes the first
 * enqueue.
 */
function isIdFree({ state, enqueued }: MemoryJob, job: Sent, { callKey }: Call): boolean {
  if (!enqueued || state === "deleted") return true;
  if (areOfDifferentTenants(job, { tenant: enqueued.tenant ?? undefined })) return false;
  return state === "cancelled" && job.reuseId === true && callKey !== calls.get(enqueued)?.callKey;
}

function differenceOf(known: MemoryJob, job: Sent, call: Call): Difference | undefined {
  const first = known.enqueued ?? job;
  const { seed, wall: createdWall } = calls.get(first) ?? call;
  if (job.tenant !== first.tenant) return "tenant";
  if (job.keepFirst || (seed !== undefined && seed === call.seed)) return undefined;
  const [before, now] = [encodeValue(first.input ?? null), encodeValue(job.input ?? null)];
  if (!isSameJson(before, now)) return "input";
  if (known.state === "cancelled") return "cancelled";
  const atWall = timeOf(job, call.wall);
  if (atWall === undefined) return undefined;
  const delayMs = Math.max(0, (timeOf(first, createdWall) ?? 0) - createdWall);
  const asked = { atWall, calledWall: call.wall, isDelay: job.delay !== undefined };
  return isTimeOf({ createdWall, delayMs }, asked) ? undefined : "time";
}

function timeOf({ at, delay }: JobToEnqueue, wall: number): number | undefined {
  if (at !== undefined) return at === "now" ? 0 : new Date(at).getTime();
  const delayMs = parseDelay(delay ?? 0, "delay");
  return delayMs === 0 ? undefined : wall + delayMs;
}
