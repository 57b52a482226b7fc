// The route table of the HTTP API, with the zod schemas of each request and response. The server binds its
// handlers to this table, the OpenAPI document is generated from it, and the client takes its types from it.

import { z } from "zod";
import { lazyObject } from "./lazy-object.ts";
import { may } from "./access/may.ts";
import { probeRoute } from "./access/probe-route.ts";
import { tokenRoutes } from "./access/token-routes.ts";
import { enqueueRoutes, namedRetryFields } from "./routes/enqueue-routes.ts";
import { dataRoutes } from "./data/data-routes.ts";
import {
  jobRef,
  listQuery,
  milliseconds,
  name,
  page,
  pageQuery,
  reason,
  uncountedPage,
} from "./fields.ts";
import { flag, workerId } from "./fields.ts";
import { rateSchema } from "./job-spec.ts";
import { limits } from "./limits.ts";
import { pastLimits } from "./limits/past.ts";
import { incidentRoutes } from "./past/incident-routes.ts";
import { drillRoutes } from "./past/drill-routes.ts";
import { whatIfRoutes } from "./past/what-if-routes.ts";
import { flowRoutes } from "./routes/flow-routes.ts";
import { pictureRoutes } from "./routes/picture-routes.ts";
import type { Route } from "./route.ts";
import { tenantRoutes } from "./routes/tenant-routes.ts";
import { scheduleRoutes } from "./schedules/schedule-routes.ts";
import { poolRoutes } from "./services/pool-routes.ts";
import { serviceRoutes } from "./services/service-routes.ts";
import { summaryRoutes } from "./routes/summary-routes.ts";
import { submitRoutes } from "./routes/submit-routes.ts";
import { mastersSchema } from "./masters/master-views.ts";
import {
  eventSchema,
  jobSchema,
  listedAttemptSchema,
  queueDetailSchema,
  queueSchema,
  statusSchema,
  taskDetailSchema,
  taskSchema,
  versionSchema,
  whySchema,
  workerDetailSchema,
  workerSchema,
} from "./views.ts";
import { sinceQuery, waitQuery } from "./routes/time-queries.ts";
import { waiterQuery } from "./routes/waiter-query.ts";
import { deletedSchema } from "./apps/deleted-view.ts";
import { hookRoutes } from "./hooks/hook-routes.ts";
import { isStepName, stepNameRule } from "./apps/step-name.ts";
import { streamRoutes } from "./routes/stream-routes.ts";
import { stepRoutes } from "./routes/step-routes.ts";
import { appRoutes } from "./apps/app-routes.ts";
import { topicRoutes } from "./topics/topic-routes.ts";
import { cacheRoutes } from "./compute/cache-routes.ts";
import { resumeRoutes } from "./compute/resume-routes.ts";
import { jobLogsSchema } from "./data/log-views.ts";
import { bulkSchema } from "./routes/bulk-view.ts";
import { limitRoutes } from "./apps/limit-routes.ts";

/** Changes all jobs that match the filter, provided that their number is as expected. */
const bulkBody = {
  filter: z.string().min(1),
  expectedCount: z.int().min(0).optional(),
  dryRun: z.boolean().default(false),
};
/** With the `upTo` of a dry run, a request that is late or repeated spares the jobs that were created after that run. */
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
const keep = z.int().min(limits.keepMsMin).max(limits.archiveMs);
const workerPath = z.object({ worker: workerId });
const jobPath = z.object({ job: jobRef });
const taskPath = z.object({ job: jobRef, task: z.coerce.number().int().min(0) });

/** The query parameters that every GET accepts in addition to its own (L5). */
export const readQuery = z.object({
  atLeast: z.coerce.number().int().min(0).max(Number.MAX_SAFE_INTEGER).optional(),
  strong: flag,
});
export type ReadQuery = z.output<typeof readQuery>;

/** Binary outcome records: see `outcome-stream.ts`. */
export const outcomeStreamType = "application/vnd.skein.outcomes";

/** Server-sent events: see docs/reference/events.md. */
export const eventStreamType = "text/event-stream";

export const routes = {
  version: {
    method: "GET",
    path: "/v1/version",
    may: [...may.viewOwn, "worker", "gateway", "producer"],
    summary: "Versions",
    answer: versionSchema,
  },
  probe: probeRoute,
  openapi: {
    method: "GET",
    path: "/v1/openapi.json",
    may: may.view,
    summary: "This API as OpenAPI 3.1",
    answer: z.unknown(),
  },
  reference: {
    method: "GET",
    path: "/v1/reference",
    may: may.view,
    summary: "This API's reference page",
    gives: ["text/html"],
  },
  status: {
    method: "GET",
    path: "/v1/status",
    may: may.view,
    summary: "A summary of the cluster's status",
    answer: statusSchema,
  },
  ...submitRoutes,
  part: {
    method: "PUT",
    path: "/v1/jobs/:job/parts/:part",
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
    method: "POST",
    path: "/v1/jobs/:job/close",
    may: may.createJobs,
    only: ownJobs,
    summary: "Close an open job to further parts",
    params: jobPath,
    body: z.strictObject({ parts: z.int().min(0).optional() }).default({}),
    answer: jobSchema,
  },
  jobs: {
    method: "GET",
    path: "/v1/jobs",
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
    method: "GET",
    path: "/v1/jobs/:job",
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
    method: "POST",
    path: "/v1/jobs/:job/cancel",
    may: may.changeOwn,
    only: ownJobs,
    summary: "Cancel a job's unfinished tasks",
    params: jobPath,
    body: z.strictObject({ reason }).default({}),
    answer: jobSchema,
  },
  retryJob: {
    method: "POST",
    path: "/v1/jobs/:job/retry",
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
    method: "POST",
    path: "/v1/jobs:cancel",
    may: may.changeOwn,
    only: ownJobs,
    summary: "Cancel all unfinished jobs that match a filter, except undos and their descendants",
    body: z.strictObject({
      ...bulkBody,
      ...bulkRange,
      reason,
      skipCleanup: z.boolean().optional().meta({
        description:
          "Skips the jobs that are already being stopped, and the calling task's job and its ancestors.",
      }),
    }),
    answer: bulkSchema,
  },
  retryJobs: {
    method: "POST",
    path: "/v1/jobs:retry",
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
    method: "POST",
    path: "/v1/jobs:release",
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
    method: "DELETE",
    path: "/v1/jobs/:job",
    may: may.produce,
    only: `${ownJobs} A producer may delete only named jobs.`,
    summary: "Cancel a job, and delete it with its children and retries",
    params: jobPath,
    answer: deletedSchema,
  },
  deleteJobs: {
    method: "POST",
    path: "/v1/jobs:delete",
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
    method: "GET",
    path: "/v1/jobs/:job/attempts",
    may: may.viewOwn,
    summary: "A job's attempts: active ones, then finished ones, newest first",
    params: jobPath,
    query: listQuery(pageQuery),
    answer: uncountedPage(listedAttemptSchema),
  },
  /** With `follow`, the stream stays open until the job has ended. */
  outcomes: {
    method: "GET",
    path: "/v1/jobs/:job/outcomes",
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
    method: "GET",
    path: "/v1/jobs/:job/results",
    may: [...may.viewOwn, "worker"],
    only: "A worker may read only the results that its tasks take as inputs.",
    params: jobPath,
    summary: "Results in task order, one per line; follow=1 waits for each in turn",
    query: z.object({
      follow: z.enum(["0", "1"]).default("0"),
      from: z.coerce.number().int().min(0).default(0),
      /** With `refs`, a result above 64 KiB comes as a reference, for a reader that fetches it itself. */
      blobs: z.enum(["inline", "refs"]).default("inline"),
    }),
    gives: ["application/x-ndjson"],
  },
  tasks: {
    method: "GET",
    path: "/v1/jobs/:job/tasks",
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
    method: "GET",
    path: "/v1/tasks",
    may: may.view,
    summary: "Find tasks by state or worker, across all jobs that are not retired",
    query: listQuery(pageQuery),
    answer: page(taskSchema),
  },
  task: {
    method: "GET",
    path: "/v1/jobs/:job/tasks/:task",
    may: may.viewOwn,
    summary: "One task with its attempts",
    params: taskPath,
    answer: taskDetailSchema,
  },
  taskImage: {
    method: "GET",
    path: "/v1/jobs/:job/tasks/:task/image",
    may: may.view,
    summary: "The first image in a finished task's result; 204 if there is none",
    params: taskPath,
    gives: ["image/png", "image/jpeg", "image/gif", "image/webp"],
  },
  cancelTask: {
    method: "POST",
    path: "/v1/jobs/:job/tasks/:task/cancel",
    may: may.changeOwn,
    only: ownJobs,
    summary: "Cancel one task",
    params: taskPath,
    body: z.strictObject({ reason }).default({}),
    answer: taskSchema,
  },
  why: {
    method: "GET",
    path: "/v1/jobs/:job/tasks/:task/why",
    may: may.viewOwn,
    summary: "Explain a task's current state; ?waited=true adds what it waited for",
    params: taskPath,
    query: z.object({ waited: flag }),
    answer: whySchema,
  },
  logs: {
    method: "GET",
    path: "/v1/jobs/:job/tasks/:task/logs",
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
    method: "GET",
    path: "/v1/jobs/:job/logs",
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
    method: "POST",
    path: "/v1/worker-logs",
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
  loginCode: {
    method: "POST",
    path: "/v1/login-codes",
    may: may.signIn,
    status: 201,
    summary: "A one-time code that opens the dashboard in a browser",
    body: z.strictObject({}).default({}),
    answer: z.object({ code: z.string(), url: z.string(), expires: z.string() }),
  },
  workers: {
    method: "GET",
    path: "/v1/workers",
    may: may.view,
    summary: "Workers",
    query: listQuery(pageQuery),
    answer: page(workerSchema),
  },
  worker: {
    method: "GET",
    path: "/v1/workers/:worker",
    may: [...may.view, "worker"],
    only: "A worker may read only its own record.",
    summary: "One worker",
    params: workerPath,
    answer: workerDetailSchema,
  },
  workerAttempts: {
    method: "GET",
    path: "/v1/workers/:worker/attempts",
    may: may.view,
    summary: "A worker's attempts: active ones, then finished ones, newest first",
    params: workerPath,
    query: listQuery(pageQuery),
    answer: uncountedPage(listedAttemptSchema),
  },
  cordonWorker: {
    method: "POST",
    path: "/v1/workers/:worker/cordon",
    may: may.operate,
    summary: "Stop assigning new tasks to a worker until it is uncordoned",
    params: workerPath,
    body: z
      .strictObject({
        undo: z.boolean().default(false),
        reason,
      })
      .default({ undo: false }),
    answer: workerSchema,
  },
  forgetWorker: {
    method: "DELETE",
    path: "/v1/workers/:worker",
    may: may.operate,
    summary: "Remove a worker that is lost or has left",
    params: workerPath,
    /** Without `force`, the request fails if the worker may have the last copy of a needed blob. */
    query: z.object({ force: flag }),
    answer: z.object({ id: z.string(), done: z.literal(true) }),
  },
  drainWorker: {
    method: "POST",
    path: "/v1/workers/:worker/drain",
    may: [...may.operate, "worker"],
    only: "A worker may drain only itself, and cannot undo a drain.",
    summary: "Let a worker finish its tasks without assigning it new ones",
    params: workerPath,
    body: z
      .strictObject({
        deadlineMs: milliseconds.default(3_600_000),
        exit: z.boolean().default(true),
        undo: z.boolean().default(false),
        /** Limits the request to this process. A worker with a shared token must name its own. */
        incarnation: z.string().optional(),
        reason,
      })
      .default({ deadlineMs: 3_600_000, exit: true, undo: false }),
    answer: workerSchema,
  },
  masters: {
    method: "GET",
    path: "/v1/masters",
    may: [...may.view, "gateway"],
    summary: "Masters as seen by the responding master; the leader has the most complete view",
    answer: mastersSchema,
  },
  stepDown: {
    method: "POST",
    path: "/v1/masters/step-down",
    may: may.operate,
    summary: "Transfer leadership to a standby",
    body: z
      .strictObject({
        /** The successor. By default, the first standby to campaign takes over. */
        to: name.optional(),
        /** Step down only in this term, so that a repeated request does nothing. */
        term: z.int().min(1).optional(),
      })
      .default({}),
    /** The former leader, its term, and its successor (null if none was named). */
    answer: lazyObject(() => ({
      id: z.string(),
      term: z.int(),
      to: z.string().nullable(),
      done: z.literal(true),
    })),
  },
  events: {
    method: "GET",
    path: "/v1/events",
    may: may.view,
    summary:
      "The timeline, newest first; with Accept: text/event-stream, a live stream of it and other topics",
    query: listQuery({
      ...pageQuery,
      /** For streams: timeline, overview, jobs, job:ID, workers, queues, masters. */
      topics: z.string().max(4_096).default("timeline"),
      /** For streams: the position to resume from. Last-Event-ID takes precedence. */
      after: z.string().optional(),
      /** For streams: the journal that the position belongs to, as reported by `tick`. */
      journal: z.string().max(256).optional(),
    }),
    answer: page(eventSchema),
    gives: [eventStreamType],
  },
  queues: {
    method: "GET",
    path: "/v1/queues",
    may: may.view,
    summary: "Queues",
    query: listQuery(pageQuery),
    answer: page(queueSchema),
  },
  queue: {
    method: "GET",
    path: "/v1/queues/:queue",
    may: may.viewOwn,
    summary: "One queue",
    params: z.object({ queue: name }),
    answer: queueDetailSchema,
  },
  setQueue: {
    method: "PATCH",
    path: "/v1/queues/:queue",
    may: [...may.operate, "app"],
    only: "An app may change only the queues that its token lists.",
    summary: "Change a queue: weight, limits, rate, retention, stall bound, pause",
    params: z.object({ queue: name }),
    body: z.strictObject({
      weight: z.int().min(1).max(limits.queueWeightMax).optional(),
      runningMax: z.int().min(0).optional(),
      queuedMax: z.int().min(0).optional(),
      /** It can also be a string such as "100/1m". Null removes the rate. */
      rate: z
        .union([rateSchema, z.string().max(64)])
        .nullable()
        .optional(),
      /** Ended jobs are deleted after this long. Null leaves that to the archive's limits. */
      keepMs: keep.nullable().optional(),
      /** The same for failed jobs. With null they follow `keepMs`. */
      keepFailedMs: keep.nullable().optional(),
      /** How long due work may go without advancing before the status is bad. Null restores ten minutes. */
      stallAfterMs: z
        .int()
        .min(pastLimits.stallMs)
        .max(pastLimits.stallAfterMaxMs)
        .nullable()
        .optional(),
      paused: z.boolean().optional(),
      pausedReason: reason,
    }),
    answer: queueSchema,
  },
  ...flowRoutes,
  ...stepRoutes,
  ...streamRoutes,
  ...enqueueRoutes,
  ...dataRoutes,
  ...cacheRoutes,
  ...resumeRoutes,
  ...serviceRoutes,
  ...appRoutes,
  ...topicRoutes,
  ...limitRoutes,
  ...scheduleRoutes,
  ...tenantRoutes,
  ...hookRoutes,
  ...poolRoutes,
  ...drillRoutes,
  ...whatIfRoutes,
  ...pictureRoutes,
  ...summaryRoutes,
  ...incidentRoutes,
  ...tokenRoutes,
} as const satisfies Record<string, Route>;

export type RouteName = keyof typeof routes;
/** The WebSocket between masters. */
export const peerPath = "/v1/peer";
