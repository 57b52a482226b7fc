// Gives a child that runs again (F2), or a resumed map (K17), the progress of its earlier runs. The job is open
// meanwhile, so none of its tasks can start. A repeat changes nothing.

import type { JobNumber } from "../../protocol/ids.ts";
import { encodeOutcomes, storedHashes, type OutcomeItem } from "../../protocol/outcome-block.ts";
import { isEnded } from "../columns.ts";
import { blobsAmong, type NamesBlobs } from "../data/blobs.ts";
import { factsIn } from "../jobs/facts.ts";
import { wakePairedLater } from "../jobs/stop.ts";
import type { Answer } from "../refusal.ts";
import type { StepsCopy } from "../steps/copy.ts";
import { addRecords } from "../steps/record.ts";
import { stepsOf } from "../steps/steps.ts";
import { emit, type Turn } from "../turn.ts";
import { awaitsInputs } from "./children.ts";

export interface ProgressRequest extends NamesBlobs {
  readonly kind: "progress";
  readonly job: JobNumber;
  /** The outcomes of the tasks that have succeeded. */
  readonly results: readonly OutcomeItem[];
  /** The records of the other tasks, where `at` is the task's number. */
  readonly steps: readonly StepsCopy[];
  /** The stored payloads that the results may name. */
  readonly payloads: readonly string[];
}

export function addProgress(turn: Turn, request: ProgressRequest): Answer {
  const { state } = turn;
  const job = state.jobs.get(request.job);
  if (!job || !awaitsInputs(job)) return { ok: true };
  const isOpen = (task: number) => task < job.tasks.count && !isEnded(job.tasks, task);
  for (const { at: task, records: all, payloads } of request.steps) {
    const { count = 0, events = [] } = stepsOf(job, task) ?? {};
    // Until the task starts, only an event or this copy can add a record.
    if (!isOpen(task) || count > events.length) continue;
    const records = all.filter(({ type, name }) => type !== "event" || !events.includes(name));
    if (records.length === 0) continue;
    addRecords(turn, { job: job.number, task, records, payloads, blobs: request.blobs });
  }
  const results = request.results.filter(({ task }) => isOpen(task));
  if (results.length === 0) return { ok: true };
  const block = encodeOutcomes(results);
  const { payloads } = request;
  const blobs = blobsAmong(state, [...storedHashes(block), ...payloads], new Set(request.blobs));
  const entry = { kind: "outcomes", v: 1, job: job.number, worker: 0, block, payloads } as const;
  const stored = blobs.length === 0 ? entry : ({ ...entry, v: 2, blobs } as const);
  const facts = factsIn(results);
  emit(turn, facts.length === 0 ? stored : { ...stored, v: 3, facts });
  wakePairedLater(state, job, 0);
  return { ok: true };
}
