// The response to a change of all jobs that match a filter.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { undoSchema } from "../apps/step-views.ts";

/** The names by which the application knows a job. */
const namesShape = { callerId: z.string().optional(), tenant: z.string().optional() };

/** The undo of a task of the job `of`, with the caller's names for that job. */
const owedUndoSchema = lazyObject(() => ({
  ...undoSchema.shape,
  of: z.string(),
  ...namesShape,
  /** Set if it has failed and is waiting to be retried: the time until then. */
  backoffMs: z.number().optional(),
}));
export type OwedUndoView = z.infer<typeof owedUndoSchema>;

export const bulkSchema = lazyObject(() => ({
  /** Jobs that match the filter and can be changed. */
  matched: z.int(),
  done: z.int(),
  dryRun: z.boolean(),
  /** Describes the matching jobs that are skipped: service versions, and jobs created in the meantime. */
  note: z.string().optional(),
  /** For a cancel: the matching rows of the outbox that are not jobs yet. They would still run, so the cancel is incomplete. */
  missedRows: z.int().optional(),
  /** For a dry run: the number of the newest job that matches. */
  upTo: z.int().optional(),
  /** With `limit`: the `upTo` of the next request. Absent after the last one. */
  next: z.int().optional(),
  /** For a retry with `limit`: the `after` of the next request. */
  after: z.int().optional(),
  items: z.array(
    z.object({
      id: z.string(),
      ok: z.boolean(),
      /** For a retry: the new job, or the same one if it was held or in a backoff. */
      job: z.string().optional(),
      code: z.string().optional(),
      message: z.string().optional(),
      /** The remedy, if the refusal has a specific one. */
      hint: z.string().optional(),
      /** For a retry and its dry run: ways in which the new job may behave unexpectedly. */
      warnings: z.array(z.string()).optional(),
      /** For a retry: a task of the job has an undo, so that task can only start over. */
      undone: z.literal(true).optional(),
      /** For a retry: it is skipped because a person has cancelled or marked the job. */
      cancelled: z.literal(true).optional(),
      /** For a retry: the undos that must succeed before the job is retried. For an undo, they include its own latest run. */
      undos: z.array(owedUndoSchema).optional(),
      /** For a retry: the job is an undo. */
      isUndo: z.literal(true).optional(),
      /** For a retry: the job's number, which is its position in the order of the retries. */
      number: z.int().optional(),
      /** For a retry: the ordered key whose wait queue the retry joins. Absent if the job was superseded. */
      heldKey: z.string().optional(),
      /** For a retry: it is skipped because it is a child of this job. */
      parent: z.string().optional(),
      /** For a retry: the job's names. The dry run of a cancel or a release has the tenant. */
      ...namesShape,
    }),
  ),
}));
export type BulkView = z.infer<typeof bulkSchema>;
export type BulkItem = BulkView["items"][number];
export type JobNames = Pick<BulkItem, "callerId" | "tenant">;
