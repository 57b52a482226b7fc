// What attempts and jobs have used. A figure that was not measured is absent, and never 0.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

const whole = z.int().min(0);

export const attemptUseSchema = z.object({
  /** The time in which it used `cpuMs`. */
  runMs: z.int().min(1).optional(),
  cpuMs: whole.optional(),
  peakBytes: whole.optional(),
});
export type AttemptUse = z.infer<typeof attemptUseSchema>;

/** In cores, MiB, and the units of other amounts. */
const amounts = z.record(z.string(), z.number());

export const slotUseSchema = z.object({
  attempts: whole,
  perSlot: whole,
  cores: z.number(),
  bytes: whole,
});

export const jobUseSchema = lazyObject(() => ({
  reserved: amounts,
  /** Set if hosted workers handle its task and nothing was measured. Hosted workers do not reserve resources either. */
  hosted: z.literal(true).optional(),
  /** For a named task: the number of recent jobs that the figures are based on. */
  jobs: z.int().optional(),
  /** Medians are computed over the latest 1,000 measured attempts. */
  cpu: z.object({ medianCores: z.number(), attempts: z.int() }).optional(),
  /** `job` and `task` identify the attempt with the highest peak. */
  memory: z
    .object({ medianBytes: whole, peakBytes: whole, job: z.string(), task: whole })
    .optional(),
  ranOutOfMemory: z.boolean(),
  /** With `perSlot`: the busiest slot of the last hour, or null if the responding master has no data. */
  slot: slotUseSchema.nullable().optional(),
  advice: z
    .object({
      /** All amounts, including those that stay. */
      amounts,
      /** How often the reserved and the advised amounts fit on the suitable workers. Absent if there are none. */
      room: z.object({ now: z.int(), advised: z.int() }).optional(),
    })
    .optional(),
}));
export type JobUseView = z.infer<typeof jobUseSchema>;
