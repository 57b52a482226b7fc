// Reads the input of a hook's job. That input is internal, so a list shows what triggered the job instead.

import { z } from "zod";
import type { Occurrence } from "../../core/hooks/hook.ts";
import { jobIdPattern } from "../../protocol/ids.ts";
import { shortId, count } from "../../text/format.ts";

const wall = z.int().min(0).max(8e15);
const jobSeen = z.object({
  type: z.enum(["job.failed", "job.succeeded", "job.cancelled"]),
  wall,
  job: z.string().regex(jobIdPattern),
  task: z.string(),
});
const alertSeen = z.object({
  type: z.enum(["trouble.began", "trouble.ended"]),
  wall,
  trouble: z.object({
    name: z.string(),
    about: z.string(),
    level: z.enum(["warn", "bad"]),
    text: z.string(),
    hint: z.string().nullable(),
    since: wall,
  }),
});
const seen = z.union([jobSeen, alertSeen]) satisfies z.ZodType<Occurrence>;

export type JobSeen = z.infer<typeof jobSeen>;
export type AlertSeen = z.infer<typeof alertSeen>;
export type Seen = JobSeen | AlertSeen;

/** The core writes this input, but under version 0.7.0 a hook's task could submit a job that looks like it. */
export const hookInputSchema = z.object({
  skeinHook: z.string(),
  occurrences: z.tuple([seen], seen),
  id: z.string().default(""),
  counts: z.record(z.string(), z.int()).default({}),
});

/** "job.failed: charge 4f2a9c1d", or undefined for any other input. */
export function triggerOf(input: unknown): string | undefined {
  const { data } = hookInputSchema.safeParse(input);
  if (!data) return undefined;
  const [first] = data.occurrences;
  const subject =
    "job" in first
      ? `${first.task} ${shortId(first.job)}`
      : `${first.trouble.name} ${first.trouble.about}`;
  // One call of a webhook stands for all occurrences since the last.
  const more = Object.values(data.counts).reduce((sum, n) => sum + n, -1);
  return `${first.type}: ${subject.trim()}${more > 0 ? `, and ${count(more)} more` : ""}`;
}
