// The query parameters with which a producer inside a task reports that its attempt is waiting for a job (F14, F15).

import { z } from "zod";

export const waiterQuery = z.object({
  waiter: z.string().optional().meta({
    description:
      "The full id of the job that is waiting. If it blocks a named job, a wait for the result fails with `cannot_wait`. An unknown id is ignored.",
  }),
  waiterTask: z.coerce.number().int().min(0).optional().meta({
    description: "The index of the task that is waiting. The default is 0.",
  }),
  waiterAttempt: z.coerce.number().int().min(1).optional().meta({
    description: "The attempt that is waiting. The default is the task's current one.",
  }),
  waiting: z.enum(["true", "false"]).optional().meta({
    description:
      "Reports or withdraws a wait that the attempt makes with another request. Such a wait is never refused.",
  }),
});

export type WaiterQuery = Partial<z.output<typeof waiterQuery>>;
