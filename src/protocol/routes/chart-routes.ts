// The routes that supply data for charts. The master aggregates it, so responses do not grow with the number
// of tasks.

import { z } from "zod";
import { may } from "../access/may.ts";
import { jobRef } from "../fields.ts";
import {
  errorGroupsSchema,
  gridSchema,
  jobGraphSchema,
  overviewSchema,
  seriesSchema,
  streamSchema,
} from "../chart-views.ts";
import type { RouteSpecs } from "../route.ts";

const params = z.object({ job: jobRef });
const moment = z.coerce.number().int().min(0).max(Number.MAX_SAFE_INTEGER);

export const chartRoutes = {
  overview: {
    may: may.view,
    summary: "The cluster's health, load, and failures, at most half a second old",
    answer: overviewSchema,
  },
  series: {
    may: may.view,
    summary: "The last 15 minutes or 24 hours in 10-second intervals, as seen by this master",
    query: z.object({ span: z.enum(["15m", "24h"]).default("15m") }),
    answer: seriesSchema,
  },
  stream: {
    may: may.view,
    summary: "The task stream: a row per slot, a bar per attempt",
    params,
    query: z.object({
      /** Wall clock in ms. Defaults to the whole run. */
      from: moment.optional(),
      to: moment.optional(),
      /** If there would be more bars than this, the response has time cells instead. */
      bars: z.coerce.number().int().min(1).max(50_000).default(5_000),
    }),
    answer: streamSchema,
  },
  grid: {
    may: may.view,
    summary:
      "Task states, one byte per cell; tasks share a cell if there are more tasks than cells",
    params,
    query: z.object({ cells: z.coerce.number().int().min(1).max(100_000).default(10_000) }),
    answer: gridSchema,
  },
  errors: {
    may: may.viewOwn,
    summary: "Errors of a job's attempts, grouped by similarity",
    params,
    answer: errorGroupsSchema,
  },
  graph: {
    may: may.view,
    summary: "This job's dependencies and dependents",
    params,
    answer: jobGraphSchema,
  },
} as const satisfies Partial<RouteSpecs>;
