// The schemas that validate a worker's manifest and a hosted worker's limits, and fill in the defaults of tasks.

import { z } from "zod";
import { appLabel, name } from "../fields.ts";
import { jobSpecSchema } from "../job-spec.ts";
import { batchSchema } from "./batch-schema.ts";
import { limits } from "../limits.ts";
import type { FieldName } from "../model/job-fields.ts";

declare const TextEncoder: new () => { encode(text: string): Uint8Array };

export const manifestTaskSchema = jobSpecSchema
  .pick({
    queue: true,
    priority: true,
    needs: true,
    timeouts: true,
    retry: true,
    onFailure: true,
    concurrency: true,
    fenced: true,
    scratch: true,
    gang: true,
    perSlot: true,
    undo: true,
    undoRetry: true,
    keysFrom: true,
    uses: true,
  } satisfies Record<FieldName<"policy"> | "undo" | "undoRetry" | "keysFrom" | "uses", true>)
  .extend({
    name,
    batch: batchSchema.strict().optional(),
    statedDefaults: z
      .array(z.enum(["queue", "priority"]))
      .max(2)
      .optional(),
    hasSchema: z.literal(true).optional(),
    subscribe: name.optional(),
    sharesTopic: z.literal(true).optional(),
  });

const concurrencyLimits = z
  .record(name, z.int().min(0).max(limits.placesMax))
  .refine(
    (all) => Object.keys(all).length <= limits.placeLimitsMax,
    `at most ${limits.placeLimitsMax} limits`,
  );

export const hostedSchema = z.strictObject({ queues: concurrencyLimits, tasks: concurrencyLimits });

export const manifestSchema = z.strictObject({
  app: appLabel,
  version: appLabel,
  tasks: z
    .array(manifestTaskSchema)
    .min(1)
    .max(limits.manifestTasksMax, `an app can have at most ${limits.manifestTasksMax} tasks`)
    .refine((all) => new Set(all.map((task) => task.name)).size === all.length, "duplicate name")
    .refine(
      (all) => new TextEncoder().encode(JSON.stringify(all)).length <= limits.manifestBytesMax,
      `the names and settings of an app's tasks can total at most ${limits.manifestBytesMax} bytes`,
    ),
});
