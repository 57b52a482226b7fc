// The receipts of rows of the outbox (I8). A caller's id alone would not do, because a deleted job gives its id up
// while its row may still be there. A receipt is a numbered key (K8), so it is journaled together with its job.
// A row that only repeats an id creates no job, so it has no receipt, and counts as enqueued when it was last read.

import type { RequestKey } from "../jobs/request-key.ts";
import type { State } from "../state.ts";

/** No key of a request can name this client, because of the space. */
export const outboxClient = "the outbox";

/** The receipt for the row at `index` in a round. A round must be smaller than a client's window of keys. */
export function receiptFor(state: State, row: string, index: number): RequestKey {
  const n = (state.clients.get(outboxClient)?.highest ?? 0) + 1 + index;
  return { kind: "client", client: outboxClient, n, fingerprint: row };
}

/** The rows that have recently created jobs, including all those of the last round. */
export function receivedRows(state: State): string[] {
  const receipts = state.clients.get(outboxClient)?.recent.values() ?? [];
  return Array.from(receipts, ({ fingerprint }) => fingerprint);
}

/** Whether a row has ever become a job. The last receipts never expire. */
export function hasUsedOutbox(state: State): boolean {
  return state.clients.has(outboxClient);
}
