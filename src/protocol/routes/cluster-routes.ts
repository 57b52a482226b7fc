// The routes about the cluster itself: its status, masters, events, workers and queues.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import {
  listQuery,
  milliseconds,
  name,
  page,
  pageQuery,
  reason,
  uncountedPage,
  flag,
  workerId,
} from "../fields.ts";
import { rateSchema } from "../job-spec.ts";
import { limits } from "../limits.ts";
import { pastLimits } from "../limits/past.ts";
import type { RouteSpecs } from "../route.ts";
import { mastersSchema } from "../masters/master-views.ts";
import {
  eventSchema,
  listedAttemptSchema,
  queueDetailSchema,
  queueSchema,
  statusSchema,
  versionSchema,
  workerDetailSchema,
  workerSchema,
} from "../views.ts";
import { eventStreamType } from "./content-types.ts";

const keep = z.int().min(limits.keepMsMin).max(limits.archiveMs);
const workerPath = z.object({ worker: workerId });

export const clusterRoutes = {
  version: {
    may: [...may.viewOwn, "worker", "gateway", "producer"],
    summary: "Versions",
    answer: versionSchema,
  },
  /** `skein doctor` uses this route to test whether large packets get through. */
  probe: {
    may: [...may.view, "worker", "gateway"],
    summary: "Send and receive padding to test the network; has no side effects",
    body: z.strictObject({
      padding: z.string().max(limits.probeBytesMax).default(""),
      answerBytes: z.int().min(0).max(limits.probeBytesMax).default(0),
    }),
    answer: z.object({ padding: z.string() }),
  },
  openapi: {
    may: may.view,
    summary: "This API as OpenAPI 3.1",
    answer: z.unknown(),
  },
  reference: {
    may: may.view,
    summary: "This API's reference page",
    gives: ["text/html"],
  },
  status: {
    may: may.view,
    summary: "A summary of the cluster's status",
    answer: statusSchema,
  },
  loginCode: {
    may: may.signIn,
    status: 201,
    summary: "A one-time code that opens the dashboard in a browser",
    body: z.strictObject({}).default({}),
    answer: z.object({ code: z.string(), url: z.string(), expires: z.string() }),
  },
  workers: {
    may: may.view,
    summary: "Workers",
    query: listQuery(pageQuery),
    answer: page(workerSchema),
  },
  worker: {
    may: [...may.view, "worker"],
    only: "A worker may read only its own record.",
    summary: "One worker",
    params: workerPath,
    answer: workerDetailSchema,
  },
  workerAttempts: {
    may: may.view,
    summary: "A worker's attempts: active ones, then finished ones, newest first",
    params: workerPath,
    query: listQuery(pageQuery),
    answer: uncountedPage(listedAttemptSchema),
  },
  cordonWorker: {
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
    may: may.operate,
    summary: "Remove a worker that is lost or has left",
    params: workerPath,
    /** Without `force`, the request fails if the worker may have the last copy of a needed blob. */
    query: z.object({ force: flag }),
    answer: z.object({ id: z.string(), done: z.literal(true) }),
  },
  drainWorker: {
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
    may: [...may.view, "gateway"],
    summary: "Masters as seen by the responding master; the leader has the most complete view",
    answer: mastersSchema,
  },
  stepDown: {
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
    may: may.view,
    summary: "Queues",
    query: listQuery(pageQuery),
    answer: page(queueSchema),
  },
  queue: {
    may: may.viewOwn,
    summary: "One queue",
    params: z.object({ queue: name }),
    answer: queueDetailSchema,
  },
  setQueue: {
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
      /** How long due work may go without progress before the status is bad. Null restores ten minutes. */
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
} as const satisfies Partial<RouteSpecs>;
