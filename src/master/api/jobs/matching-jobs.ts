// Finds the jobs that match the filter of a bulk change, in the state and in the archive.

import { phaseOf } from "../../../core/jobs/phases.ts";
import { taskCountOf } from "../../../core/packing/scanned.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Term } from "../../../protocol/filter.ts";
import { limits } from "../../../protocol/limits.ts";
import { isEndState } from "../../../protocol/model.ts";
import type { JobPhase, JobState } from "../../../protocol/model.ts";
import { count } from "../../../text/format.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { ApiContext } from "../http/handler.ts";
import { indexedJobs } from "./indexed-jobs.ts";
import type { CurrentHead } from "./lookup.ts";
import { resolveTerms, splitStates, ofArchive } from "./filter-terms.ts";
import { livePage, type Among } from "./search-state.ts";

/** What a bulk change needs to know of a job. */
export type Match = Pick<
  JobView,
  "id" | "number" | "task" | "tasks" | "by" | "callerId" | "retriedBy"
> & {
  /** Its phase, or else how it has ended. */
  readonly stage: JobPhase | JobState | undefined;
  /** It is a child, an undo or a retry. The manual retry of a child belongs to its original's parent. */
  readonly mayHaveParent?: boolean;
  /** `mayHaveParent` and all fields from here on are set only if the job has ended. */
  readonly concurrencyKey?: string | undefined;
  readonly tenant?: string | undefined;
  /** It has failed, and was then cancelled. */
  readonly isCancelledLate?: boolean | undefined;
  readonly isOrdered?: boolean | undefined;
  /** Its archive row shows that it had no retry when it was found. If this is false, it may still have none. */
  readonly isUnretried?: boolean;
  /** Its size, if it was found in the archive. */
  readonly bytes?: number | undefined;
};

export interface MatchRange {
  /** The highest number of a job. */
  readonly upTo?: number | undefined;
  /** Selects the jobs with a higher number, oldest first. Without it, the newest comes first. */
  readonly after?: number | undefined;
  readonly limit?: number | undefined;
}

export function orderOf({ after }: MatchRange): (a: Match, b: Match) => number {
  return (a, b) => (after === undefined ? b.number - a.number : a.number - b.number);
}

/** The jobs that one read of the archive returns to `matchingJobs`. */
const matchesAtOnce = 4_000;

/**
 * Returns the jobs that match. Without a limit, that is all of them.
 * @throws SkeinError `too_large` if too many of those are unfinished
 */
export async function matchingJobs(
  context: ApiContext,
  filter: readonly Term[],
  only: readonly JobState[],
  {
    upTo = Number.MAX_SAFE_INTEGER - 1,
    after,
    limit = Infinity,
    where,
  }: MatchRange & Pick<Among, "where"> = {},
): Promise<Match[]> {
  const { master } = context;
  const { terms, states } = splitStates(await resolveTerms(context, filter), only);
  const order = after === undefined ? "newest" : "oldest";
  const among = states.some((one) => !isEndState(one))
    ? await indexedJobs(context, terms)
    : undefined;
  const asked = { terms, order, beyond: after ?? upTo + 1, among, where } as const;
  const page = { ...asked, limit: Math.min(limit, limits.bulkJobsMax + 1) };
  const live = await livePage(context, page, states, (job) => {
    const { id, number, kind } = job;
    const { task, by } = kind.spec;
    const callerId = job.callerId || undefined;
    return { id, number, task, tasks: taskCountOf(job), by, callerId, stage: phaseOf(job) };
  });
  if (live.length > limits.bulkJobsMax) throw tooMany();
  // A job that ends meanwhile is in the archive too.
  const found = new Map<number, Match>(live.map((job) => [job.number, job]));
  const atOnce = Math.min(limit, matchesAtOnce);
  const ended = { ...ofArchive(terms, states), order, limit: atOnce } as const;
  for (let { beyond } = asked; ended.states.length > 0;) {
    const items = await master.archive.jobHeads({ ...ended, beyond });
    for (const head of items) {
      found.set(head.number, matchOf(head));
      beyond = head.number;
    }
    if (items.length < matchesAtOnce || found.size >= live.length + limit) break;
  }
  const inRange = [...found.values()].filter(({ number }) => number <= upTo);
  return inRange.sort(orderOf({ after })).slice(0, limit);
}

function tooMany(): SkeinError {
  const message = `The filter matches more than ${count(limits.bulkJobsMax)} unfinished jobs, which is too many for one request. Nothing was changed.`;
  return new SkeinError("too_large", message, {
    hint: "Use the `skein job` command of this release, which works in parts. Or pass `limit`, and then each response's `next` as `upTo`.",
  });
}

export function matchOf(head: CurrentHead): Match {
  const { id, number, task, tasks, by, callerId, retriedBy, phase, state } = head;
  if (state === null) return { id, number, task, tasks, by, callerId, stage: phase };
  const mayHaveParent = Boolean(head.childOf ?? head.undoOf ?? head.retryOf);
  const { concurrencyKey, isOrdered, tenant, isCancelledLate, bytes } = head;
  // Only the archive sets `replacedBy`, and only a head from the archive has `bytes`.
  const wouldShowRetry = bytes !== undefined && head.code === "app" && tasks === 1;
  const isUnretried = wouldShowRetry && !retriedBy && !head.replacedBy;
  // oxfmt-ignore
  return {
    id, number, task, tasks, by, callerId, retriedBy, stage: state,
    mayHaveParent, concurrencyKey, isOrdered, tenant, isCancelledLate, isUnretried, bytes,
  };
}
