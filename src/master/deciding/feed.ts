// Passes a batch's effects to the archive and to clients that follow a job. Every master does this, in batch
// order (A2).

import { keepsAudit } from "../../core/audit.ts";
import type { Effect } from "../../core/effect.ts";
import { isHeld } from "../../core/flows/held.ts";
import type { Note } from "../../core/note.ts";
import type { State } from "../../core/state.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Archive, ArchiveEvent } from "../storage/archive/archive.ts";
import { factsOf } from "../storage/archive/job-json.ts";
import { measuresOf, type Measure } from "../storage/archive/named/measures.ts";
import { noteText } from "../storage/archive/timeline/timeline-text.ts";
import type { OutcomeHub } from "./hub.ts";
import { withAncestors } from "../../core/parking/stuck.ts";

export interface FedBatch {
  readonly index: number;
  readonly wall: number;
  readonly effects: readonly Effect[];
}

/**
 * Archives a batch. The position of an effect is its batch's index and its own position in it. Returns the batch's
 * measures, which the leader's metrics also count.
 */
export function feedArchive(
  state: State,
  batch: FedBatch,
  archive: Pick<Archive, "add">,
): readonly Measure[] {
  const events: ArchiveEvent[] = [];
  for (const [n, effect] of batch.effects.entries()) {
    const event = toEvent(state, effect, n);
    if (event) events.push(event);
  }
  const measures = measuresOf(state, batch.effects);
  if (measures.length > 0) events.push({ kind: "measures", measures });
  archive.add(batch.index, batch.wall, events);
  return measures;
}

function toEvent(state: State, effect: Effect, n: number): ArchiveEvent | undefined {
  switch (effect.kind) {
    case "jobCreated": {
      const job = state.jobs.get(effect.job);
      if (!job) return undefined;
      return { kind: "job", job: job.number, facts: factsOf(job), audited: keepsAudit(state) };
    }
    case "inputs": {
      const { job, first, count, bytes } = effect;
      return { kind: "inputs", job, first, count, bytes };
    }
    case "outcomes": {
      const { job, block } = effect;
      return { kind: "outcomes", job, n, worker: workerId(state, effect.worker), block };
    }
    case "attempt": {
      const { job, task, attempt, reason, charged, started, micros, logBytes, error } = effect;
      const worker = workerId(state, effect.worker);
      const found = state.jobs.get(job);
      return {
        kind: "attempt",
        job,
        task,
        attempt,
        worker,
        code: reason,
        charged,
        started,
        micros,
        logBytes,
        error: error ?? lossOf(state, effect),
        ...(found && isHeld(found, task) && { isHeld: true }),
      };
    }
    case "steps":
    case "facts":
      return effect;
    case "jobEnded": {
      const job = state.jobs.get(effect.job);
      if (!job || job.ended === "") return undefined;
      return { kind: "jobEnded", job: effect.job, state: job.ended, facts: factsOf(job) };
    }
    case "closedLate": {
      const job = state.jobs.get(effect.job);
      return job && { ...effect, progress: factsOf(job).progress };
    }
    case "retired":
    case "deleted":
      return { kind: effect.kind, job: effect.job };
    case "retried":
    case "replaced":
    case "idReused":
    case "cancelledLate":
      return effect;
    case "note":
      return toNoted(state, effect.note);
    default:
      return undefined;
  }
}

/** Why the worker was declared lost. Each attempt stores it, because the worker may be lost again later. */
function lossOf(state: State, { reason, worker }: EndedAttempt): Uint8Array | null {
  const why = state.workers.get(worker)?.lostReason;
  if (reason !== endReasons.workerLost.code || !why) return null;
  return Buffer.from(JSON.stringify({ name: endReasons.workerLost.name, message: why }));
}

type EndedAttempt = Extract<Effect, { kind: "attempt" }>;

function toNoted(state: State, note: Note): ArchiveEvent {
  const job = "job" in note ? state.jobs.get(note.job) : undefined;
  const { kind: about, ...said } = noteText(note, {
    id: job?.id ?? "",
    queue: job?.spec.queue ?? "",
  });
  return { kind: "note", about, ...said };
}

function workerId(state: State, number: number): string {
  return state.workers.get(number)?.info.id ?? "";
}

/** Call this before orders are sent, because they may bring results of the same batch. */
export function keepOutcomes({ index, effects }: FedBatch, hub: OutcomeHub): void {
  effects.forEach((effect, n) => {
    if (effect.kind === "outcomes") hub.keep(effect.job, { index, n }, effect.block);
  });
}

/** Notifies followers. Call this after `feedArchive`, so that they find the batch in the archive. */
export function notifyHub(state: State, batch: FedBatch, hub: OutcomeHub): void {
  hub.batch(batch.effects);
  for (const [n, effect] of batch.effects.entries()) {
    if (effect.kind === "outcomes") hub.block(effect.job, { index: batch.index, n }, effect.block);
    else if (effect.kind === "deleted") hub.deleted(effect.job);
    else if (effect.kind === "steps") hub.steps(effect.job, effect.task);
    else if (effect.kind === "start" || effect.kind === "attempt") hub.attempt(effect.job);
    else if (effect.kind === "jobEnded") {
      const ended = state.jobs.get(effect.job)?.ended;
      if (ended) hub.end(effect.job, { index: batch.index, n }, ended);
    }
  }
  if (state.parking.byName.size === 0 || hub.size === 0) return;
  const ends = batch.effects.filter((one) => one.kind === "attempt" || one.kind === "outcomes");
  for (const job of withAncestors(
    state,
    ends.map((one) => one.job),
  ))
    hub.parking(job);
}
