// The route for replays, and its view.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import { name } from "../fields.ts";
import type { RouteSpecs } from "../route.ts";
import type { When } from "./as-of.ts";
import { when } from "./when-field.ts";

/** The statistics of one run of a workload. */
const runSchema = lazyObject(() => ({
  /** The tasks that ran to completion. Only tasks that really completed within the time range are counted. */
  tasks: z.int(),
  /** When the last task ended, and how long that was after the work began. */
  ended: z.string(),
  lengthMs: z.number(),
  waitMedianMs: z.number(),
  /** The share of the workers' cpus that was in use, from 0 to 1. */
  cpuShare: z.number(),
  /** The same for the queues with the most tasks. */
  queues: z.array(
    z.object({ name: z.string(), tasks: z.int(), ended: z.string(), waitMedianMs: z.number() }),
  ),
}));

const whatIfSchema = lazyObject(() => ({
  since: z.string(),
  until: z.string(),
  really: runSchema,
  replayed: runSchema,
  /** Null if no change was requested, or if `refused` is set. */
  changed: runSchema.extend({ text: z.string() }).nullable(),
  refused: z.string().nullable(),
  assumed: z.array(z.string()),
}));
export type WhatIfView = z.infer<typeof whatIfSchema>;

const whatIfBody = z.strictObject({
  /** The start of the time range, which is 24 hours long by default. */
  since: when.optional(),
  /** The end of the time range. The default is now. */
  until: when.optional(),
  /** The number of workers to add, or to remove if negative. */
  workers: z.int().min(-1_000).max(1_000).optional(),
  /** Queue setting overrides, by queue name. */
  queues: z
    .record(
      name,
      z.strictObject({
        /** In thousandths, as in the settings of a queue. */
        weight: z.int().min(1).max(1_000_000).optional(),
        runningMax: z.int().min(0).optional(),
      }),
    )
    .optional(),
});
export type WhatIfInput = z.input<typeof whatIfBody>;
export type WhatIfQuestion = Omit<WhatIfInput, "since" | "until"> & {
  readonly since?: When | undefined;
  readonly until?: When | undefined;
};

export const whatIfRoutes = {
  whatIf: {
    may: may.deploy,
    summary: "Replay a past workload with different workers or queue settings; has no side effects",
    body: whatIfBody,
    answer: whatIfSchema,
  },
} as const satisfies Partial<RouteSpecs>;
