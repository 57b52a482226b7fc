// Computes the delay before a retry.

import type { Backoff } from "../../protocol/model.ts";
import { longestBackoff } from "../../protocol/model/backoff.ts";
import type { Job } from "../state.ts";

/**
 * The delay after this many failures. A list gives it exactly. An exponential backoff is between 50% and 100% of its
 * ceiling, but never less than the job asked for. The jitter is a hash of job, task, and attempt.
 */
export function backoff(
  job: Job,
  task: number,
  attempt: number,
  failures: number,
  policy: Backoff,
): number {
  const ceiling = longestBackoff(failures, policy);
  if (policy.backoffListMs) return ceiling;
  const least = longestBackoff(1, policy);
  let hash = Math.imul(job.number, 0x9e3779b1) ^ Math.imul(task + 1, 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 15) ^ attempt, 0x2c1b3c6d);
  const thousandths = ((hash ^ (hash >>> 13)) >>> 0) % 501;
  return Math.max(least, Math.floor((ceiling * (500 + thousandths)) / 1000));
}
