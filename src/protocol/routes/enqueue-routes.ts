// The routes that enqueue jobs by name, and that find and change them by their callers' ids.

import { z } from "zod";
import { may } from "../access/may.ts";
import { callerPath, jobRef, labels, name, reason, taggedField } from "../fields.ts";
import { jobIdPattern } from "../ids.ts";
import { jobSpecSchema, keySourceSchema, plainShape } from "../job-spec.ts";
import { limits } from "../limits.ts";
import { jobStates } from "../model.ts";
import { durationOptions, recordOf, type OptionRow } from "../model/job-options.ts";
import type { RouteSpecs } from "../route.ts";
import { waitQuery } from "./time-queries.ts";
import { waiterQuery } from "./waiter-query.ts";
import { jobSchema } from "../views.ts";

const at = z.string().meta({
  description:
    'A time with a zone, such as "2027-03-01T09:00:00Z", or "now". A time in the past means now.',
});
const priority = jobSpecSchema.shape.priority.unwrap();
const duration = z.union([z.string(), z.number()]);
const option = (description: string) => z.looseObject({}).meta({ description });
const dependency = jobSpecSchema.shape.after.unwrap().element;

type OptionName =
  | OptionRow<{ source: "submit" | "policy" }>["name"]
  | "input"
  | "id"
  | "reuseId"
  | "callKey"
  | "keepFirst"
  | "at"
  | "traceparent";

/** The fields of a call that a task makes. */
export const senderFields = {
  sender: name.optional().meta({
    description: "Set by workers: the id of the job whose running task makes this call.",
  }),
  senderTenant: plainShape.tenant.meta({
    description: "Set by workers: that job's tenant, which applies if the new job has no other.",
  }),
};

/**
 * This schema only documents a member. The handler validates each member separately, so that an invalid one does not fail
 * the others.
 */
export const enqueuedJobSchema = z
  .strictObject({
    input: z.unknown().meta({ description: "Any JSON value. Defaults to null." }),
    id: z.union([z.string(), z.int()]).meta({
      description:
        "A caller-assigned id. While the job is retained, an equal enqueue returns that job. Another input, tenant or time is a conflict, and so is a cancelled job. Without an id, a repeated request creates a second job, unless it has an Idempotency-Key.",
    }),
    reuseId: z.boolean().meta({
      description: "If the job that has this id has finished, a new job takes over the id.",
    }),
    callKey: name.meta({
      description:
        "Only for reuseId: a key that is unique to this call. A repeat with the same key returns its job even if that has finished.",
    }),
    keepFirst: z.boolean().meta({
      description:
        "Returns the job that has this id instead of a conflict, unless it belongs to another tenant.",
    }),
    at,
    ...recordOf(durationOptions, "name", ({ description }) => duration.meta({ description })),
    labels,
    ...plainShape,
    after: z.array(z.union([jobRef, dependency])),
    traceparent: z.string().meta({ description: "Overrides the request header." }),
    queue: name,
    priority,
    needs: option('For example, {"cpu": 2, "memory": "1GiB"}.'),
    timeouts: option('For example, {"run": "10m"}.'),
    retry: option(
      'For example, {"attempts": 5, "backoff": "10s"} or {"attempts": 5, "backoff": ["10s", "1m", "1h"]}.',
    ),
    concurrency: option(
      'For example, {"key": "stripe", "limit": 5, "rate": "100/1s"} or {"key": "account-7", "hold": true}.',
    ),
    onFailure: z.enum(["continue", "stop", "hold", "ask"]),
    fenced: z.boolean(),
    scratch: z.boolean(),
    gang: z.boolean(),
    perSlot: z.int(),
  } satisfies Record<OptionName, z.ZodType>)
  .partial()
  .extend({
    seed: name.optional().meta({
      description:
        "Set by workers, and never used for other work. A job with the same task, id and seed has the same step keys.",
    }),
    ...senderFields,
    tagged: taggedField,
    converted: z.string().optional().meta({
      description:
        "Set by the SDK if it has converted the input, and says where. The job is refused unless its task has an input schema.",
    }),
    task: name,
  });

/** A member that publishes a message. */
export const messageSchema = enqueuedJobSchema
  .pick({
    input: true,
    keepFirst: true,
    tenant: true,
    labels: true,
    at: true,
    delay: true,
    traceparent: true,
    tagged: true,
    seed: true,
    sender: true,
    senderTenant: true,
  })
  .extend({
    topic: name.meta({ description: "Each task that subscribes to this topic gets one job." }),
    id: enqueuedJobSchema.shape.id.meta({
      description:
        "A caller-assigned id. While any job of the message is retained, an equal message creates nothing. Another input, tenant or time is a conflict.",
    }),
  });

const publishedSchema = z.object({
  id: z.string(),
  /** False if the id was published already. */
  created: z.boolean(),
  tenantFrom: keySourceSchema.optional(),
});

const enqueuedSchema = z.object({
  id: z.string(),
  jobId: z.string(),
  /** False if the id had a job already. */
  created: z.boolean(),
  state: z.enum(jobStates),
  /** With `overlap: "skip"`: this is the earlier job of the `unique` name, and the given id remains unused. */
  skipped: z.literal(true).optional(),
  /** The task of that earlier job, if it has a caller's id. `id` is then that id. */
  task: z.string().optional(),
  tenantFrom: keySourceSchema.optional().meta({
    description: "Only for a job with a `seed`: the field of its input that has its tenant.",
  }),
});
export type EnqueuedView = z.infer<typeof enqueuedSchema>;

const changeSchema = z
  .strictObject({ at: at.optional(), priority: priority.optional() })
  .refine((body) => (body.at ?? body.priority) !== undefined, "specify at, priority or both");

/** The options of a retry. `again` is accepted only for a named job. */
export const force = z.boolean().optional().meta({
  description:
    "Accepts the risks of a refusal that has `needsForce`, such as reversing a cancel or repeating a step with `once`.",
});
export const namedRetryFields = {
  force,
  /** The new job repeats the steps that the old one had finished. It still gets the events, unless it was undone. */
  fromStart: z.boolean().optional(),
  /** Also reruns a job that has succeeded, from the beginning. */
  again: z.boolean().optional(),
  /** Runs this step or wait again. Its records and all later ones are discarded, except events. */
  from: z.string().min(1).max(limits.stepNameCharsMax).optional(),
  /** What to do with the steps that succeeded after `from`. It is required if there are any. */
  later: z.enum(["keep", "repeat"]).optional(),
};

const resultQuery = z.object({
  wait: waitQuery.optional(),
  plain: z.literal("true").optional().meta({
    description:
      "Returns a Map or Set as an array, and a bigint or bytes as a string, without type tags.",
  }),
  encoded: z.literal("true").optional().meta({
    description:
      "Returns a result that has tags or dates as JSON text in `encoded`, in place of `result`.",
  }),
});
const resultSchema = z.object({
  jobId: z.string(),
  state: z.enum(jobStates),
  result: z.unknown().optional(),
  encoded: z.string().optional(),
  error: z.unknown().optional(),
  parked: z.object({ job: z.string(), message: z.string(), hint: z.string() }).optional().meta({
    description:
      "The job, or a descendant that it waits for, is parked, and no live version is left to try it.",
  }),
});

const mayRead = [...may.viewOwn, "producer"] as const;

export const enqueueRoutes = {
  enqueue: {
    may: may.produce,
    summary:
      "Enqueue jobs by task name or publish messages, in order; each succeeds or fails independently",
    isBatch: true,
    body: z.strictObject({
      jobs: z.array(z.union([enqueuedJobSchema, messageSchema])).max(limits.enqueueJobsMax),
    }),
    answer: z.object({
      items: z.array(
        z.union([enqueuedSchema, publishedSchema, z.object({ problem: z.unknown() })]),
      ),
    }),
  },
  namedJob: {
    may: mayRead,
    summary:
      "The job with this caller-assigned id; ?wait=MS waits up to that long for it to finish",
    params: callerPath,
    query: z.object({ wait: waitQuery.optional() }),
    answer: jobSchema,
  },
  namedResult: {
    may: mayRead,
    summary: "The job's state, with its result or error; ?wait=MS waits for it to finish",
    params: callerPath,
    query: resultQuery.extend({
      ...waiterQuery.shape,
      job: z.string().regex(jobIdPattern).optional().meta({
        description: "Reads this job, even if another one has taken over its caller-assigned id.",
      }),
    }),
    answer: resultSchema.extend({
      watched: z.literal(true).optional().meta({
        description:
          "The wait could become part of a deadlock, which is detected only if the request is repeated.",
      }),
    }),
  },
  namedResults: {
    may: mayRead,
    summary:
      "The states and results of many named jobs, in order; ?wait=MS waits until at least one has finished",
    query: resultQuery,
    body: z.strictObject({ jobs: z.array(callerPath.strict()).max(limits.namedResultsMax) }),
    answer: z.object({
      items: z.array(
        resultSchema.nullable().meta({
          description:
            "Null if the job is missing, or its result is large or cannot be read. Request that job individually.",
        }),
      ),
    }),
  },
  cancelNamedJob: {
    may: may.produce,
    summary: "Cancel the job with this caller-assigned id",
    params: callerPath,
    body: z.strictObject({ reason }).default({}),
    answer: jobSchema,
  },
  retryNamedJob: {
    may: may.produce,
    summary: "Retry the job with this caller-assigned id, as a new job that takes over the id",
    params: callerPath,
    query: z.object({
      waiter: z.string().optional().meta({
        description:
          "The id of the job that is asking. A pending undo then gives `conflict` instead of `stalled`.",
      }),
    }),
    body: z.strictObject(namedRetryFields).default({}),
    answer: jobSchema,
  },
  changeNamedJob: {
    may: may.produce,
    summary:
      "Change the time or priority of the job with this caller-assigned id, unless it is running",
    params: callerPath,
    body: changeSchema,
    answer: jobSchema,
  },
  changeJob: {
    may: may.produce,
    only: "Only a named job can be changed.",
    summary: "Change the time or priority of a named job, unless it is running",
    params: z.object({ job: jobRef }),
    body: changeSchema,
    answer: jobSchema,
  },
} as const satisfies Partial<RouteSpecs>;
