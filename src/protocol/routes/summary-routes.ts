// The routes that aggregate many jobs or attempts. The size of their responses does not depend on how many there are.

import { z } from "zod";
import { may } from "../access/may.ts";
import { jobUseSchema } from "../compute/use-view.ts";
import { flag, jobRef, listQuery, pageQuery } from "../fields.ts";
import type { RouteSpecs } from "../route.ts";
import { jobCountsSchema, jobErrorsSchema, queueActivitySchema } from "../summary-views.ts";

export const summaryRoutes = {
  jobCounts: {
    may: may.viewOwn,
    summary:
      "The number of jobs that match a filter, by state; phases=true also counts them by phase",
    query: listQuery({ filter: pageQuery.filter, phases: flag }),
    answer: jobCountsSchema,
  },
  jobErrors: {
    may: may.viewOwn,
    summary: "The failed jobs that match a filter, grouped by error",
    query: listQuery({ filter: pageQuery.filter }),
    answer: jobErrorsSchema,
  },
  jobUse: {
    may: may.viewOwn,
    summary: "The CPU and memory that a job's attempts have used, with advice on its needs",
    params: z.object({ job: jobRef }),
    answer: jobUseSchema,
  },
  queueActivity: {
    may: may.view,
    summary: "Submitted and finished jobs and queue backlogs, over 15 minutes or 24 hours",
    query: z.strictObject({
      /** Comma-separated names. Defaults to all queues. */
      queues: z.string().min(1).optional(),
      span: z.enum(["15m", "24h"]).default("15m"),
    }),
    answer: queueActivitySchema,
  },
} as const satisfies Partial<RouteSpecs>;
