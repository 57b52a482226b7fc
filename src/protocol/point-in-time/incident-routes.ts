// The routes for incidents and reports, and their views. Times inside their sentences are in ISO 8601.
// `withLocalTimes` in local-times.ts converts them to the reader's time zone.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import type { RouteSpecs } from "../route.ts";
import { when } from "./when-field.ts";

/** One of the alerts, lost workers and lost leaders that form an incident. */
const findingSchema = lazyObject(() => ({
  /** An alert's name, or WorkerLost, LeaderLost or LeaderSilent. */
  kind: z.string(),
  /** The workers, masters, tasks, queues or services that it names. */
  about: z.array(z.string()),
  text: z.string(),
  since: z.string(),
  until: z.string().nullable(),
  /** When the condition was last observed, if it has stopped. `until` is set a minute later, unless the condition recurs. */
  stopped: z.string().optional(),
}));

const incidentSchema = lazyObject(() => ({
  /** The index of the batch that recorded its beginning. */
  id: z.string(),
  since: z.string(),
  /** Null while it is ongoing. */
  until: z.string().nullable(),
  /** When the last of its findings stopped, while `until` is still null. */
  stopped: z.string().optional(),
  /** The text of its first finding. */
  text: z.string(),
  findings: z.array(findingSchema),
}));
export type IncidentView = z.infer<typeof incidentSchema>;

const reportSchema = lazyObject(() => ({
  since: z.string(),
  until: z.string(),
  /** The report's first line, which summarizes what the history shows. */
  text: z.string(),
  findings: z.array(findingSchema),
  /** What to do. `command` is null for advice. */
  todo: z.array(z.object({ text: z.string(), command: z.string().nullable() })),
  harm: z.array(z.string()),
  /** The jobs that `harm` names, and when each was submitted. */
  jobs: z.array(z.object({ id: z.string(), created: z.string() })).optional(),
  proof: z.array(z.string()),
  errors: z.array(z.object({ count: z.int(), message: z.string() })),
  /** Changes in the preceding ten minutes. They are not necessarily the cause. */
  before: z.array(z.object({ at: z.string(), text: z.string() })),
  /** Changes during the incident. */
  during: z.array(z.object({ at: z.string(), text: z.string() })),
  /** What the history cannot show. */
  unknown: z.array(z.string()),
}));
export type ReportView = z.infer<typeof reportSchema>;

const span = { since: when.optional(), until: when.optional() };

const lossParams = z.object({
  batch: z.union([z.coerce.number().int().min(0).max(Number.MAX_SAFE_INTEGER), z.literal("all")]),
});

const lossSchema = lazyObject(() => ({
  /** For `all`, the batch of the oldest open loss, or 0 if there is none. */
  batch: z.int(),
  items: z.array(
    z.object({
      id: z.string(),
      task: z.string(),
      /** A leader of 0.11.0 omits it. */
      queue: z.string().optional(),
      callerId: z.string().optional(),
      /**
       * Set if the job may have run during the lost commits, in which case it does not start. Otherwise only its `once`
       * steps wait.
       */
      isEarlier: z.boolean(),
      /**
       * For a child or an undo: its nearest ancestor with a caller's id, or else its root. `step` has invoked the child.
       * For a hook's job: the job that has fired it.
       */
      partOf: z
        .object({
          id: z.string(),
          task: z.string(),
          callerId: z.string().optional(),
          step: z.string().optional(),
        })
        .optional(),
      /** The `once` steps at which it waits. A new job with a caller's id is listed before it reaches any. */
      steps: z.array(z.string()),
      /** Whether it is an undo. */
      undo: z.boolean(),
      /** The batches of the other losses that must be acknowledged before it continues. */
      otherLosses: z.array(z.int()),
    }),
  ),
  /** The value of `after` for the next page, or null. */
  next: z.int().nullable(),
}));
export type LossView = z.infer<typeof lossSchema>;

export const incidentRoutes = {
  incidents: {
    may: may.view,
    summary: "Incidents, newest first; defaults to the last week",
    query: z.strictObject(span),
    answer: z.object({ items: z.array(incidentSchema), partial: z.string().optional() }),
  },
  report: {
    may: may.view,
    summary: "A report on one incident or a time range; defaults to the last hour",
    query: z.strictObject({ ...span, incident: z.string().max(32).optional() }),
    answer: reportSchema,
  },
  loss: {
    may: may.view,
    summary: "The jobs that lost commits hold back, oldest first; the batch may be `all`",
    params: lossParams,
    query: z.strictObject({
      after: z.coerce.number().int().min(0).optional(),
      queue: z.string().max(256).optional(),
    }),
    answer: lossSchema,
  },
  acknowledgeLoss: {
    may: may.operate,
    summary: "Acknowledge lost commits, which releases their jobs; the batch may be `all`",
    params: lossParams,
    body: z
      .strictObject({
        /** Releases only this queue, and leaves the alert open. */
        queue: z.string().max(256).optional(),
        /** Releases nothing, but states that no job was retried in the lost span, so that ended jobs can be retried. */
        retries: z.boolean().optional(),
      })
      .default({}),
    answer: z.object({ batch: z.int(), done: z.literal(true) }),
  },
} as const satisfies Partial<RouteSpecs>;
