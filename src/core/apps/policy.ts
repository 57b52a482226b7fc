// The part of a job's policy that is read for each attempt. For a named job it follows the deploys of its app (U3).

import { backoffWith } from "../../protocol/model/backoff.ts";
import { unlimitedAttempts } from "../../protocol/model/unlimited-attempts.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec, type Retry, type Some } from "../../protocol/model.ts";
import type { Job, JobSettings, State } from "../state.ts";
import type { Turn } from "../turn.ts";
import { isLive } from "./app.ts";

export type Policy = Pick<JobSpec, "retry" | "timeouts">;

/** Use this in place of `spec.retry`, `spec.timeouts.runMs` and `spec.timeouts.silenceMs`. */
export function policyOf({ definitions }: State, spec: JobSettings): Policy {
  const { code } = spec;
  if (code.kind !== "app") return spec;
  const { retry, timeouts, undoRetry } = definitions.get(spec.task)?.task ?? spec;
  // The `retry` of an enqueue reaches its undo only if that has no policy of its own.
  const hasOwnUndoPolicy = code.retry && undoRetry && spec.undoOf;
  const given = hasOwnUndoPolicy ? { memoryMax: code.retry.memoryMax } : code.retry;
  return {
    retry: given ? retryWith(retry, given) : retry,
    timeouts: {
      queuedMs: spec.timeouts.queuedMs,
      runMs: code.timeouts?.runMs ?? timeouts.runMs,
      silenceMs: code.timeouts?.silenceMs ?? timeouts.silenceMs,
    },
  };
}

/** The undo keeps its task's `memoryMax`, because it runs with the same needs. */
export function retryOfUndo({ retry, undoRetry }: Pick<JobSpec, "retry" | "undoRetry">): Retry {
  if (!undoRetry) return retry;
  const { memoryMax } = retry;
  return memoryMax === undefined ? undoRetry : { ...undoRetry, memoryMax };
}

/** Whether the job is an undo that is retried until it succeeds (Q20). */
export function hasUnlimitedAttempts(state: State, { spec }: Job): boolean {
  return spec.undoOf !== undefined && policyOf(state, spec).retry.attempts === unlimitedAttempts;
}

function retryWith(defined: Retry, given: Some<Retry>): Retry {
  const { attempts = defined.attempts, finalErrors = defined.finalErrors } = given;
  const { memoryMax = defined.memoryMax } = given;
  return { attempts, ...backoffWith(defined, given), finalErrors, memoryMax };
}

/**
 * Whether an attempt has refused its input during a deploy, so that another version may accept it (U4). With one
 * version the refusal would only be repeated, so the job fails at once.
 */
export function mayFitOtherVersion(
  { state, time }: Pick<Turn, "state" | "time">,
  { spec }: Job,
  code: number,
): boolean {
  if (code !== endReasons.badInput.code || spec.code.kind !== "app") return false;
  const versions = [...(state.definitions.get(spec.task)?.app.versions.values() ?? [])];
  const live = versions.filter((one) => isLive(one) && one.byName.has(spec.task));
  return live.length > 1 && live.some(({ seenTime }) => time - seenTime < limits.newVersionMs);
}
