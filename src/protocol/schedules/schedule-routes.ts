// The routes for schedules, and their views.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import { exactTime } from "../units/time.ts";
import { callerName, hash, milliseconds, name, page, pageQuery, reason } from "../fields.ts";
import { jobSpecSchema } from "../job-spec.ts";
import { limits } from "../limits.ts";
import { endStates, overlaps } from "../model.ts";
import type { RouteSpecs } from "../route.ts";
import { jobSchema } from "../views.ts";
import { givenSchema } from "../apps/given-options.ts";
import { recordOf, refusedOptions } from "../model/job-options.ts";
import { enqueuedJobSchema, senderFields } from "../routes/enqueue-routes.ts";

const missed = z.enum(["last", "none"]);
const overlap = z.enum([...overlaps, "allow"]);

const zonedTime = z
  .string()
  .max(64)
  .refine(
    (text) => exactTime(text) !== undefined,
    "must be a time with a zone, such as 2027-03-01T01:30:00Z",
  );

const refusedFields = recordOf(refusedOptions("scheduled"), "field", () => true);
const refusedNames = recordOf(refusedOptions("scheduled"), "name", () => true);
const specSchema = jobSpecSchema.omit({ ...refusedFields, overlap: true });

export const scheduleSettingsSchema = z.strictObject({
  /** Specify either `cron` or `everyMs`. */
  cron: z.string().trim().min(1).max(limits.cronCharsMax).optional(),
  /** Only for `cron`. The default is UTC. */
  timezone: z.string().max(64).optional(),
  /** The interval, which is at least a second. */
  everyMs: milliseconds.optional(),
  /** No run is earlier than this. An interval is measured from it. */
  start: zonedTime.optional(),
  /** No run is later than this. */
  end: zonedTime.optional(),
  /** The schedule ends after it has created this many jobs. */
  runs: z.int().min(1).optional(),
  /** After a period without a leader, "last" coalesces all missed runs into one. */
  missed: missed.default("last"),
  /** What happens to a run while the previous one is unfinished. With "follow", it waits. */
  overlap: overlap.default("follow"),
  /** The settings of each run's job. Specify either `spec` or `task`. */
  spec: specSchema.optional(),
  /** The name of an app's task. Each run reads its current definition. */
  task: name.optional(),
  /** Only for `task`: settings that override the task's defaults. */
  options: givenSchema.omit({ ...refusedFields, overlap: true }).optional(),
  /** Instead of `options`: the same settings, written as in an enqueue. */
  enqueueOptions: enqueuedJobSchema
    .omit({ task: true, input: true, id: true, reuseId: true, callKey: true })
    .omit({ seed: true, sender: true, senderTenant: true })
    .omit({ keepFirst: true })
    .omit({ ...refusedNames, at: true, delay: true, overlap: true, traceparent: true })
    .optional(),
  /** Each run has one task for each input. The default is one task with the input null. */
  inputs: z.array(z.unknown()).min(1).optional(),
  /** Instead of `inputs`: the lines of a submit in NDJSON, which may refer to stored payloads. */
  lines: z.string().min(1).optional(),
  /** The hashes of the stored payloads that the lines refer to. */
  payloads: z.array(hash).max(100).default([]),
  ...senderFields,
});
type AnyInput = z.input<typeof scheduleSettingsSchema>;

export interface ScheduleInput extends Omit<AnyInput, "task" | "options" | "enqueueOptions"> {
  spec: z.input<typeof specSchema>;
}

/** The settings of a schedule that runs a task by its name. */
export interface NamedScheduleInput extends Omit<AnyInput, "spec"> {
  task: string;
}

export const scheduleSchema = lazyObject(() => ({
  name: z.string(),
  /** The owner, on whose behalf the jobs are submitted. */
  by: z.string(),
  cron: z.string().nullable(),
  timezone: z.string().nullable(),
  everyMs: z.int().nullable(),
  /** Set if the expression or time zone may not mean what its author intended. */
  warning: z.string().optional(),
  missed,
  overlap,
  start: z.string().optional(),
  end: z.string().optional(),
  runs: z.int().optional(),
  runsLeft: z.int().optional(),
  /** Set once it is past its end, or has completed all its runs. */
  ended: z.literal(true).optional(),
  paused: z.boolean(),
  pausedReason: z.string().nullable(),
  /** Set if it has stopped running although nobody has paused it. `hint` is the command to run next. */
  stopped: z.object({ why: z.string(), hint: z.string() }).optional(),
  ...jobSchema.pick({ task: true, kind: true, queue: true, labels: true }).shape,
  /** For a named task: its app. */
  app: z.string().optional(),
  /** As for a job. Only a request for one schedule has `argv`, `env` (the names) and `cwd`. */
  ...jobSchema.pick({ command: true, argv: true, env: true, cwd: true }).shape,
  /** The times of the next three runs. Empty if the schedule is paused or has ended. */
  next: z.array(z.string()),
  /** The newest run. `ended` is null while its job is unfinished. */
  last: z
    .object({ job: z.string(), scheduled: z.string(), ended: z.enum(endStates).nullable() })
    .nullable(),
  /** The runs that have failed since the last one that succeeded. */
  failures: z.int(),
  /** Set if the last due run did not create a job. */
  skipped: z
    .object({
      scheduled: z.string(),
      kind: z.enum(["late", "overlap", "refused"]),
      why: z.string(),
    })
    .nullable(),
  /** When the settings last changed. */
  set: z.string(),
}));
export type ScheduleView = z.infer<typeof scheduleSchema>;

/** `changed` is false if the schedule already had these settings. */
const changedSchema = lazyObject(() => ({
  ...scheduleSchema.shape,
  changed: z.boolean(),
}));
export type ScheduleChangedView = z.infer<typeof changedSchema>;

/** With `skipped`, no run was created because of `overlap: "skip"`, and this is the earlier job. */
const runSchema = lazyObject(() => ({
  ...jobSchema.shape,
  skipped: z.literal(true).optional(),
}));
export type ScheduleRunView = z.infer<typeof runSchema>;

/** With its app's prefix, a stored name may be longer than one that can be set. */
const params = z.object({ schedule: z.string().min(1) });
/** Task tokens are not accepted, so that a compromised task cannot use a schedule to gain persistent access. */
const byOwner = {
  may: may.deploy,
  only: "A submitter may change and run only its own schedules.",
  params,
} as const;

const byOwnerOrApp = { ...byOwner, may: [...may.deploy, "app"] } as const;

export const scheduleRoutes = {
  schedules: {
    may: may.viewOwn,
    summary: "Schedules, sorted by name",
    query: z.strictObject({
      limit: pageQuery.limit,
      cursor: pageQuery.cursor,
      prefix: z.string().optional(),
    }),
    answer: page(scheduleSchema),
  },
  schedule: {
    may: may.view,
    summary: "One schedule, with its next runs and its last one",
    params,
    answer: scheduleSchema,
  },
  setSchedule: {
    ...byOwnerOrApp,
    params: z.object({ schedule: callerName }),
    summary:
      "Create or replace a schedule; the caller becomes its owner, and a paused schedule stays paused",
    body: scheduleSettingsSchema,
    answer: changedSchema,
  },
  pauseSchedule: {
    ...byOwner,
    summary: "Pause or resume a schedule",
    body: z.strictObject({ paused: z.boolean(), reason }),
    answer: changedSchema,
  },
  removeSchedule: {
    ...byOwnerOrApp,
    summary: "Remove a schedule; its jobs keep running",
    answer: z.object({ name: z.string(), done: z.boolean() }),
  },
  runSchedule: {
    ...byOwner,
    status: 201,
    summary: "Run a schedule now; `scheduled` is the run's nominal time",
    body: z.strictObject({ scheduled: zonedTime.optional() }),
    answer: runSchema,
  },
} as const satisfies Partial<RouteSpecs>;
