// Adds the jobs of a snapshot to a state that is being loaded, and rebuilds each one's share of the indexes.

import { taskState } from "../protocol/model.ts";
import { readyChanged, restoreReady } from "./classes.ts";
import { present } from "./invariants.ts";
import { countPhase } from "./jobs/phases.ts";
import { noteUnderway } from "./jobs/underway.ts";
import { decodeJob, isSimple } from "./jobs/job-snapshot.ts";
import { holdKind } from "./jobs/kind-table.ts";
import { noteKindRuns } from "./jobs/kinds.ts";
import { pageOf } from "./packing/job-table.ts";
import { packLoaded } from "./packing/pack.ts";
import { PageLoader } from "./packing/row-page.ts";
import { rowsIn } from "./packing/rows.ts";
import { hashOfId } from "./packing/scanned.ts";
import { type KeptRows } from "./packing/stored-rows.ts";
import { addUnique } from "./flows/unique.ts";
import { type Plain } from "./plain.ts";
import { restoreHash } from "./digest.ts";
import { deriveFlow } from "./flows/snapshot.ts";
import { deriveGang } from "./gangs/life.ts";
import { deriveTasksOn } from "./on-worker.ts";
import { recomputeSums } from "./sums.ts";
import type { Job, PackedJob, ScannedJob, State } from "./state.ts";
import { onlyWaitsForTime } from "./wall-waits.ts";
import { holdCallerId } from "./ids/caller-ids.ts";
import { addReader } from "./deletion/readers.ts";
import { deriveSteps, deriveUndo } from "./steps/snapshot.ts";
import { owesUndo } from "./undos/status.ts";
import { countJob } from "./footprint.ts";
import { linkAbove } from "./settling/track.ts";
import { deriveParking } from "./parking/records.ts";

/** The rows of a page are stored together, so its jobs enter the state only when the page is complete. */
export function restoreJobs(state: State, items: Iterable<Plain | KeptRows>): void {
  const loader = new PageLoader(state);
  const objects: Job[] = [];
  let key = 0;
  const turnTo = (next: number) => {
    if (next === key) return;
    key = next;
    for (const row of loader.finish()) restoreRow(state, row);
    for (const job of objects.splice(0)) restoreJob(state, job);
    packLoaded(state);
  };
  for (const item of items) {
    if (item instanceof Uint8Array || isKept(item)) {
      const rows = rowsIn(state, isKept(item) ? item.rows : item);
      turnTo(pageOf(rows[0]?.number ?? 0));
      loader.add(rows, isKept(item) ? (start, length) => item.keep(start, length) : undefined);
    } else {
      const job = decodeJob(state, item);
      turnTo(pageOf(job.number));
      objects.push(job);
    }
  }
  turnTo(-1);
}

function isKept(item: Plain | KeptRows): item is KeptRows {
  return typeof item === "object" && item !== null && "keep" in item;
}

function restoreJob(state: State, job: Job): void {
  state.jobs.add(job);
  state.touched.jobs.add(job.number);
  indexJob(state, job);
  countJob(state, job, 1);
  noteUnderway(state, job);
  recomputeSums(job);
  derive(state, job);
  deriveTasksOn(state, job);
  if (job.gang) deriveGang(state, job);
  deriveFlow(state, job);
  if (job.steps) deriveSteps(state, job);
  if (job.parking) deriveParking(state, job);
  if (job.spec.undoOf) deriveUndo(state, job);
  if (job.flow?.hasSlept) job.kind.sleeps = true;
}

function restoreRow(state: State, job: PackedJob): void {
  indexJob(state, job);
  restoreHash(state, job);
  if (job.isChild) linkAbove(state, job, true);
  if (job.hasUnique) addUnique(state, job);
  if (job.phase === "ready") restoreReady(state, job);
  if (job.phase !== "suspended") return;
  const queue = present(state.queues.get(job.kind.spec.queue), "queue");
  queue.suspended++;
  queue.dormant++;
}

function indexJob(state: State, job: ScannedJob): void {
  const { kind } = job;
  const { jobNumbers } = state;
  jobNumbers.setByHash(present(hashOfId(job, "id", jobNumbers.seed), "a job's id"), job.number);
  holdCallerId(state, job);
  holdKind(state, kind);
  countPhase(job, 1);
  noteKindRuns(kind, job.runMicros, job.runCount);
}

/** Rebuilds the job's share of the derived state: its class, and any pending sweep or check. */
function derive(state: State, job: Job): void {
  const queue = state.queues.get(job.spec.queue);
  if (queue) queue.terminating += job.tasks.terminating;
  const ready = job.tasks.counts[taskState.ready] ?? 0;
  if (ready > 0) readyChanged(state, job, ready, ready);
  if (job.ended === "" || owesUndo(job)) addReader(state, job);
  if (job.ended !== "") return;
  if (job.outgrown) state.outgrown.add(job);
  if (job.stopping !== null) state.sweeping.add(job.number);
  // A delayed job is checked when its timer fires. So is any job that may be packed, even if its delay has passed.
  else if (
    (job.tasks.counts[taskState.waiting] ?? 0) > 0 &&
    !isSimple(job) &&
    !onlyWaitsForTime(state, job)
  )
    state.wakeChecks.set(job.number, 0);
}
