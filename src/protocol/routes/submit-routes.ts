// The routes that create jobs, and the one that waits for many.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import { jobIdPattern } from "../ids.ts";
import { submitSchema } from "../job-spec.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { jobSchema } from "../views.ts";
import { waitQuery } from "./time-queries.ts";

const submittedSchema = lazyObject(() => ({
  ...jobSchema.shape,
  /** With `wait`, a job with a single task also has its `outcome`. */
  outcome: z.unknown().optional(),
  /** False if another call has created the job, and absent otherwise. */
  isNew: z.literal(false).optional(),
  /** With `overlap: "skip"`: this is the earlier job. Do not send it parts, and do not close it. */
  skipped: z.literal(true).optional(),
  /** With `resume` and `skipped`. It is absent if the inputs could not be compared yet. */
  hasSameInputs: z.boolean().optional(),
}));

const groupedSubmitSchema = z.strictObject({
  /** The NDJSON body of a single submit. With the same text and key, either route finds the same job. */
  body: z.string(),
  /** The values of a single submit's headers. */
  idempotencyKey: z.string().optional(),
  traceparent: z.string().optional(),
});

const pass = z.string().optional().meta({
  description: "The calling attempt's task token. Defaults to the request's token.",
});

/** An invalid name or id matches no job, so it does not fail the other waits of its request. */
const namedWaitSchema = z
  .strictObject({
    task: z.string(),
    id: z.string(),
    waits: z.literal(false).optional().meta({ description: "Reports the current state instead." }),
  })
  .meta({
    description: "A named job. Its line includes the result. Producers may list only these.",
  });

/** A member's job is validated later, so that an invalid member does not fail the others. */
const memberSchema = groupedSubmitSchema.omit({ body: true }).extend({
  base: z.int().min(0).meta({ description: "The index of its spec in `specs`." }),
  head: z.unknown().meta({
    description:
      "The body of a single submit without `inputs`. The fields of its `spec` override those of the base spec.",
  }),
  lines: z.string().meta({ description: "One line of JSON per input." }),
  waits: z
    .boolean()
    .optional()
    .meta({ description: "If false, ?wait does not wait for this job." }),
  pass,
});

const step = z.string().min(1).max(limits.stepNameCharsMax).optional().meta({
  description: `With a task token: the step that submits, or "." outside of steps. Only that step can reuse the child.`,
});

const jobId = z.string().regex(jobIdPattern, "a full job id");
const linesType = "application/x-ndjson";

export const submitRoutes = {
  submit: {
    may: may.createJobs,
    status: 201,
    summary: "Submit a complete job, or open one for parts. ?wait=MS waits for the job to finish.",
    query: z.object({
      wait: waitQuery.optional(),
      ifClientGone: z.enum(["close", "cancel"]).optional().meta({
        description:
          "Overrides the field of the spec. Unlike the body, it may differ when a key is reused.",
      }),
      step,
      claimOnly: z.literal("1").optional().meta({
        description:
          "With a task token: fails with `replay_diverged` instead of creating a new child.",
      }),
      rank: z.coerce.number().int().min(0).optional().meta({
        description:
          "With a task token: among the equal children of earlier attempts, one with the same rank is preferred.",
      }),
      receipt: z
        .string()
        .regex(/^[\da-f]{16}$/)
        .optional()
        .meta({
          description:
            "With a task token and `outlive`: the job's id is recorded under this key among the task's steps.",
        }),
    }),
    body: submitSchema,
    takes: ["application/json", "application/x-ndjson"],
    answer: submittedSchema,
  },
  submitJobs: {
    may: may.createJobs,
    summary:
      "Submit several small jobs in one request; each succeeds or fails independently. With ?wait=MS the response has one line per submit, and another when its job finishes.",
    isBatch: true,
    query: z.object({ wait: waitQuery.optional(), step }),
    body: z
      .strictObject({
        submits: z.array(groupedSubmitSchema).max(limits.groupMembersMax).optional(),
        specs: z.array(z.unknown()).max(limits.groupMembersMax).optional(),
        members: z.array(z.compile(memberSchema)).max(limits.groupMembersMax).optional(),
      })
      .refine(({ submits, members }) => !submits !== !members, "specify either submits or members"),
    gives: [linesType],
    answer: z.object({
      items: z.array(
        z.object({ job: submittedSchema.optional(), problem: z.unknown().optional() }),
      ),
    }),
  },
  waitJobs: {
    may: [...may.viewOwn, "producer"],
    summary: "Stream one line per job as each finishes, for up to ?wait=MS",
    query: z.object({ wait: waitQuery.optional() }),
    body: z.strictObject({
      jobs: z
        .array(z.union([jobId, z.strictObject({ job: jobId, pass }), namedWaitSchema]))
        .max(limits.waitJobsMax),
      takeOver: z.string().max(64).optional().meta({
        description:
          "The `stream` of an earlier response. That stream is closed, and this one takes over its jobs for the rest of its timeout.",
      }),
    }),
    gives: [linesType],
  },
} as const satisfies Partial<RouteSpecs>;
