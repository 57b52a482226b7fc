// The answer to the deletion of a job.

import { z } from "zod";

export const deletedSchema = z.object({
  id: z.string(),
  /** The job with its children and retries. It is 0 if an earlier request has deleted them. */
  jobs: z.int(),
  /** How many of them are still readable, mostly because their attempts have not stopped yet. */
  pending: z.int(),
});
export type DeletedView = z.infer<typeof deletedSchema>;
