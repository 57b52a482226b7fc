// The schemas that validate a submitted job and fill in its defaults.

import { z } from "zod";
import { isFileName } from "./data/values.ts";
import { concurrencyKey, hash, jobRef, labels, milliseconds, name } from "./fields.ts";
import { limits } from "./limits.ts";
import { backoffMaxDefaultMs, failureModes, overlaps, uniqueScopes } from "./model.ts";
import { backoffWith, defaultBackoff } from "./model/backoff.ts";
import type { FieldName } from "./model/job-fields.ts";
import { plainNames } from "./model/job-options.ts";
import { unlimitedAttempts } from "./model/unlimited-attempts.ts";
import { taskUsesSchema } from "./limit-schemas.ts";

export const rateSchema = z.strictObject({
  count: z.int().min(1).max(limits.rateCountMax),
  perMs: z.int().min(1).max(limits.ratePeriodMaxMs),
});

export const amountsSchema = z.record(
  name,
  z
    .int()
    .min(0)
    .max(10 ** 12),
);

export const needsSchema = z.strictObject({
  /** Thousandths: {cpu: 1000, memory: 512000 (MiB), gpu: 1000}. */
  amounts: amountsSchema
    // Otherwise an unlimited number of tasks could run on one worker.
    .refine((all) => Object.values(all).some((amount) => amount > 0), "at least one amount above 0")
    .default({ cpu: 1000 }),
  required: labels.default({}),
  preferred: labels.default({}),
});

const commandFileSchema = z.strictObject({
  hash,
  size: z.int().min(0),
  encoding: z.enum(["json", "bytes", "tar"]).default("bytes"),
  name: z.string().max(512).refine(isFileName, 'a relative path without ".."'),
  executable: z.boolean().optional(),
  shared: z.boolean().optional(),
});

const argvSchema = z.array(z.string().max(limits.argumentCharsMax)).min(1).max(limits.argumentsMax);

/** The master adds each layer's hash, and checks the limits. */
export const environmentSchema = z.strictObject({
  layers: z
    .array(
      z.strictObject({
        name,
        files: z.array(commandFileSchema).default([]),
        prepare: argvSchema.optional(),
        timeoutMs: milliseconds.min(1).optional(),
        local: z
          .strictObject({
            packages: z.record(z.string().max(214), z.string().max(4_096)),
            digest: z.string().max(128),
          })
          .optional(),
      }),
    )
    .min(1),
  revision: z.string().min(1).max(255).optional(),
});

export const codeSchema = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("function"), bundle: hash }),
  z.strictObject({
    kind: z.literal("command"),
    argv: argvSchema,
    env: z.record(z.string(), z.string()).default({}),
    stdin: z.enum(["none", "input"]).default("none"),
    fill: z.literal("fields").optional(),
    cwd: z.string().min(1).max(4_096).optional(),
    pieces: z
      .array(z.strictObject({ hash, size: z.int().min(1).max(limits.payloadBytesMax) }))
      .max(limits.stdinPiecesMax)
      .optional(),
    files: z.array(commandFileSchema).max(limits.commandFilesMax).optional(),
  }),
]);

const { attemptsMax, callerIdCharsMax, priorityMax } = limits;

export const retryFields = {
  attempts: z.int().min(1).max(attemptsMax),
  backoffMs: milliseconds,
  backoffMaxMs: milliseconds,
  backoffListMs: z.array(milliseconds).min(1).max(limits.backoffListMax).readonly().optional(),
  finalErrors: z.array(z.string().max(limits.nameCharsMax)).max(limits.finalErrorsMax),
  memoryMax: z
    .int()
    .min(1)
    .max(10 ** 12)
    .optional(),
};

const retryShape = {
  attempts: retryFields.attempts.default(1),
  backoffMs: milliseconds.default(1_000),
  backoffMaxMs: milliseconds.optional().meta({
    default: backoffMaxDefaultMs,
    description: "The maximum backoff. If omitted, it is at least backoffMs.",
  }),
  backoffListMs: retryFields.backoffListMs.meta({
    description: "The delay after each failure; the last one repeats. It overrides backoffMs.",
  }),
  finalErrors: retryFields.finalErrors.default([]),
};

const retrySchema = z
  .strictObject({ ...retryShape, memoryMax: retryFields.memoryMax })
  .transform(withBackoffMax);

const undoRetrySchema = z
  .strictObject({
    ...retryShape,
    attempts: z
      .int()
      .min(1)
      .refine(
        (attempts) => attempts <= attemptsMax || attempts === unlimitedAttempts,
        `at most ${attemptsMax}, or unlimited`,
      )
      .default(1)
      .meta({ description: `At most ${attemptsMax}, or ${unlimitedAttempts} for no limit.` }),
  })
  .refine(
    ({ attempts, backoffMs, backoffMaxMs, backoffListMs }) =>
      attempts !== unlimitedAttempts ||
      ((backoffListMs?.at(-1) ?? backoffMs) > 0 && backoffMaxMs !== 0),
    "a policy with a backoff above 0, because its attempts are unlimited",
  )
  .transform(withBackoffMax);

function withBackoffMax<Given extends z.output<z.ZodObject<typeof retryShape>>>(given: Given) {
  const { attempts, backoffMs, backoffMaxMs, backoffListMs, ...rest } = given;
  const backoff = backoffWith(defaultBackoff, { backoffMs, backoffMaxMs, backoffListMs });
  return { attempts, ...backoff, ...rest };
}

export const concurrencySchema = z.strictObject({
  key: concurrencyKey,
  limit: z.int().min(1).max(limits.concurrencyMax),
  rate: rateSchema.optional(),
  hold: z.boolean().optional(),
});

export const keySourceSchema = z.strictObject({
  from: z.string().min(1).max(100),
  prefix: z.string().min(1).max(100).optional(),
});

/** Every stored spec has these fields, so a client that resubmits a spec may send them as null. */
const removedField = z
  .string()
  .nullable()
  .refine((value) => value === null, "was removed in Skein 0.12.0. Use a label instead")
  .default(null)
  .meta({ description: "Only a job from before 0.12.0 can have a value. Use a label." });

/** The compiler requires exactly the fields of `jobFields` that a client can set. */
export const jobSpecSchema = z.strictObject({
  /** The name of the task. */
  task: name,
  /** A function in an uploaded bundle, or a command. */
  code: codeSchema,
  /** The queue in which the tasks wait. */
  queue: name.default("default"),
  /** Higher priorities run first within a queue. */
  priority: z.int().min(-priorityMax).max(priorityMax).default(0),
  /** The resources that one attempt needs, in thousandths, and the labels that select its worker. */
  needs: needsSchema.default({ amounts: { cpu: 1000 }, required: {}, preferred: {} }),
  /** In milliseconds. 0 means no limit. */
  timeouts: z
    .strictObject({
      queuedMs: milliseconds.default(0),
      runMs: milliseconds.default(0),
      silenceMs: milliseconds.default(0),
    })
    .default({ queuedMs: 0, runMs: 0, silenceMs: 0 }),
  /** The retry policy for a failed task. */
  retry: retrySchema.prefault({
    attempts: 1,
    backoffMs: 1_000,
    backoffMaxMs: backoffMaxDefaultMs,
    finalErrors: [],
  }),
  /** What happens when a task fails permanently. "ask" holds it for a manual retry. */
  onFailure: z.enum(failureModes).default("continue"),
  /** Limits the attempts of all jobs that use the same key. */
  concurrency: concurrencySchema
    .refine(({ hold, limit }) => !hold || limit === 1, "an ordered key must have a limit of 1")
    .nullable()
    .default(null),
  /** Only the latest attempt's outcome counts. */
  fenced: z.boolean().default(false),
  /** The tasks wait at least this long after the submit. */
  delayMs: milliseconds.default(0),
  labels: labels.default({}),
  /** The jobs that must succeed first, or only finish if `on` is "ended". */
  after: z
    .array(
      z.strictObject({
        job: jobRef,
        mode: z.enum(["all", "each"]).default("all"),
        on: z.literal("ended").optional(),
      }),
    )
    .max(limits.dependenciesMax)
    .default([]),
  encoding: z.literal("json").default("json"),
  /** What happens to an open job whose client has stopped responding. A job that is opened without it is cancelled. */
  ifClientGone: z.enum(["close", "cancel"]).default("close"),
  namespace: name.default("default"),
  parent: removedField,
  group: removedField,
  /** Stores one copy of large results instead of two. */
  scratch: z.boolean().optional(),
  /** The jobs of one task with this name run one at a time. */
  unique: z.string().min(1).max(callerIdCharsMax).optional(),
  /** Which jobs share the `unique` name. The default is "task". */
  uniqueScope: z.enum(uniqueScopes).optional(),
  /** What happens while an earlier job with the same `unique` name has not ended. */
  overlap: z.enum(overlaps).optional(),
  /** With `unique`: the maximum time for which new jobs can postpone a run, counted from the first of those jobs. */
  delayMaxMs: milliseconds.optional(),
  /** All tasks start together and restart together. */
  gang: z.boolean().optional(),
  /** Up to this many attempts of a function run concurrently in one process, which `needs` then describes. */
  perSlot: z.int().min(2, "at least 2; omit it for 1").max(limits.perSlotMax).optional(),
  /** The tenants of one queue and priority are served round-robin. A child inherits the tenant of its parent. */
  tenant: z.string().min(1).max(callerIdCharsMax).optional(),
  /** The layers that a worker prepares, once, before it runs a task. */
  environment: environmentSchema.optional(),
  /** A task reuses the result of an identical task that was computed at most `ageMs` ago. */
  cache: z.strictObject({ ageMs: z.int().min(0) }).optional(),
  /** The function has an `undo`, which runs for each task that starts and does not succeed. */
  undo: z.boolean().optional(),
  /** The retry policy of the undo. Without it, the undo has the task's. */
  undoRetry: undoRetrySchema.optional(),
  /**
   * Replaces `tenant` or `concurrency.key` with the prefix and a top-level field of the inputs. All inputs must have
   * the same value in that field.
   */
  keysFrom: z.strictObject({ tenant: keySourceSchema, key: keySourceSchema }).partial().optional(),
  /** The limits that each attempt takes when it starts. */
  uses: taskUsesSchema.optional(),
} satisfies Record<Exclude<FieldName, FieldName<"master">>, z.ZodType>);

type Shape = typeof jobSpecSchema.shape;
type Optional<Field> = Field extends z.ZodDefault<infer Inner> ? z.ZodOptional<Inner> : Field;

/** The validators of these fields, optional and without their defaults. */
export function optionalShape<Name extends keyof Shape>(names: readonly Name[]) {
  const fields = names.map((field) => {
    const schema: z.ZodType = jobSpecSchema.shape[field];
    return [field, schema instanceof z.ZodDefault ? z.optional(schema.unwrap()) : schema];
  });
  // Object.fromEntries loses the key types.
  return Object.fromEntries(fields) as { [Field in Name]: Optional<Shape[Field]> };
}

export const plainShape = optionalShape(plainNames);

const priority = jobSpecSchema.shape.priority.unwrap().optional();

export const takesSchema = z.object({
  queues: z.array(name).min(1).max(limits.workerQueuesMax).optional(),
  priorityMin: priority,
  priorityMax: priority,
});

export type JobSpecInput = z.input<typeof jobSpecSchema>;

const resumeSchema = z.strictObject({
  elapsedMs: z.int().min(0).meta({
    description:
      "The time since the command started. A job that has ended since then may be shared.",
  }),
  inputsHash: hash.optional().meta({
    description: "The SHA-256 of all input lines. It is needed only after a skipped submit.",
  }),
});

export type Resume = z.output<typeof resumeSchema>;

/**
 * The body of POST /v1/jobs. As application/x-ndjson, the first line is this object without `inputs`, and
 * each following line is one input, kept verbatim.
 */
export const submitSchema = z.strictObject({
  spec: jobSpecSchema,
  /** An idempotency key. The same key and body return the same job for 24 hours. */
  key: z.string().min(1).max(callerIdCharsMax).optional(),
  inputs: z.array(z.unknown()).optional(),
  /** Leave the job open so that parts can be added. */
  open: z.boolean().default(false),
  /** A job that a task submits is its child, unless this is set. */
  outlive: z.boolean().optional(),
  /** With false, a job that a task submits does not inherit that task's tenant. */
  inheritsTenant: z.boolean().optional(),
  /** The hashes of stored payloads that the inputs reference. */
  payloads: z.array(hash).max(100_000).default([]),
  resume: resumeSchema.optional().meta({
    description:
      "Set by `skein map --resume`. The job stays open until it has its earlier results, so repeat the close while it is open.",
  }),
});

export type SubmitInput = z.input<typeof submitSchema>;
