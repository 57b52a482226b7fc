// Handles an attempt that a step with options has failed (Q23). The slot has counted that step's tries from its records,
// so the task is retried whatever its own attempts are. The state keeps nothing about the step's policy.

import { limits } from "../../protocol/limits.ts";
import { endReasons, type Backoff, type Some } from "../../protocol/model.ts";
import type { CheckedItem } from "../data/absent.ts";
import { parseError } from "../services/replica-ends.ts";
import type { Job } from "../state.ts";
import { stepsOf } from "./steps.ts";

/** The slot writes this member first, so that no other error needs to be parsed. */
const prefix = Array.from('{"stepRetry":', (letter) => letter.charCodeAt(0));

/** Returns the attempt as it must be judged. `backoffAfter` gives the delay with these fields in place of the task's. */
export function heedStepRetry(
  job: Job,
  item: CheckedItem,
  backoffAfter: (tries: number, given: Some<Backoff>) => number,
): CheckedItem {
  const { code, task, value } = item;
  if (code !== endReasons.error.code || job.gang || !stepsOf(job, task)) return item;
  if (prefix.some((byte, at) => value[at] !== byte)) return item;
  const { tries, backoff, taskTries } = membersOf(parseError(value).stepRetry);
  const ownMs = backoffAfter(countOf(tries) || 1, backoffOf(backoff));
  const failures = countOf(taskTries);
  const taskMs = failures ? backoffAfter(failures, {}) : 0;
  return { ...item, afterMs: item.afterMs ?? Math.max(ownMs, taskMs), hasTriesLeft: true };
}

function backoffOf(said: unknown): Some<Backoff> {
  const { backoffMs, backoffMaxMs, backoffListMs: list } = membersOf(said);
  const delays = Array.isArray(list) ? list.slice(0, limits.backoffListMax) : [];
  return {
    backoffMs: countOf(backoffMs),
    backoffMaxMs: countOf(backoffMaxMs),
    backoffListMs: delays.length > 0 ? delays.map((ms) => countOf(ms) ?? 0) : undefined,
  };
}

/** A task can write its own report, so nothing in it is trusted. Spreading anything is safe. */
function membersOf(said: unknown): Record<string, unknown> {
  return { ...(said as object) };
}

function countOf(said: unknown): number | undefined {
  return typeof said === "number" && said >= 0 && said <= 1e12 ? Math.ceil(said) : undefined;
}
