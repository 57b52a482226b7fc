// The API's response schemas that aggregate many jobs: their counts, their errors, and the activity of their queues.

import { z } from "zod";
import { lazyObject } from "./lazy-object.ts";
import { jobPhases } from "./model.ts";

/** Why a task of a job failed. */
export const jobFailureSchema = lazyObject(() => ({
  task: z.int(),
  reason: z.string(),
  /** The error's name, such as "TypeError". */
  name: z.string().nullable(),
  /** The start of the error's message. */
  message: z.string(),
  /** Equal for jobs whose errors differ only in ids, times and quantities. The filter `error:GROUP` finds failed jobs by it. */
  group: z.string(),
}));
export type JobFailure = z.infer<typeof jobFailureSchema>;

const ended = { succeeded: z.int(), failed: z.int(), cancelled: z.int() };

/** The failed jobs that no retry has replaced. */
const stillFailed = z.int();

const phaseCounts = z.record(z.enum(jobPhases), z.int());

/** The unfinished jobs and tasks by their phase. */
export const workSchema = z.object({ jobs: phaseCounts, tasks: phaseCounts });

export const jobCountsSchema = lazyObject(() => ({
  total: z.int(),
  states: z.object({ open: z.int(), waiting: z.int(), running: z.int(), ...ended }),
  stillFailed,
  /** With `phases=true`: the unfinished jobs by their phase. */
  phases: phaseCounts.optional(),
}));
export type JobCountsView = z.infer<typeof jobCountsSchema>;

export const jobErrorsSchema = lazyObject(() => ({
  /** The 100 largest groups, in descending order. */
  groups: z.array(
    jobFailureSchema.omit({ task: true }).extend({
      count: z.int(),
      /** The distinct errors of its newest jobs, with their codes and causes. A master of 0.11.0 omits them. */
      messages: z.array(z.string()).optional(),
      /** The term that lists the group's jobs, if it is added to the filter. */
      filter: z.string(),
      /** The job that the name and the message are from. */
      newest: z.object({ job: z.string(), task: z.int(), at: z.string() }),
    }),
  ),
  /** The number of failed jobs that match, and of those that were examined. */
  total: z.int(),
  looked: z.int(),
  /** The failed jobs that are left out, because they were then cancelled. Absent if none was found. */
  cancelled: z.int().optional(),
  /** The reason that the result is incomplete, or null. */
  partial: z.string().nullable(),
}));
export type JobErrorsView = z.infer<typeof jobErrorsSchema>;

const column = z.array(z.int());

export const queueActivitySchema = lazyObject(() => ({
  items: z.array(
    z.object({
      queue: z.string(),
      /** The queue's jobs in the archive. */
      totals: z.object({ unfinished: z.int(), ...ended }),
      stillFailed,
      /** The wall-clock time at which the first time bucket begins, in ms. The last bucket is still incomplete. */
      from: z.number(),
      stepMs: z.int(),
      /** The number of jobs in each bucket. */
      submitted: column,
      succeeded: column,
      failed: column,
      cancelled: column,
      /** The unfinished jobs at the end of each bucket, including delayed and running ones. */
      backlog: column,
      /** The peak number of ready tasks in each bucket. The last bucket has the current number instead. */
      ready: column,
    }),
  ),
  /** The reason that queues are missing, or null. */
  partial: z.string().nullable(),
}));
export type QueueActivityView = z.infer<typeof queueActivitySchema>;
