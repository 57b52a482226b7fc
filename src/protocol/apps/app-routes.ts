// The routes that list and change apps, and their views.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import { batchSchema } from "./batch-schema.ts";
import { jobUseSchema, slotUseSchema } from "../compute/use-view.ts";
import { appLabel } from "../fields.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { manifestSchema } from "./manifest-schema.ts";
import { appActivitySchema } from "./task-activity.ts";

const labels = z.record(z.string(), z.string());

const versionSchema = lazyObject(() => ({
  version: z.string(),
  /** The ids of its workers that are neither lost nor gone. */
  workers: z.array(z.string()),
  /** The number of its tasks. */
  tasks: z.int(),
  /** When it was first seen, and when its last worker left. `left` is null while it has one. */
  seen: z.string(),
  left: z.string().nullable(),
}));

const retrySchema = lazyObject(() => ({
  attempts: z.int(),
  backoffMs: z.int(),
  backoffMaxMs: z.int(),
  /** The delay after each failure, if the backoff is a list. The two fields above are then its first and longest delay. */
  backoffListMs: z.array(z.int()).readonly().optional(),
  finalErrors: z.array(z.string()),
}));

const taskSchema = lazyObject(() => ({
  name: z.string(),
  /** The version whose definition holds for this name. */
  version: z.string(),
  /** False for a task that was removed, and is listed only because its jobs wait. */
  offered: z.boolean(),
  /** Set if hosted workers have run that version. They ignore `perSlot` and the amounts in `needs`. */
  hosted: z.literal(true).optional(),
  /** The number of workers that have it. */
  workers: z.int(),
  /** Its tasks that are ready and wait for a worker. */
  ready: z.int(),
  queue: z.string(),
  priority: z.int(),
  /** Amounts are in thousandths. */
  needs: z.object({ amounts: z.record(z.string(), z.int()), required: labels, preferred: labels }),
  timeouts: z.object({ queuedMs: z.int(), runMs: z.int(), silenceMs: z.int() }),
  /** For an undo, `attempts` is 2147483647 if they are unlimited. */
  retry: retrySchema.extend({ memoryMax: z.int().optional() }),
  /** The retry policy of its undo, if that has its own. Here too, 2147483647 attempts mean no limit. */
  undoRetry: retrySchema.optional(),
  concurrency: z
    .object({
      key: z.string(),
      limit: z.int(),
      rate: z.object({ count: z.int(), perMs: z.int() }).optional(),
      hold: z.boolean().optional(),
    })
    .nullable(),
  perSlot: z.int(),
  /** Set if it takes its inputs in batches. */
  batch: batchSchema.optional(),
}));

const appSchema = lazyObject(() => ({
  name: z.string(),
  /** The version that new jobs and new attempts take their policy from. */
  current: z.string(),
  /** Newest first. */
  versions: z.array(versionSchema),
  /** Sorted by name. */
  tasks: z.array(taskSchema),
  /** The busiest slot of the last hour, for each group of tasks that share slots. Only the leader knows them. */
  slots: z
    .array(
      jobUseSchema
        .pick({ advice: true, ranOutOfMemory: true })
        .extend({ tasks: z.array(z.string()), slot: slotUseSchema }),
    )
    .optional(),
}));
export type AppView = z.infer<typeof appSchema>;

export const appRoutes = {
  apps: {
    may: may.view,
    summary: "The apps that workers have loaded, with their versions and tasks, sorted by name",
    answer: z.object({ items: z.array(appSchema) }),
  },
  appActivity: {
    may: may.view,
    summary: "The rate, failures, backlog, wait and run times of named tasks, worst first",
    query: z.strictObject({
      /** Defaults to all apps. */
      app: appLabel.optional(),
      span: z.enum(["15m", "24h"]).default("15m"),
      limit: z.coerce
        .number()
        .int()
        .min(0)
        .max(limits.activeTasksMax)
        .default(limits.activeTasksMax),
    }),
    answer: appActivitySchema,
  },
  declareTasks: {
    may: [...may.operate, "app", ...may.attempt],
    only: "A task token may define tasks only for the app of its own task.",
    summary: "Define the tasks that no worker has yet, so that their jobs can wait for a deploy",
    params: z.object({ app: appLabel }),
    body: manifestSchema.pick({ tasks: true }),
    /** The names whose definitions this request has changed. */
    answer: z.object({ declared: z.array(z.string()) }),
  },
  removeApp: {
    may: may.operate,
    summary: "Remove an app's versions that have no workers, which releases their task names",
    params: z.object({ app: appLabel }),
    answer: z.object({ name: z.string(), removed: z.array(z.string()) }),
  },
} as const satisfies Partial<RouteSpecs>;
