// The response to the deletion of a job, and its preview.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { endStates } from "../model.ts";

export const deletedSchema = z.object({
  id: z.string(),
  /** The job with its children and retries. It is 0 if an earlier request has deleted them. */
  jobs: z.int(),
  /** How many of them are still readable, mostly because their attempts have not stopped yet. */
  pending: z.int(),
});
export type DeletedView = z.infer<typeof deletedSchema>;

export const deletionPreviewSchema = lazyObject(() => ({
  /** The job with its children, undos and other runs. */
  jobs: z.int(),
  /** The other runs. The state of an unfinished one is null. */
  runs: z.array(
    z.object({
      id: z.string(),
      relation: z.enum(["original", "retry"]),
      state: z.enum(endStates).nullable(),
    }),
  ),
  /** The caller-assigned id that would be released. */
  callerId: z.string().optional(),
}));
export type DeletionPreview = z.infer<typeof deletionPreviewSchema>;
