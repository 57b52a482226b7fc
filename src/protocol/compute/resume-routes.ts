// The route by which `skein map --resume` learns which results it would reuse, before it submits anything (K17).

import { z } from "zod";
import { may } from "../access/may.ts";
import { jobSpecSchema } from "../job-spec.ts";
import type { RouteSpecs } from "../route.ts";
import { namedFilesSchema } from "./facts.ts";

/** The name and the hash of each file. */
const sent = z.array(z.tuple([z.string(), z.string()]));

const identity = z.object({
  key: z.string(),
  /** The key without the contents of files, and with relative paths. Absent if that is the same. */
  alias: z.string().optional(),
  sent: sent.optional(),
});
export type InputIdentity = z.infer<typeof identity>;

/** A result without `named` has the wall times between which it was computed. */
const success = z.object({
  named: namedFilesSchema.optional(),
  ran: z.tuple([z.number(), z.number()]).optional(),
});

const position = z.strictObject({ job: z.int().min(0), task: z.int().min(0) });

const page = z.object({
  /** Absent if there is no further job. */
  job: z
    .object({
      id: z.string(),
      /** The wall time by which all its processes had ended, or will have. Null if the job is unfinished. */
      quietAt: z.number().nullable(),
      isRetry: z.boolean(),
      isIncomplete: z.boolean(),
      /** The file in which --here has saved its variables. */
      variablesFile: z.string().optional(),
      sent,
    })
    .optional(),
  tasks: z.array(identity.extend({ success: success.optional() })),
  /** Its `task` is 0 if this is the job's last page. */
  next: position.optional(),
});
export type EarlierTasks = z.infer<typeof page>;

export const resumeRoutes = {
  earlierTasks: {
    may: may.deploy,
    summary:
      "A page of the tasks of your maps that a resume with this spec continues, newest job first",
    body: z.strictObject({ spec: jobSpecSchema, from: position.optional() }),
    answer: page,
  },
} as const satisfies Partial<RouteSpecs>;
