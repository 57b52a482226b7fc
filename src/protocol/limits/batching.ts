// Limits on the batches of a task's inputs.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const batchingLimits = {
  // Batches

  /**
   * Maximum `batch.size`. The leader assigns all inputs of a batch in one turn.
   * @reached The task is rejected with `invalid`.
   * @user
   */
  batchSizeMax: 2_048,
  /**
   * Maximum `batch.wait`.
   * @reached The task is rejected with `invalid`.
   * @user
   */
  batchWaitMaxMs: 86_400_000,
  /**
   * Maximum size of the inputs of one batch, as JSON. A worker holds all of them in memory.
   * @reached The batch starts with fewer inputs. A larger input runs alone.
   * @user
   */
  batchInputBytesMax: 32 * mib,
  /**
   * Maximum size of the message that assigns one batch to a worker. It contains the labels and the inline inputs, and
   * is sent in one frame.
   * @reached The batch starts with fewer inputs.
   * @user
   */
  batchOrderBytesMax: 4 * mib,
} as const;
