// The routes that sum up many jobs. Their responses do not grow with the number of jobs.

import { z } from "zod";
import { may } from "../access/may.ts";
import { listQuery, pageQuery } from "../fields.ts";
import type { Route } from "../route.ts";
import { jobCountsSchema, jobErrorsSchema, queueActivitySchema } from "../summary-views.ts";

const query = listQuery({ filter: pageQuery.filter });

export const summaryRoutes = {
  jobCounts: {
    method: "GET",
    path: "/v1/jobs:counts",
    may: may.view,
    summary: "The number of jobs that match a filter, by state",
    query,
    answer: jobCountsSchema,
  },
  jobErrors: {
    method: "GET",
    path: "/v1/jobs:errors",
    may: may.view,
    summary: "The failed jobs that match a filter, grouped by their errors",
    query,
    answer: jobErrorsSchema,
  },
  queueActivity: {
    method: "GET",
    path: "/v1/queues:activity",
    may: may.view,
    summary: "Submitted and ended jobs and the backlog of queues, over 15 minutes or 24 hours",
    query: z.strictObject({
      /** Comma-separated names. Defaults to all queues. */
      queues: z.string().min(1).optional(),
      span: z.enum(["15m", "24h"]).default("15m"),
    }),
    answer: queueActivitySchema,
  },
} as const satisfies Record<string, Route>;
