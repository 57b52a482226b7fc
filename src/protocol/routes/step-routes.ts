// The routes of steps and events.

import { z } from "zod";
import { may } from "../access/may.ts";
import { jobRef, milliseconds, taggedField } from "../fields.ts";
import { limits } from "../limits.ts";
import { eventOutcomes, stepTypes, valueAskTypes } from "../model/steps.ts";
import type { RouteSpecs } from "../route.ts";
import { isStepName, stepNameRule } from "../apps/step-name.ts";
import { stepsSchema } from "../apps/step-views.ts";
import { callerPath } from "../fields.ts";
import { waitQuery } from "./time-queries.ts";
import { limitAskSchema } from "../limit-schemas.ts";

const name = z.string().refine(isStepName, stepNameRule);
const task = z.coerce.number().int().min(0);
/** The bound keeps every time that a view derives from it a valid date. */
const elapsed = z.int().min(0).max(limits.stepWaitMaxMs);

const call = z
  .strictObject({
    code: z.string().max(64),
    after: z.int().min(0),
    cause: z
      .string()
      .max(limits.stepNameCharsMax + 16)
      .optional(),
    isConcurrent: z.literal(true).optional(),
    parent: name.optional(),
    inputs: z.string().max(64).optional(),
    tries: z.int().min(1).optional(),
    attempts: z.int().min(1).optional(),
    unusable: z.string().max(1_000).optional(),
    timing: z
      .strictObject({ attempt: z.int().min(0), afterMs: elapsed, runMs: elapsed })
      .optional(),
  })
  .optional();

const askSchema = z.union([
  z.strictObject({
    type: z.enum(valueAskTypes),
    mayWait: z.literal(true).optional(),
    name,
    value: z.string().max(limits.partBytesMax),
    call,
  }),
  z.strictObject({
    type: z.enum(["sleep", "wait"]),
    name,
    ms: milliseconds.optional(),
    at: z.int().min(0).optional(),
    call,
  }),
  z.strictObject({
    type: z.literal("backoff"),
    name,
    tries: z.int().min(1).optional(),
    backoff: z
      .strictObject({
        backoffMs: milliseconds.optional(),
        backoffMaxMs: milliseconds.optional(),
        backoffListMs: z
          .array(milliseconds)
          .min(1)
          .max(limits.backoffListMax)
          .readonly()
          .optional(),
      })
      .optional(),
    ms: milliseconds.optional(),
    ofKey: z.literal(true).optional(),
    call,
  }),
  limitAskSchema,
]);

const recordSchema = z.object({
  type: z.enum(stepTypes),
  name: z.string(),
  value: z.string(),
  call,
});

const event = {
  /** Any JSON but null, which `ctx.waitFor` returns for a timeout. It defaults to true. */
  value: z.unknown().optional(),
  keepFirst: z.boolean().optional().meta({
    description:
      "If the job has this event with another value, the outcome is `duplicate` instead of the error `conflict`.",
  }),
  tagged: taggedField,
};
const sentSchema = z.object({ outcome: z.enum(eventOutcomes) });

export const stepRoutes = {
  steps: {
    may: may.viewOwn,
    summary: "The steps, waits and events of a job's task",
    params: z.object({ job: jobRef }),
    query: z.strictObject({ task: task.default(0) }),
    answer: stepsSchema,
  },
  sendEvent: {
    may: may.changeOwn,
    only: "A submitter may change only its own jobs.",
    summary: "Send an event to a job, which reads it with ctx.waitFor",
    params: z.object({ job: jobRef, name }),
    /** `task` is needed only if the job has several. */
    body: z.strictObject({ ...event, task: z.int().min(0).optional() }).default({}),
    answer: sentSchema,
  },
  sendNamedEvent: {
    may: may.produce,
    summary: "Send an event to the named job with this caller-assigned id",
    params: callerPath.extend({ name }),
    body: z.strictObject(event).default({}),
    answer: sentSchema,
  },
  attemptSteps: {
    may: may.attempt,
    summary: "Record steps and waits of the attempt's task, and read its records",
    /** Without `add`, `wait` holds the request until there is a new record. */
    query: z.strictObject({ wait: waitQuery.optional() }),
    body: z.strictObject({
      /** The number of records that the attempt has read. */
      after: z.int().min(0),
      /** Counts the attempt's requests that have `add`, from 1. A repeat changes nothing. */
      request: z.int().min(0).default(0),
      add: z.array(askSchema).max(limits.stepsMax).default([]),
      /** It is ignored here, but a master of 0.11.0 withholds the newer types of records without it. */
      version: z.literal(2).optional(),
      /** A worker of 0.11.0 sends it when an attempt ends, and needs no records then. */
      review: z.looseObject({}).optional(),
      /** The last response had `mayLinger`. The request then also ends when that no longer holds. */
      mayLinger: z.literal(true).optional(),
    }),
    answer: z.object({
      /** All records that follow `after`. */
      records: z.array(recordSchema),
      /** A child may need what the attempt holds, so the attempt should suspend at once. */
      holdsUp: z.boolean(),
      /** A wait may end soon and nothing waits for the attempt's permit or key, so it need not suspend. */
      mayLinger: z.literal(true).optional(),
      /**
       * Only in a read of a long log. Records that were read earlier under the same `logId` are still a prefix of the
       * log.
       */
      logId: z.string().optional(),
      /** Says why the journal is full or failing. The attempt should begin no step meanwhile. */
      blocked: z.string().optional(),
      /**
       * The feature level, which determines how many steps a task can have. Set if `after` lies beyond the last record,
       * since 0.12.0.
       */
      featureLevel: z.int().optional(),
    }),
  },
  undoWork: {
    may: may.attempt,
    summary: "The outcome and records of the task that this attempt is undoing",
    answer: z.object({
      /** What its `ctx.stepKey` was derived from. */
      origin: z.object({
        seed: z.string(),
        task: z.int(),
        renewed: z
          .array(z.tuple([z.string(), z.int()]).readonly())
          .readonly()
          .optional(),
      }),
      state: z.enum(["failed", "cancelled"]),
      error: z.looseObject({ name: z.string(), message: z.string() }),
      records: z.array(recordSchema),
      /** Which steps may have run. */
      evidence: z.object({
        steps: z.array(z.string()).readonly(),
        gaps: z
          .array(z.object({ code: z.string(), once: z.array(z.string()).readonly() }))
          .readonly(),
      }),
    }),
  },
} as const satisfies Partial<RouteSpecs>;
