// The options that a caller gives for a named job. They have no defaults, because the task's definition has those.

import { z } from "zod";
import { labels, milliseconds, name } from "../fields.ts";
import {
  amountsSchema,
  concurrencySchema,
  jobSpecSchema,
  optionalShape,
  plainShape,
  retryFields,
} from "../job-spec.ts";
import { limits } from "../limits.ts";
import type { FieldName } from "../model/job-fields.ts";
import { durationOptions } from "../model/job-options.ts";

const { shape } = jobSpecSchema;
const { tenant, ...otherPlain } = plainShape;

/**
 * Its result is a `GivenOptions`. `givenSpec` in options/policy-spec.ts builds its input from what users write. Do not
 * reorder the fields: a schedule stores the result, and compares its JSON when it is set again.
 */
export const givenSchema = z
  .strictObject({
    queue: shape.queue.unwrap(),
    priority: shape.priority.unwrap(),
    needs: z
      .strictObject({ amounts: amountsSchema, required: labels, preferred: labels })
      .partial(),
    timeouts: z
      .strictObject({ queuedMs: milliseconds, runMs: milliseconds, silenceMs: milliseconds })
      .partial(),
    retry: z.strictObject(retryFields).partial(),
    onFailure: shape.onFailure.unwrap(),
    concurrency: concurrencySchema.partial().nullable(),
    fenced: z.boolean(),
    ...optionalShape(durationOptions.map(({ field }) => field)),
    labels,
    after: shape.after.unwrap(),
    encoding: shape.encoding.unwrap(),
    ifClientGone: shape.ifClientGone.unwrap(),
    namespace: shape.namespace.unwrap(),
    scratch: z.boolean(),
    tenant,
    ...otherPlain,
    gang: z.boolean(),
    /** With 1, each attempt gets a process of its own, whatever the definition says. */
    perSlot: z.int().min(1).max(limits.perSlotMax),
  } satisfies Record<GivenName, z.ZodType>)
  .partial();

type GivenName = FieldName<"submit" | "policy"> | "encoding" | "ifClientGone" | "namespace";

/** The `spec` of a submit by name, such as that of a child. The master finds the app by the task's name. */
export const namedSpecSchema = givenSchema.extend({
  task: name,
  code: z.strictObject({ kind: z.literal("app"), app: z.string().max(214).optional() }),
});
