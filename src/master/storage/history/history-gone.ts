// The error for a read of batches that a history does not have.

import { StoreError } from "../store-error.ts";
import type { HistoryPoint } from "./reach.ts";

/** The requested batches were pruned or never stored. */
export class HistoryGone extends StoreError {
  readonly oldest: HistoryPoint | undefined;

  constructor(what: string, oldest: HistoryPoint | undefined) {
    const since = oldest ? new Date(oldest.wall).toISOString() : "";
    super("gone", {
      what,
      why: oldest
        ? `the oldest retained index is ${oldest.index}, from ${since}`
        : "no history is retained",
      todo: oldest ? `Specify ${since} or later, or query another master` : "Query another master",
    });
    this.oldest = oldest;
  }
}
