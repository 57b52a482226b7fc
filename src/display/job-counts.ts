// Divides the tasks of one job among the states that users see (shown-states.ts).

import { endStates, type JobPhase, type TaskCounts } from "../protocol/model.ts";
import { servicesQueue } from "../protocol/model/services.ts";
import { runningAmong, type Assigned, type ShownCounts } from "./shown-states.ts";

interface Counted extends Assigned {
  readonly counts: TaskCounts;
  readonly phase?: JobPhase | undefined;
  readonly queue?: string | undefined;
  readonly asks?: { readonly tasks: number } | undefined;
  readonly suspended?: { readonly tasks: number } | undefined;
  readonly parked?: { readonly tasks: number } | undefined;
}

/** A job's tasks by their shown states. Zeros are omitted. */
export function shownCounts(job: Counted): ShownCounts {
  const { counts, asleep = 0, ahead = 0 } = job;
  const [held, suspended] = [job.asks?.tasks ?? 0, job.suspended?.tasks ?? 0];
  const parked = job.parked?.tasks ?? 0;
  return Object.entries({
    ready: counts.ready,
    running: runningAmong(counts.assigned, job),
    assigned: ahead,
    sleeping: asleep,
    [waitingWord(job)]: counts.waiting,
    retrying: counts.backoff - held - suspended - parked,
    suspended,
    held,
    parked,
    ...Object.fromEntries(endStates.map((state) => [state, counts[state]])),
  }).filter(([, n]) => n > 0);
}

/** The shown state of those tasks of a job whose `state` is "waiting". They all wait for the same thing. */
export function waitingWord({ phase, queue }: Pick<Counted, "phase" | "queue">): string {
  if (queue === servicesQueue) return "unused";
  if (phase === undefined) return "waiting";
  return phase === "delayed" ? phase : "blocked";
}
