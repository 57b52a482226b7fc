// The routes that create jobs.

import { z } from "zod";
import { may } from "../access/may.ts";
import { submitSchema } from "../job-spec.ts";
import type { Route } from "../route.ts";
import { jobSchema } from "../views.ts";
import { waitQuery } from "./time-queries.ts";

const submittedSchema = jobSchema.extend({
  /** With `wait`, a job with a single task also has its `outcome`. */
  outcome: z.unknown().optional(),
  /** False if the idempotency key matched an existing job, and absent otherwise. */
  isNew: z.literal(false).optional(),
  /** With `overlap: "skip"`: this is the earlier job. Do not send it parts, and do not close it. */
  skipped: z.literal(true).optional(),
});

const groupedSubmitSchema = z.strictObject({
  /** The NDJSON body of a single submit. With the same text and key, either route finds the same job. */
  body: z.string(),
  /** The values of a single submit's headers. */
  idempotencyKey: z.string().optional(),
  traceparent: z.string().optional(),
});

export const submitRoutes = {
  submit: {
    method: "POST",
    path: "/v1/jobs",
    may: may.submit,
    status: 201,
    summary: "Submit a complete job, or open one for parts. ?wait=MS waits for the job to end.",
    query: z.object({ wait: waitQuery.optional() }),
    body: submitSchema,
    takes: ["application/json", "application/x-ndjson"],
    answer: submittedSchema,
  },
  submitJobs: {
    method: "POST",
    path: "/v1/jobs:submit",
    may: may.submit,
    summary: "Submit several small jobs in one request; each gets its own job or its own problem",
    body: z.strictObject({ submits: z.array(groupedSubmitSchema).max(100) }),
    answer: z.object({
      items: z.array(
        z.object({ job: submittedSchema.optional(), problem: z.unknown().optional() }),
      ),
    }),
  },
} as const satisfies Record<string, Route>;
