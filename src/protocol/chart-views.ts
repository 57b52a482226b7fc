// The response schemas for charts. They use columns instead of objects wherever there may be thousands of
// items.

import { z } from "zod";
import { lazyObject } from "./lazy-object.ts";
import { workerStates } from "./model/workers.ts";
import { workSchema } from "./summary-views.ts";
import { counts } from "./views.ts";
import { permitCountsSchema } from "./apps/permit-views.ts";
import { jobPhases } from "./model.ts";

// ── the cluster ──────────────────────────────────────────────────────────────────────────

const level = z.enum(["ok", "warn", "bad"]);

export const overviewSchema = z.object({
  /** One or a few sentences, problems first. */
  verdict: z.string(),
  level,
  index: z.int(),
  term: z.int(),
  /** The master that responded. */
  master: z.string(),
  /** Set if the responding master is a standby. Only the leader can assess the cluster's health. */
  standby: z.literal(true).optional(),
  /** Tasks finished per second, over the last five seconds. */
  rates: z.object({ succeeded: z.number(), failed: z.number() }),
  tasks: z.object({ waiting: z.int(), assigned: z.int() }),
  jobs: z.object({ unfinished: z.int(), finished: z.int() }),
  phases: workSchema,
  /** The number of services. Absent if there are none. */
  services: z.int().optional(),
  cpu: z.object({ used: z.number(), total: z.number() }),
  /** The permits of all hosted workers. Absent if there is no such worker. */
  places: permitCountsSchema.optional(),
  /** How long the oldest ready task has waited, or 0 if none is ready. */
  oldestWaitMs: z.number(),
  workers: z.object({
    total: z.int(),
    /** At most 1,000. */
    items: z.array(
      z.object({
        id: z.string(),
        state: z.enum(workerStates),
        used: z.number(),
        total: z.number(),
        /** Only a hosted worker has these. Its `used` and `total`, which count CPUs, are 0. */
        places: permitCountsSchema.optional(),
        running: z.int(),
      }),
    ),
  }),
  /** At most 20, the newest first. */
  running: z.array(
    z.object({
      id: z.string(),
      task: z.string(),
      callerId: z.string().optional(),
      /** For a command: its truncated command line. */
      command: z.string().optional(),
      queue: z.string(),
      tasks: z.int(),
      counts,
      /** As in a job. */
      asks: z.object({ tasks: z.int() }).optional(),
      asleep: z.int().optional(),
      ahead: z.int().optional(),
      suspended: z.object({ tasks: z.int() }).optional(),
      parked: z.object({ tasks: z.int() }).optional(),
      started: z.string().nullable(),
      /** Estimated from the rate so far. Null until there is one. */
      etaMs: z.number().nullable(),
    }),
  ),
  /** The five newest jobs with failures. */
  failing: z.array(
    z.object({
      id: z.string(),
      task: z.string(),
      callerId: z.string().optional(),
      failed: z.int(),
      tasks: z.int(),
      /** A retry has taken over its work. */
      replaced: z.literal(true).optional(),
    }),
  ),
  attention: z.array(
    z.object({
      level,
      text: z.string(),
      hint: z.string().nullable(),
      link: z.string().nullable(),
      /** The filter for the jobs whose errors explain the problem. */
      failures: z.string().optional(),
      /** The first batch of a commit loss that waits for its acknowledgement. */
      loss: z.int().optional(),
    }),
  ),
});
export type OverviewView = z.infer<typeof overviewSchema>;

/** The part of the overview that the event stream sends every second. */
export type OverviewBrief = Omit<OverviewView, "workers" | "running" | "failing" | "attention"> & {
  readonly workers: { readonly total: number };
};

export const seriesSchema = lazyObject(() => ({
  /** The wall-clock time of the first point, in ms. */
  from: z.number(),
  stepMs: z.int(),
  /** Tasks that finished in the interval before each point. */
  succeeded: z.array(z.int()),
  failed: z.array(z.int()),
  /** The remaining columns are sampled at each point. */
  waiting: z.array(z.int()),
  assigned: z.array(z.int()),
  /** A breakdown of `waiting`. Only the ready tasks count as a backlog. */
  ready: z.array(z.int()),
  delayed: z.array(z.int()),
  suspended: z.array(z.int()),
  used: z.array(z.number()),
  total: z.array(z.number()),
  oldestWaitMs: z.array(z.int()),
}));
export type SeriesView = z.infer<typeof seriesSchema>;

// ── a job ────────────────────────────────────────────────────────────────────────────────

const column = z.array(z.number());

export const streamSchema = lazyObject(() => ({
  /** Wall clock in ms; times below are ms after `from`. */
  from: z.number(),
  to: z.number(),
  /** One row per slot for bars, or one per worker for cells. */
  lanes: z.array(z.object({ worker: z.string(), slot: z.int() })),
  /** The number of attempts between `from` and `to`, whether shown as bars or cells. */
  total: z.int(),
  bars: z
    .object({
      lane: column,
      task: column,
      attempt: column,
      start: column,
      end: column,
      /** An index into `pictureStates`. */
      state: column,
    })
    .nullable(),
  /** Replaces `bars` when there would be too many. */
  cells: z
    .object({
      ms: z.number(),
      lane: column,
      cell: column,
      /** The average number of attempts running during the cell. */
      running: column,
      /** The worst outcome in the cell. */
      state: column,
    })
    .nullable(),
  /** A description of how idle the slots were, and why. */
  verdict: z.string(),
}));
export type StreamView = z.infer<typeof streamSchema>;

export const gridSchema = lazyObject(() => ({
  tasks: z.int(),
  /** Tasks per cell. The last cell may have fewer. */
  perCell: z.int(),
  /** Base64 with one index into `pictureStates` per cell: the state in it that most needs attention. */
  states: z.string(),
  /** The cells with a held task, if there are any. `states` counts such a task as `backoff`. */
  asking: z.array(z.int()).optional(),
  /** Like `asking`, for suspended and parked tasks. */
  suspended: z.array(z.int()).optional(),
  parked: z.array(z.int()).optional(),
}));
export type GridView = z.infer<typeof gridSchema>;

export const errorGroupsSchema = lazyObject(() => ({
  groups: z.array(
    z.object({
      fingerprint: z.string(),
      reason: z.string(),
      message: z.string(),
      count: z.int(),
      first: z.object({
        task: z.int(),
        inputLabel: z.string().optional(),
        attempt: z.int(),
        worker: z.string(),
        at: z.string(),
      }),
    }),
  ),
  /** The number of failed attempts examined. */
  looked: z.int(),
  /** The reason that the result is incomplete, or null. */
  partial: z.string().nullable(),
}));
export type ErrorGroupsView = z.infer<typeof errorGroupsSchema>;

export const jobGraphSchema = lazyObject(() => ({
  nodes: z.array(
    z.object({
      job: z.string(),
      task: z.string(),
      state: z.string(),
      tasks: z.int(),
      ended: z.int(),
      failed: z.int(),
      /** The job that submitted this one as a child. It may be missing from `nodes`. */
      parent: z.string().optional(),
      asks: z.literal(true).optional(),
      phase: z.enum(jobPhases).optional(),
    }),
  ),
  /** `to` waits for `from`. */
  edges: z.array(z.object({ from: z.string(), to: z.string(), mode: z.enum(["all", "each"]) })),
  /** The reason that the result is incomplete, or null. */
  partial: z.string().nullable(),
}));
export type JobGraphView = z.infer<typeof jobGraphSchema>;
