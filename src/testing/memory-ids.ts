// Refuses the enqueues of `runTask` that a cluster would refuse for their ids (I26). Every job here is still waiting.

import type { JobToEnqueue } from "../client/named/types.ts";
import { IdConflict, isTimeOf, type Difference } from "../protocol/apps/id-conflict.ts";
import { parseDelay } from "../protocol/data/duration.ts";
import { encodeValue } from "../protocol/data/encode.ts";
import { isSameJson } from "../protocol/data/same-value.ts";

/** A job as a producer has encoded it. */
export interface Sent extends JobToEnqueue {
  readonly id: string;
  readonly seed?: string;
  readonly tagged?: true;
  readonly converted?: string;
}

interface Call {
  readonly seed: string | undefined;
  readonly wall: number;
}

const calls = new WeakMap<JobToEnqueue, Call>();

/** Call this for every job. `first` is the one that has its id. */
export function conflictWith(
  first: JobToEnqueue | undefined,
  job: Sent,
  seed: string | undefined,
): IdConflict | undefined {
  const call = { seed, wall: Date.now() };
  calls.set(job, call);
  const difference = first && differenceOf(first, job, call);
  return difference && new IdConflict(job, difference);
}

function differenceOf(first: JobToEnqueue, job: Sent, call: Call): Difference | undefined {
  const { seed, wall: createdWall } = calls.get(first) ?? call;
  if (job.tenant !== first.tenant) return "tenant";
  if (job.keepFirst || (seed !== undefined && seed === call.seed)) return undefined;
  const [before, now] = [encodeValue(first.input ?? null), encodeValue(job.input ?? null)];
  if (!isSameJson(before, now)) return "input";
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
