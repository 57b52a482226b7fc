// The API's view of tasks whose workflow was refused.

import { z } from "zod";

export const parkedSchema = z.object({
  /** The job's parked tasks. `counts` includes them under `backoff`. */
  tasks: z.int(),
  /** The job's latest refusal, and the task that it was for. `code` is `unrecorded_await`, `replay_diverged`, `invalid_call` or `too_large`. */
  task: z.int(),
  error: z.object({
    name: z.string(),
    code: z.string(),
    message: z.string(),
    hint: z.string().optional(),
  }),
  /** The time of the first refusal. */
  since: z.string(),
  /** The versions that have refused it, oldest first. A process without a version appears as "worker ID". */
  versions: z.array(z.string()),
  /** Set if no live version is left to try it. Absent in responses to changes. */
  stuck: z.literal(true).optional(),
});
export type ParkedView = z.infer<typeof parkedSchema>;
