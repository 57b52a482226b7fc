// The routes that read and change jobs, and their tasks and logs.

import { z } from "zod";
import { may } from "../access/may.ts";
import { namedRetryFields } from "./enqueue-routes.ts";
import { jobRef, listQuery, page, pageQuery, reason, uncountedPage, flag } from "../fields.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import {
  jobSchema,
  listedAttemptSchema,
  taskDetailSchema,
  taskSchema,
  whySchema,
} from "../views.ts";
import { sinceQuery, waitQuery } from "./time-queries.ts";
import { waiterQuery } from "./waiter-query.ts";
import { deletedSchema } from "../apps/deleted-view.ts";
import { isStepName, stepNameRule } from "../apps/step-name.ts";
import { jobLogsSchema } from "../data/log-views.ts";
import { bulkSchema } from "./bulk-view.ts";
import { outcomeStreamType } from "./content-types.ts";

/** Changes all jobs that match the filter, provided that their number is as expected. */
const bulkBody = {
  filter: z.string().min(1),
  expectedCount: z.int().min(0).optional(),
  dryRun: z.boolean().default(false),
};
/**
 * Pass the `upTo` of a dry run, so that a late or repeated request does not affect the jobs that were created after that
 * run.
 */
const bulkRange = {
  upTo: z.int().min(0).optional(),
  limit: z.int().min(1).max(1_000).optional().meta({
    description:
      "Examines only this many jobs, newest first. To continue, pass the response's next as upTo.",
  }),
};
const after = z.int().min(0).optional().meta({
  description:
    "Makes limit examine the oldest jobs first. Begin with 0. To continue, pass the response's after, and the same upTo.",
});
const unlessSuperseded = z.boolean().optional().meta({
  description: "Refuses a superseded job, as every retry without `force` does.",
});
const dryRunOfRetry = z.boolean().optional().meta({
  description:
    "Creates no job. It is refused as the retry would be, or returns this job with its warnings.",
});
const onlyForPreviousRelease = z.boolean().optional().meta({
  description: "Has no effect. A master of 0.11.0 needs it to make the same checks.",
});
const recoveryFields = {
  ids: z.array(jobRef).min(1).max(limits.retryIdsMax).optional().meta({
    description: "Selects these jobs, instead of a filter.",
  }),
  recover: onlyForPreviousRelease,
  skipCancelled: onlyForPreviousRelease,
  restartUndone: z.boolean().optional().meta({
    description: "Starts the tasks that were undone over, with new keys. The others resume.",
  }),
  fromStart: z.boolean().optional().meta({
    description: "Like `restartUndone`, but refuses any other job that has recorded steps.",
  }),
  overtakenUndos: z.boolean().optional().meta({
    description: "Removed, so true is refused. Retry such an undo by its id, with `force`.",
  }),
};
const ownJobs = "A submitter may change only its own jobs.";
const jobPath = z.object({ job: jobRef });
const taskPath = z.object({ job: jobRef, task: z.coerce.number().int().min(0) });

export const jobRoutes = {
  part: {
    may: may.createJobs,
    only: ownJobs,
    status: 200,
    summary:
      "Add part n of an open job's inputs: NDJSON, at most 256 KiB; a retry must send the same bytes",
    params: z.object({ job: jobRef, part: z.coerce.number().int().min(0) }),
    query: z.object({
      /** Comma-separated hashes of the stored payloads that the lines reference. */
      payloads: z.string().optional(),
      /** The number of the part's first task. It identifies a resent part after the job is retired. */
      first: z.coerce.number().int().min(0).optional(),
    }),
    takes: ["application/x-ndjson"],
    answer: z.object({ tasks: z.int() }),
  },
  close: {
    may: may.createJobs,
    only: ownJobs,
    summary: "Close an open job to further parts",
    params: jobPath,
    body: z.strictObject({ parts: z.int().min(0).optional() }).default({}),
    answer: jobSchema,
  },
  jobs: {
    may: may.viewOwn,
    summary: "Jobs, newest first unless sort=created",
    query: listQuery({
      ...pageQuery,
      sort: z.enum(["-created", "created"]).default("-created"),
      /** Adds `inputText` and `error` to the jobs. */
      preview: flag,
      /** Adds `values` and `progress` to the jobs, which also makes a page smaller. */
      values: flag,
    }),
    answer: page(jobSchema),
  },
  job: {
    may: may.viewOwn,
    summary: "One job; ?wait=MS waits up to that long for it to finish",
    params: jobPath,
    query: z.object({
      wait: waitQuery.optional(),
      deletion: z
        .enum(["true", "false"])
        .optional()
        .meta({ description: "Also reports what deleting the job would remove." }),
      kept: z.enum(["true", "false"]).optional().meta({
        description: "Also lists the files of commands that did not succeed.",
      }),
      scripts: z.enum(["true", "false"]).optional().meta({
        description: "Has no effect. The CLI of 0.11.0 sends it when it resumes a map.",
      }),
      ...waiterQuery.shape,
    }),
    answer: jobSchema,
  },
  cancelJob: {
    may: may.changeOwn,
    only: ownJobs,
    summary: "Cancel a job's unfinished tasks",
    params: jobPath,
    body: z.strictObject({ reason }).default({}),
    answer: jobSchema,
  },
  retryJob: {
    may: may.changeOwn,
    only: ownJobs,
    status: 201,
    summary:
      "Create a new job from the inputs of unsuccessful tasks; if the job is unfinished, retry its held tasks",
    params: jobPath,
    body: z
      .strictObject({ ...namedRetryFields, unlessSuperseded, dryRun: dryRunOfRetry })
      .default({}),
    answer: jobSchema,
  },
  cancelJobs: {
    may: may.changeOwn,
    only: ownJobs,
    summary: "Cancel all unfinished jobs that match a filter, except undos and their descendants",
    body: z.strictObject({
      ...bulkBody,
      ...bulkRange,
      reason,
      skipCleanup: z.boolean().optional().meta({
        description:
          "Skips the jobs that are already being stopped, and the calling task's job and its ancestors. Its dry run without a limit fails while refused rows of the outbox match.",
      }),
    }),
    answer: bulkSchema,
  },
  retryJobs: {
    may: may.changeOwn,
    only: ownJobs,
    summary:
      "Retry the failed or held jobs that match a filter, and report the undos that must succeed first",
    body: z.strictObject({
      ...bulkBody,
      filter: bulkBody.filter.optional(),
      ...recoveryFields,
      ...bulkRange,
      after,
    }),
    answer: bulkSchema,
  },
  releaseJobs: {
    may: may.changeOwn,
    only: ownJobs,
    summary: "Let every version try the parked tasks of all jobs that match a filter again",
    body: z.strictObject({
      ...bulkBody,
      filter: bulkBody.filter.optional(),
      ids: recoveryFields.ids,
      ...bulkRange,
    }),
    answer: bulkSchema,
  },
  deleteJob: {
    may: may.produce,
    only: `${ownJobs} A producer may delete only named jobs.`,
    summary: "Cancel a job, and delete it with its children and retries",
    params: jobPath,
    answer: deletedSchema,
  },
  deleteJobs: {
    may: may.changeOwn,
    only: ownJobs,
    summary: "Delete all jobs that match a filter, with their children and retries",
    body: z.strictObject({
      ...bulkBody,
      ...bulkRange,
      onlyUnchanged: z.boolean().optional().meta({
        description:
          "Skips a job that has been retried, or whose state or phase changes during the request.",
      }),
    }),
    answer: bulkSchema,
  },
  jobAttempts: {
    may: may.viewOwn,
    summary: "A job's attempts: active ones, then finished ones, newest first",
    params: jobPath,
    query: listQuery(pageQuery),
    answer: uncountedPage(listedAttemptSchema),
  },
  /** With `follow`, the stream stays open until the job has ended. */
  outcomes: {
    may: may.viewOwn,
    summary: "Outcomes in the order recorded, starting at a given position",
    params: jobPath,
    query: z.object({
      after: z.string().optional(),
      follow: z.enum(["0", "1"]).default("0"),
      unlessParked: z.enum(["0", "1"]).default("0").meta({
        description:
          "Ends the stream instead of waiting for a parked job that no live version is left to try. The next request fails with parked.",
      }),
    }),
    gives: [outcomeStreamType, "application/x-ndjson"],
  },
  results: {
    may: [...may.viewOwn, "worker"],
    only: "A worker may read only the results that its tasks take as inputs.",
    params: jobPath,
    summary: "Results in task order, one per line; follow=1 waits for each in turn",
    query: z.object({
      follow: z.enum(["0", "1"]).default("0"),
      from: z.coerce.number().int().min(0).default(0),
      /** With `refs`, a result above 64 KiB is returned as a reference, which the reader then fetches itself. */
      blobs: z.enum(["inline", "refs"]).default("inline"),
    }),
    gives: ["application/x-ndjson"],
  },
  tasks: {
    may: may.viewOwn,
    summary: "A job's tasks; from=N starts at task N",
    params: jobPath,
    query: listQuery({
      ...pageQuery,
      from: z.coerce.number().int().min(0).max(999_999_999).optional(),
      /** Adds `inputJson` to the tasks. */
      inputs: flag,
    }),
    answer: page(taskSchema),
  },
  findTasks: {
    may: may.view,
    summary: "Find tasks by state or worker, across all jobs that are not retired",
    query: listQuery(pageQuery),
    answer: page(taskSchema),
  },
  task: {
    may: may.viewOwn,
    summary: "One task with its attempts",
    params: taskPath,
    answer: taskDetailSchema,
  },
  taskImage: {
    may: may.view,
    summary: "The first image in a finished task's result; 204 if there is none",
    params: taskPath,
    gives: ["image/png", "image/jpeg", "image/gif", "image/webp"],
  },
  cancelTask: {
    may: may.changeOwn,
    only: ownJobs,
    summary: "Cancel one task",
    params: taskPath,
    body: z.strictObject({ reason }).default({}),
    answer: taskSchema,
  },
  why: {
    may: may.viewOwn,
    summary: "Explain a task's current state; ?waited=true adds what it waited for",
    params: taskPath,
    query: z.object({ waited: flag }),
    answer: whySchema,
  },
  logs: {
    may: may.viewOwn,
    summary: "An attempt's output",
    params: taskPath,
    query: z.object({
      attempt: z.coerce.number().int().min(1).optional(),
      stream: z.enum(["stdout", "stderr", "both"]).default("both"),
      from: z.coerce.number().int().min(0).default(0),
      follow: z.enum(["0", "1"]).default("0"),
      /** Only lines that contain this text. */
      grep: z.string().min(1).max(1_000).optional(),
      /** Only the last lines. */
      tail: z.coerce.number().int().min(0).max(limits.logTailLinesMax).optional(),
      /** Only output from this time on (ms since 1970, by the worker's clock). */
      since: sinceQuery.optional(),
      /** Only what this step printed, without its nested steps. */
      step: z.string().refine(isStepName, stepNameRule).optional(),
      /** Also send a command's stdout as it was printed, with its secrets. A filtered log is always masked. */
      unmasked: z.enum(["0", "1"]).optional(),
    }),
    /** Log records: see `log-record.ts`. */
    gives: ["application/octet-stream"],
  },
  jobLogs: {
    may: may.viewOwn,
    summary: "The output lines of a job's attempts, merged by time",
    params: jobPath,
    query: z.object({
      ...pageQuery,
      grep: z.string().min(1).max(1_000).optional(),
      since: sinceQuery.optional(),
      stream: z.enum(["stdout", "stderr", "both"]).default("both"),
    }),
    answer: jobLogsSchema,
  },
  pushLogs: {
    may: [...may.work, "app"],
    only: "A worker may send output only for its own attempts.",
    summary: "Upload attempt output (used by workers; see log-push.ts)",
    takes: ["application/octet-stream"],
    answer: z.object({
      pieces: z.int(),
      /** How long the worker must wait before its next push. */
      afterMs: z.int(),
    }),
  },
} as const satisfies Partial<RouteSpecs>;
