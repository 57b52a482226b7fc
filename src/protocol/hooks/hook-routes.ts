// The routes for hooks, and their views. No message of a schema may repeat a webhook's URL or secret (C10).

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import { name, reason } from "../fields.ts";
import { limits } from "../limits.ts";
import { hookEventTypes } from "../model/hooks.ts";
import type { RouteSpecs } from "../route.ts";
import type { HookEvent } from "./hook-event.ts";

const eventType = z.enum(hookEventTypes);

const settingsSchema = z.strictObject({
  on: z.array(eventType).min(1).max(20),
  /** Limits job events to these tasks. It does not filter alerts. */
  for: z.array(name).max(limits.hookTasksMax).optional(),
  /** Specify either the name of an app's task, or the `url` of a webhook. */
  task: name.optional(),
  url: z.string().max(limits.webhookUrlCharsMax).optional(),
  /** Signs the calls: "whsec_" and 24 to 64 bytes in base64. */
  secret: z.string().max(128).optional(),
});
export type HookSettingsInput = z.input<typeof settingsSchema>;

const hookSchema = lazyObject(() => ({
  name: z.string(),
  /** The owner, on whose behalf the jobs are submitted. */
  by: z.string(),
  on: z.array(eventType),
  for: z.array(z.string()),
  /** Null for a webhook. Its URL is never returned. */
  task: z.string().nullable(),
  signed: z.boolean(),
  paused: z.boolean(),
  pausedReason: z.string().nullable(),
  /** Why the hook cannot run even though it is not paused. */
  stopped: z.object({ why: z.string(), hint: z.string().nullable() }).nullable(),
  /** The occurrences that have no job yet. */
  waiting: z.int(),
  /** The occurrences that were dropped because too many were pending, which happens only below feature level 12. */
  lost: z.int(),
  /** All jobs that it has created, and those that have failed since the last one that succeeded. */
  jobs: z.int(),
  failures: z.int(),
  last: z.object({ job: z.string(), created: z.string() }).nullable(),
  /** When the settings last changed. */
  set: z.string(),
}));
export type HookView = z.infer<typeof hookSchema>;

/** `changed` is false if the hook already had these settings. */
const changedSchema = lazyObject(() => ({
  ...hookSchema.shape,
  changed: z.boolean(),
  /** Only when a hook is set: a warning that a task in `for` is not in use, so its name may be misspelled. */
  warning: z.string().optional(),
}));
export type HookChangedView = z.infer<typeof changedSchema>;

const workSchema = lazyObject(() => ({
  // The cast is safe, because only masters create this response. The SDK's reference describes the events.
  events: z.array(z.unknown() as z.ZodType<HookEvent>),
  /** For a task: the stored payload that is the input of the job in the event. */
  storedInput: z.string().optional(),
  /** For a task: the text of that input, if the event shows a date in it as a string. */
  inputJson: z.string().optional(),
  /** For a webhook. `url` is null if the hook has been removed, or no longer is a webhook. */
  webhook: z
    .object({
      id: z.string(),
      url: z.string().nullable(),
      secret: z.string().nullable(),
      counts: z.record(z.string(), z.int()),
    })
    .optional(),
}));
export type HookWorkView = z.infer<typeof workSchema>;

const params = z.object({ hook: name });
/** Task tokens are not accepted, so that a compromised task cannot use a hook to gain persistent access. */
const byOwner = {
  may: may.deploy,
  only: "A submitter may change only its own hooks.",
  params,
} as const;

export const hookRoutes = {
  hooks: {
    may: may.view,
    summary: "All hooks, sorted by name",
    answer: z.object({ items: z.array(hookSchema) }),
  },
  hook: { may: may.view, summary: "One hook", params, answer: hookSchema },
  setHook: {
    ...byOwner,
    summary:
      "Create or replace a hook; the caller becomes its owner, and a paused hook stays paused",
    body: settingsSchema,
    answer: changedSchema,
  },
  pauseHook: {
    ...byOwner,
    summary: "Pause or resume a hook; occurrences during a pause are delivered when it resumes",
    body: z.strictObject({ paused: z.boolean(), reason }),
    answer: changedSchema,
  },
  removeHook: {
    ...byOwner,
    summary: "Remove a hook and its pending occurrences",
    answer: z.object({ name: z.string(), done: z.boolean() }),
  },
  hookWork: {
    may: may.attempt,
    summary: "The occurrence that triggered the attempt's hook job",
    answer: workSchema,
  },
} as const satisfies Partial<RouteSpecs>;
