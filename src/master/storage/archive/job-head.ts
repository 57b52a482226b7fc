// The few fields by which a job is selected and related to others. Bulk operations read these, because a job's entire
// JSON costs several times as much to build, send and parse.

import { appOfJob } from "../../../core/apps/scope.ts";
import { isEndState, type EndState, type JobSpec } from "../../../protocol/model.ts";
import { stepLabel } from "../../../protocol/model/steps.ts";
import type { JobJson } from "./job-json.ts";

type Marks = "callerId" | "retriedBy" | "replacedBy" | "idReusedBy";
type OwnOfSpec = "childOf" | "undoOf" | "retryOf" | "tenant" | "callKey";

export interface JobHead
  extends
    Pick<JobJson, "id" | "number" | "task" | "tasks" | "by" | Marks>,
    Pick<JobSpec, OwnOfSpec> {
  /** Null until the job has ended. */
  readonly state: EndState | null;
  readonly createdWall: number;
  readonly code: JobSpec["code"]["kind"];
  readonly app?: string;
  readonly serves?: JobSpec["serves"];
  readonly concurrencyKey?: string;
  /** Its concurrency key is an ordered key. */
  readonly isOrdered?: true;
  readonly isUnique?: true;
  readonly isBatched?: true;
  readonly hasUpstream?: true;
  /** The seed of its step keys, unless that is its id. */
  readonly seed?: string;
  /** It has the flow label. A parent's retry can need only jobs with that label. */
  readonly isInFlow?: true;
  readonly isInvoked?: true;
  readonly isIncomplete?: true;
  readonly isCancelledLate?: true;
  readonly hasChildren?: true;
  readonly hasSuccess?: true;
  /** The size of its inputs, outcomes and records. Only the archive knows it. */
  readonly bytes?: number;
}

/** A `JobJson` has all of these. */
export interface HeadSource
  extends
    Pick<JobJson, "id" | "number" | "state" | "tasks" | "labels" | "cancelledAfterFailure">,
    Loose<Pick<JobJson, Marks | "children" | "incomplete">> {
  readonly spec: Pick<JobSpec, "task" | "by" | "code"> &
    Loose<
      Pick<JobSpec, "serves" | "origin" | "unique" | "batch" | "after" | OwnOfSpec> & {
        concurrency: { key: string; hold?: boolean | undefined } | null;
      }
    >;
  readonly counts: Pick<JobJson["counts"], "succeeded">;
}

type Loose<T> = { readonly [Field in keyof T]?: T[Field] | undefined };

/** Fields that do not apply are absent, because each would have to be sent between threads. */
export function headOf(job: HeadSource, createdWall: number, bytes?: number): JobHead {
  const { id, number, tasks, spec, labels } = job;
  const { task, by, retryOf = null, code } = spec;
  const state = isEndState(job.state) ? job.state : null;
  const head: { -readonly [Field in keyof JobHead]: JobHead[Field] } =
    // oxfmt-ignore
    { id, number, task, tasks, by, state, createdWall, code: code.kind, retryOf };
  const app = appOfJob(spec);
  if (app !== undefined) head.app = app;
  if (bytes !== undefined) head.bytes = bytes;
  if (job.callerId !== undefined) head.callerId = job.callerId;
  if (spec.tenant !== undefined) head.tenant = spec.tenant;
  if (job.counts.succeeded > 0) head.hasSuccess = true;
  if (job.retriedBy !== undefined) head.retriedBy = job.retriedBy;
  if (job.replacedBy !== undefined) head.replacedBy = job.replacedBy;
  if (job.idReusedBy !== undefined) head.idReusedBy = job.idReusedBy;
  if (spec.callKey !== undefined) head.callKey = spec.callKey;
  if (spec.childOf) head.childOf = spec.childOf;
  if (spec.undoOf) head.undoOf = spec.undoOf;
  if (spec.serves) head.serves = spec.serves;
  if (spec.concurrency) head.concurrencyKey = spec.concurrency.key;
  if (spec.concurrency?.hold) head.isOrdered = true;
  if (spec.unique !== undefined) head.isUnique = true;
  if (spec.batch) head.isBatched = true;
  if (spec.after?.length) head.hasUpstream = true;
  // A command has no step keys, so it shares none.
  if (code.kind !== "command" && spec.origin?.seed) head.seed = spec.origin.seed;
  if ("flow" in labels) head.isInFlow = true;
  if (stepLabel in labels) head.isInvoked = true;
  if (job.incomplete) head.isIncomplete = true;
  if (job.cancelledAfterFailure) head.isCancelledLate = true;
  if (job.children) head.hasChildren = true;
  return head;
}

export function headOfJson(job: JobJson, bytes?: number): JobHead {
  return headOf(job, Date.parse(job.created), bytes);
}
