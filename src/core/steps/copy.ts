// Gives the retry of a job the steps and events of the job that it repeats (Q9).

import { isWaitType, type StepRecord } from "../../protocol/model.ts";
import type { NamesBlobs } from "../data/blobs.ts";
import type { Turn } from "../turn.ts";
import { addRecords } from "./record.ts";

export interface StepsCopy {
  readonly records: readonly StepRecord[];
  /** The stored payloads that the values name. */
  readonly payloads: readonly string[];
}

/** Call it in the turn that creates the job, before the job can be placed. */
export function copySteps(turn: Turn, job: number, copy: StepsCopy, { blobs }: NamesBlobs): void {
  if (copy.records.length === 0 || turn.state.jobs.get(job)?.stopping !== null) return;
  addRecords(turn, { job, task: 0, ...copy, blobs });
}

/**
 * The records that a retry begins with. A child belongs to the old job, so an `invoke` is kept only if it has
 * finished. Its value then takes the place of the child's end, which decides races.
 */
export function recordsForRetry(all: readonly StepRecord[], fromStart: boolean): StepRecord[] {
  if (fromStart) return all.filter(({ type }) => type === "event");
  const isFinished = ({ type }: StepRecord) => type === "value" || type === "error";
  const finished = new Map(all.filter(isFinished).map((record) => [record.name, record]));
  const invoked = new Set(all.filter(isChildsEnd).map(({ name }) => name));
  return all.flatMap((record) => {
    if (isChildsEnd(record)) return finished.get(record.name) ?? [];
    if (isWaitType(record.type)) return record.type === "child" ? [] : record;
    return isFinished(record) && invoked.has(record.name) ? [] : record;
  });
}

function isChildsEnd({ type, value }: StepRecord): boolean {
  return type === "over" && value === "child";
}
