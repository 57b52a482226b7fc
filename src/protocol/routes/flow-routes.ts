// The routes of tasks that wait for children, and of tasks that a person retries or ends.

import { z } from "zod";
import { may } from "../access/may.ts";
import { jobRef, reason } from "../fields.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { taskSchema } from "../views.ts";
import { force } from "./enqueue-routes.ts";

export const flowRoutes = {
  waits: {
    may: may.attempt,
    summary: "Report that the attempt is waiting for a child, which releases its cpu and memory",
    params: z.object({ job: jobRef }),
    /** `asleep` is false if nothing is lent, as when the job has ended. */
    answer: z.object({ asleep: z.boolean() }),
  },
  passed: {
    may: may.attempt,
    summary: "Report that the attempt continues past failed children, which then do not run again",
    body: z.strictObject({ children: z.array(jobRef).max(limits.childrenMax) }),
    answer: z.object({}),
  },
  retryTask: {
    may: may.changeOwn,
    only: "A submitter may change only its own jobs.",
    summary: "Retry a held task within its job",
    params: z.object({ job: jobRef, task: z.coerce.number().int().min(0) }),
    body: z.strictObject({ force }).default({}),
    answer: taskSchema,
  },
  markTask: {
    may: may.operate,
    summary: "Mark an unfinished task as succeeded or failed; its attempt is cancelled",
    params: z.object({ job: jobRef, task: z.coerce.number().int().min(0) }),
    body: z.discriminatedUnion("state", [
      z.strictObject({ state: z.literal("succeeded"), result: z.unknown().optional() }),
      z.strictObject({ state: z.literal("failed"), reason }),
    ]),
    answer: taskSchema,
  },
  abandonTask: {
    may: may.operate,
    summary: "Stop waiting for an attempt that has ignored its abort on a hosted worker",
    params: z.object({ job: jobRef, task: z.coerce.number().int().min(0) }),
    body: z.strictObject({}).default({}),
    /** `abandoned` is the attempt's number, or null if none was running. */
    answer: taskSchema.extend({ abandoned: z.number().nullable() }),
  },
} as const satisfies Partial<RouteSpecs>;
