/**
 * Checks a round's history against the promises P1 to P5 (docs/internals/rules.md), and returns one sentence per
 * violation. It is pure and takes O(n log n).
 *
 * The journal defines the serial order, so no search over orderings is needed. An independent implementation
 * (replay.ts) replays it, and everything that clients and workers observed is compared with the result.
 */
import { checkCancels } from "./check-cancels.ts";
import { checkClients } from "./check-clients.ts";
import { checkEnds } from "./check-ends.ts";
import { checkPayloads, withInputs } from "./check-payloads.ts";
import { checkReads } from "./check-reads.ts";
import { checkWorkers } from "./check-workers.ts";
import type { History } from "./history.ts";
import { replay } from "./replay.ts";

export function check(history: History): string[] {
  const replayed = replay(withInputs(history));
  return [
    ...replayed.violations,
    ...checkClients(history, replayed),
    ...checkReads(history, replayed),
    ...checkWorkers(history, replayed),
    ...checkPayloads(history, replayed),
    ...checkCancels(history, replayed),
    ...checkEnds(history, replayed),
  ];
}
