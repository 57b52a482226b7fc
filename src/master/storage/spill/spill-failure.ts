// The error for waiting jobs that cannot be read back from disk.

import { StoreError } from "../store-error.ts";

/** The spill is only a cache of snapshot and journal, so the remedy is to rebuild the state. No request is to blame. */
export class SpillFailure extends StoreError {
  constructor(dir: string, why: string, cause?: unknown) {
    const what = `Waiting jobs cannot be read from the disk containing ${dir}`;
    super("failed", { what, why, todo: "Retry, and check this master's disk", cause });
  }
}
