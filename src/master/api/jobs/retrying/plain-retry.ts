// After an outage, nearly every failed job is a named one without relatives, records or marks. No check of a retry has
// anything to look at in such a job, so a bulk retry learns that from one read. Any other job gets all checks.
//
// A new check that can refuse or warn about such a job needs a condition here or in `isPlainFailure`. ../bulk.test.ts
// compares the two ways.

import { originOfRetry } from "../../../../core/steps/origin.ts";
import { readState } from "../../../deciding/loop/propose.ts";
import type { PlainFailure } from "../../../storage/archive/plain-failure.ts";
import type { Master } from "../../../wiring/parts.ts";
import type { Match } from "../list.ts";
import type { RetryPlan } from "../../../retries/plan.ts";

/**
 * Returns the term, and whether the state lets the archive decide. A job that has left the state owes no undo, has no
 * attempt that is still stopping, and is not being deleted.
 */
export function mayBePlain(master: Master, { number: job, stage }: Match) {
  const isCandidate = stage === "failed" && master.archive.lacks.length === 0;
  return readState(master, ({ term, jobs, losses }) => {
    return { term, mayBe: isCandidate && !jobs.has(job) && losses.known.length === 0 };
  });
}

const onlyTask = Uint32Array.of(0);
const noRecords = () => undefined;

/** What `planRetry` would return for a retry that resumes the job. */
export function planPlain({ job: source, input }: PlainFailure): RetryPlan {
  return {
    source,
    tasks: onlyTask,
    origin: originOfRetry(source, onlyTask),
    input,
    invokes: [],
    submits: [],
    firstRun: undefined,
    lostEvents: [],
    repeats: [],
    branches: [],
    releases: undefined,
    recordsOf: noRecords,
  };
}
