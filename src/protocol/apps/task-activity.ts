// The figures of named tasks over time, as `GET /v1/apps:activity` returns them.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

const column = z.array(z.int());

/** In milliseconds, estimated to within 9%. The percentiles are null if nothing was measured. */
const timesSchema = lazyObject(() => ({
  p50: z.number().nullable(),
  p95: z.number().nullable(),
  /** The 95th percentile in each time bucket. */
  points: z.array(z.number().nullable()),
}));

const taskSchema = lazyObject(() => ({
  task: z.string(),
  app: z.string(),
  /** Set while most of the task's recent jobs fail, whatever the span. */
  failing: z
    .object({
      /** When the first of these failures happened. */
      since: z.string(),
      /** The version whose deploy the failures began with, or null. */
      version: z.string().nullable(),
      /** The number of recent jobs, and how many of them have failed or are awaiting a retry. */
      jobs: z.int(),
      failed: z.int(),
      retrying: z.int(),
    })
    .nullable(),
  /** Its unfinished jobs now. Only the ready ones are a backlog. */
  unfinished: z.object({
    ready: z.int(),
    running: z.int(),
    delayed: z.int(),
    retrying: z.int(),
    suspended: z.int(),
    held: z.int(),
    parked: z.int(),
    blocked: z.int(),
    open: z.int(),
  }),
  /** The number of jobs in each time bucket. */
  enqueued: column,
  succeeded: column,
  failed: column,
  /** The jobs in `failed` that no retry has replaced. Only the ten worst tasks have it. */
  stillFailed: z.int().optional(),
  /** The attempts that succeeded, were suspended or failed, and the failed ones among them. */
  attempts: column,
  failedAttempts: column,
  /** The attempts that ended with `ctx.retryAfter`. They are not in `attempts`. */
  deferrals: column,
  /** The error of its newest failed job, or else of one that is retrying. Only the five worst tasks can have it. */
  error: z.object({ job: z.string(), text: z.string() }).optional(),
  /** The most ready jobs that a sample found. The last value is the current number. */
  backlog: column,
  /** From becoming ready until the assignment to a worker, for every attempt. */
  wait: timesSchema,
  /** The run time of attempts. A suspension ends an attempt. */
  run: timesSchema,
}));
export type TaskActivity = z.infer<typeof taskSchema>;

export const appActivitySchema = lazyObject(() => ({
  /** The wall-clock time at which the first time bucket begins, in ms. The last bucket is still incomplete. */
  from: z.number(),
  stepMs: z.int(),
  /**
   * The duration by which to divide a count to get a rate. It is shorter than the requested time range if the first app
   * was deployed during that range.
   */
  coveredMs: z.int(),
  /** Worst first: failing tasks, and then by failed attempts, retrying jobs, deferrals, backlog and rate. */
  items: z.array(taskSchema),
  /** All tasks that match, including those beyond `limit`. */
  total: z.object({ tasks: z.int(), failing: z.int(), attempts: column, failedAttempts: column }),
  /** The versions that were first seen in this span, as far as the cluster still keeps them. */
  deploys: z.array(z.object({ app: z.string(), version: z.string(), at: z.string() })),
  /** The reason that the result is incomplete, or null. */
  partial: z.string().nullable(),
}));
export type AppActivityView = z.infer<typeof appActivitySchema>;
