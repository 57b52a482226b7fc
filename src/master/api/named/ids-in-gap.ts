// Refuses the ids that may belong to a job in the batches that the archive is missing (I2).

import { generatedAt } from "../../../protocol/apps/generated-id.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { ApiContext } from "../http/handler.ts";
import type { PendingEnqueue } from "./pending-enqueue.ts";

/** How far a producer's clock may be ahead of the leader's. */
const skewMs = 10_000;

/** Answers those of the unknown ids that may be older than the end of the last gap. */
export async function refuseIdsInGap(
  { master: { archive }, clock }: ApiContext,
  unknown: readonly PendingEnqueue[],
): Promise<void> {
  const given = unknown.filter((one) => one.reuses === 0 && !isNamedByCluster(one));
  const wallOf = ({ id }: PendingEnqueue) => generatedAt(id, clock.wall()) ?? 0;
  const gap = archive.lacks.at(-1);
  let endWall = Infinity;
  if (gap && given.some(wallOf)) {
    // There is an event after the gap, at the latest this leader's election. If it cannot be read, every id waits.
    const after = archive.timelineAfter({ index: gap.last + 1, n: 0 }, 1);
    endWall = (await after.catch(() => undefined))?.rows[0]?.wall ?? Infinity;
  }
  for (const one of given) if (wallOf(one) < endWall + skewMs) one.answer = unrepaired();
}

/** A row of the outbox without an id is named after its own random id, and its receipt prevents a second job (I8). */
function isNamedByCluster({ member: { id, key, cause } }: PendingEnqueue): boolean {
  return id === undefined || (key !== undefined && id.replaceAll("-", "") === cause);
}

function unrepaired(): SkeinError {
  const message =
    "It is unknown whether a job with this id exists, because the archive awaits a repair.";
  const hint =
    "Start the masters that are down, and retry the request. `skein status` shows the repair.";
  return new SkeinError("stalled", message, { hint, retryAfter: 1 });
}
