// The slot usage samples in a worker's load report. A shared slot is measured as a whole, because `needs` describes its
// process.

import { z } from "zod";
import type { JobSpec } from "../model.ts";
import { mixesInProcess } from "./mixing.ts";

const whole = z.int().min(0);

/** The longest list in one message. */
export const samplesMax = 64;

/** In the units of `amounts`. */
export const measuredSchema = z.object({ cpu: whole, memory: whole });
export type Measured = z.infer<typeof measuredSchema>;

/** The busiest of the shared slots with one key. The last two fields are about all of them. */
export const sampleSchema = z.object({
  key: z.string().max(256),
  attempts: whole,
  cores: z.number().min(0),
  bytes: whole,
  peakBytes: whole,
  ranOutOfMemory: z.boolean(),
});
export type SlotSample = z.infer<typeof sampleSchema>;

/** Tasks with the same key share slots. */
export function sampleKey({
  code,
  needs,
  perSlot,
}: Pick<JobSpec, "code" | "needs" | "perSlot">): string {
  const module = code.kind === "function" ? code.bundle : code.kind === "app" ? code.app : "";
  const size = perSlot && mixesInProcess({ code, needs }) ? "any" : perSlot;
  return [code.kind, module, needs.amounts["cpu"], needs.amounts["memory"], size].join(" ");
}

export function mergeSamples(a: SlotSample, b = a): SlotSample {
  return {
    ...((a.attempts - b.attempts || a.cores - b.cores) >= 0 ? a : b),
    peakBytes: Math.max(a.peakBytes, b.peakBytes),
    ranOutOfMemory: a.ranOutOfMemory || b.ranOutOfMemory,
  };
}
