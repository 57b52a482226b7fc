// Decides what a commit loss holds back. A job is exposed to it if its work may have run in the lost batches (X31).
//
// Every job that exists when a commit loss is recorded is exposed, so its number is enough. A later job that continues or
// repeats such work gets `datesFrom`, which takes the place of its number.

import type { JobSpec } from "../../protocol/model.ts";
import type { AttemptName } from "../flows/flow.ts";
import { idAbove } from "../settling/settled.ts";
import type { Job, State } from "../state.ts";
import { acknowledgedWallOf, isOpenFor, withheldOf, type CommitLoss } from "./commit-loss.ts";

type Dated = Pick<Job, "number" | "spec">;
type Named = Dated & Pick<Job, "callerId">;

export function isExposed(job: Dated, loss: CommitLoss): boolean {
  return dateOf(job) < loss.nextJob;
}

function dateOf({ number, spec }: Dated): number {
  return spec.datesFrom ?? number;
}

/** A service is not held back, because it has no work of its own to repeat. */
export function holdsBack(loss: CommitLoss, job: Dated): boolean {
  if (loss.isAcknowledged || !isExposed(job, loss)) return false;
  return !job.spec.serves && isOpenFor(loss, job.spec.queue);
}

/** The oldest loss that keeps the job from getting attempts. */
export function blockingLoss({ losses: { known } }: State, job: Dated): CommitLoss | undefined {
  return known.length === 0 ? undefined : known.find((loss) => holdsBack(loss, job));
}

/** The oldest loss that keeps any job of the queue from beginning a `once` step, because it may have forgotten the job's id. */
export function openLoss({ losses }: State, queue: string): CommitLoss | undefined {
  return losses.known.find((loss) => isOpenFor(loss, queue));
}

/**
 * Whether an operator must check the job before acknowledging the commit loss. That includes every new job with a
 * caller's id, because the lost batches may have had a job with the same id. If such a job is still delayed or blocked,
 * its `once` steps would run after the acknowledgement.
 */
export function needsCheck(loss: CommitLoss, job: Named, hasWithheldStep: boolean): boolean {
  const mayRepeat = hasWithheldStep || job.callerId !== "";
  return mayRepeat ? isOpenFor(loss, job.spec.queue) : holdsBack(loss, job);
}

/** Whether the task is on the list of any loss. */
export function waitsForLostCommits(state: State, job: Named, task: number): boolean {
  const isWithheld = withheldOf(state, job.number, task) !== undefined;
  return state.losses.known.some((loss) => needsCheck(loss, job, isWithheld));
}

/** The oldest loss that holds back a schedule or a hook, given when it was set and the queue of its jobs. */
export function lossAfter(
  { losses }: State,
  setWall: number,
  queue: string,
): CommitLoss | undefined {
  return losses.known.find((loss) => setWall <= loss.untilWall && isOpenFor(loss, queue));
}

/** When the job was last released from a commit loss: 0 if it never was held back, and Infinity if it still is. */
export function releasedWallOf({ losses }: State, job: Dated): number {
  const own = losses.known.filter((loss) => isExposed(job, loss));
  return Math.max(0, ...own.map((loss) => acknowledgedWallOf(loss, job.spec.queue)));
}

/** Whether the job may have begun steps of which it has no record. An acknowledgement does not change that. */
export function mayLackStarts({ losses }: State, job: Job): boolean {
  return losses.known.some((loss) => {
    const hadEnded =
      job.number < loss.nextJob && job.ended !== "" && job.endedWall <= loss.fromWall;
    return isExposed(job, loss) && !hadEnded;
  });
}

/**
 * The commit loss whose batches may have included a retry of this ended job, which is then unknown. That includes a
 * loss that is not yet acknowledged: it would hold a new retry back, but then release it along with the jobs that the
 * operator had checked earlier.
 */
export function lossHidingRetry(
  state: State,
  job: Dated,
  endedWall: number,
): CommitLoss | undefined {
  return state.losses.known.find((loss) => {
    if (!isExposed(job, loss)) return false;
    // A job that was cancelled while it was held back needed no retry to run in the lost span.
    const isRuledOut = loss.hasNoRetries && endedWall <= loss.untilWall;
    return !isRuledOut && endedWall <= acknowledgedWallOf(loss, job.spec.queue);
  });
}

/** The fields of a submit that say where its job comes from. */
interface NewJob {
  readonly spec: JobSpec;
  readonly parent?: AttemptName | undefined;
  readonly actor?: { readonly taskToken?: AttemptName | undefined } | undefined;
  readonly replaces?: readonly number[] | undefined;
  readonly trigger?: { readonly wall: number; readonly job?: string } | undefined;
}

/** Returns the spec of a new job, with `datesFrom` if it is exposed. */
export function datedSpec(state: State, request: NewJob): JobSpec {
  const { spec, trigger } = request;
  const { known } = state.losses;
  const jobOf = (id: string | null | undefined) =>
    id ? state.jobs.peek(state.jobNumbers.get(id) ?? 0) : undefined;
  // The job that a retry repeats may have left the state. Its `datesFrom` is then already in the retry's spec.
  const dates = [spec.datesFrom, request.replaces?.[0]];
  for (const job of [jobOf(idAbove(spec)), jobOf(spec.retryOf)]) dates.push(job && dateOf(job));
  // A job inherits exposure from its sender or trigger only until the loss is acknowledged. Otherwise a chain of
  // successors would be exposed forever.
  const sender = state.jobs.peek((request.parent ?? request.actor?.taskToken)?.job ?? 0);
  for (const job of [sender, jobOf(trigger?.job)])
    if (job && known.some((loss) => !loss.isAcknowledged && isExposed(job, loss)))
      dates.push(dateOf(job));
  const wall = trigger?.wall ?? spec.scheduled?.wall ?? Infinity;
  for (const loss of known) if (wall <= loss.untilWall) dates.push(loss.nextJob - 1);
  const datesFrom = Math.min(...dates.map((date) => date ?? Infinity));
  return known.some(({ nextJob }) => datesFrom < nextJob) ? { ...spec, datesFrom } : spec;
}
