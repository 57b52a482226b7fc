// Effects are what must happen once a batch is durable, in the order that `apply` produced them (L1). The
// leader performs them, and every master feeds its archive from them. They are facts, never decisions.

import type { CancelledLate } from "./ids/entries.ts";
import type { JobNumber, WorkerNumber } from "../protocol/ids.ts";
import type { JobSpec } from "../protocol/model.ts";
import type { StepRecord } from "../protocol/model/steps.ts";
import type { Note } from "./note.ts";
import type { AttemptFacts } from "../protocol/outcome-block.ts";

export type Effect =
  /** A new term has begun. Its leader is in the state. */
  | { readonly kind: "elected" }
  /** The leader has resigned, and `to` is asked to take over. */
  | { readonly kind: "resigned"; readonly from: string; readonly to: string | null }
  /** The list of masters has changed. */
  | { readonly kind: "masters" }
  /** These tokens are no longer valid, so every master closes their sessions and streams. */
  | { readonly kind: "tokensEnded"; readonly hashes: readonly string[] }
  /** The cluster has this key from now on. */
  | { readonly kind: "keyed"; readonly pin: string }
  /** Orders a worker to run these attempts. */
  | {
      readonly kind: "start";
      readonly worker: WorkerNumber;
      readonly job: JobNumber;
      readonly first: number;
      readonly count: number;
      readonly attempt: number;
      readonly fence: number;
      /** How long the first of these tasks was ready. Null if the state does not know. */
      readonly waitedMs: number | null;
    }
  /** Orders a worker to stop attempts whose tasks have ended. */
  | {
      readonly kind: "cancel";
      readonly worker: WorkerNumber;
      readonly job: JobNumber;
      readonly first: number;
      readonly count: number;
      readonly attempt: number;
      readonly reason: number;
    }
  /** Tells a worker that an attempt has fallen asleep, or has woken. */
  | {
      readonly kind: "lend";
      readonly worker: WorkerNumber;
      readonly job: JobNumber;
      readonly task: number;
      readonly attempt: number;
      readonly on: boolean;
    }
  | { readonly kind: "drain"; readonly worker: WorkerNumber }
  | { readonly kind: "jobCreated"; readonly job: JobNumber }
  | {
      readonly kind: "inputs";
      readonly job: JobNumber;
      readonly part: number;
      readonly first: number;
      readonly count: number;
      readonly bytes: Uint8Array;
    }
  /** Recorded outcomes. `worker` is 0 if the master itself ended the tasks. */
  | {
      readonly kind: "outcomes";
      readonly job: JobNumber;
      readonly worker: WorkerNumber;
      readonly block: Uint8Array;
      /** `lastEnd` of the first task's steps, which the state drops when the task ends. */
      readonly lastWaitEnd?: number | undefined;
    }
  /** For the archive. `by` submitted the job, and `payloads` are the files inside these attempts' results. */
  | {
      readonly kind: "facts";
      readonly job: JobNumber;
      readonly by: string;
      readonly facts: readonly AttemptFacts[];
      readonly payloads: readonly string[];
    }
  /** An attempt that ended without being its task's outcome. */
  | {
      readonly kind: "attempt";
      readonly job: JobNumber;
      readonly task: number;
      readonly attempt: number;
      readonly worker: WorkerNumber;
      readonly reason: number;
      readonly charged: boolean;
      readonly started: number;
      readonly micros: number;
      readonly logBytes: number;
      readonly error: Uint8Array | null;
    }
  /** Records of a task's steps, whose numbers begin with `first`. */
  | {
      readonly kind: "steps";
      readonly job: JobNumber;
      readonly task: number;
      readonly first: number;
      readonly records: readonly StepRecord[];
    }
  /** A task that had accepted events has ended, and no undo will read them. */
  | {
      readonly kind: "endedWithEvents";
      readonly job: JobNumber;
      /** The job's id and the name of its task, because the same batch may retire it. */
      readonly jobId: string;
      readonly name: string;
      readonly task: number;
      readonly worker: WorkerNumber;
    }
  | { readonly kind: "jobEnded"; readonly job: JobNumber }
  /** The job ended as incomplete, but its client has since confirmed that it has all its inputs. */
  | { readonly kind: "closedLate"; readonly job: JobNumber }
  /** The job with the id `by` retries or replaces this one, or reuses its caller's id. This one may have left the state. */
  | {
      readonly kind: "retried" | "replaced" | "idReused";
      readonly job: JobNumber;
      readonly by: string;
    }
  | Omit<CancelledLate, "v">
  | { readonly kind: "retired"; readonly job: JobNumber }
  /** The job is not in the state, and the archive must remove all that it has of it. */
  | { readonly kind: "deleted"; readonly job: JobNumber }
  | { readonly kind: "forgotten"; readonly jobs: readonly JobNumber[] }
  | { readonly kind: "recorded"; readonly worker: WorkerNumber; readonly n: number }
  | { readonly kind: "payloadsFreed"; readonly hashes: readonly string[] }
  /** These blobs were unused or scratch before, so they may need more copies. */
  | { readonly kind: "blobsUsed"; readonly hashes: readonly string[] }
  /** The service, or one of its replicas, has changed. */
  | { readonly kind: "service"; readonly name: string }
  /** The schedule has changed, or is gone. */
  | { readonly kind: "schedule"; readonly name: string }
  | { readonly kind: "trim"; readonly below: number }
  /** An event for the timeline. */
  | { readonly kind: "note"; readonly note: Note };

/** Call this when an attempt of the job begins or ends, because it may be a replica. */
export function noteService({ serves }: Pick<JobSpec, "serves">, effects: Effect[]): void {
  if (serves) effects.push({ kind: "service", name: serves.service });
}
