// Keeps a master from sending a final response to a mutating request on the basis of stale state (L5).
//
// The journal rejects the batches of a deposed leader, so that leader cannot change anything. But it can refuse a
// request, or find that there is nothing to do, without appending a batch. So can a standby that lags. The client
// would not ask again. Such an answer therefore waits until the journal has confirmed the leader.

import { containsPosition, positionOf } from "../../../core/masters/elections.ts";
import { present } from "../../../core/invariants.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";

interface LeadershipCheck {
  readonly master: Master;
  readonly reads: { ready(wish: { readonly strong: true }): Promise<void> };
}

/**
 * Runs the handler of a mutating request on the leader, and confirms leadership before it returns the response. `bytes`
 * is the size of the request, which counts while it waits for an election (L9).
 * @throws SkeinError `not_leading`, `stalled`
 */
export async function asLeader<T>(
  context: LeadershipCheck,
  handle: () => Promise<T>,
  bytes = 0,
): Promise<T> {
  const term = await requireLead(context, bytes);
  const isProven = leadProof(context.master);
  let answer: T;
  try {
    answer = await handle();
  } catch (error) {
    if (dependsOnState(error) && !isProven()) await confirmLead(context, term);
    throw error;
  }
  if (!isProven()) await confirmLead(context, term);
  return answer;
}

/**
 * Returns a function that says whether this leader has stored a batch that began after this call. That proves its
 * lead without a query.
 */
export function leadProof({ loop }: Master): () => boolean {
  const last = present(loop.peek(positionOf), "the leader's position");
  const next = { ...last, index: last.index + 1 };
  return () =>
    !loop.rebuilding &&
    loop.durableIndex >= next.index &&
    loop.peek((state) => containsPosition(state, next));
}

/**
 * Waits for an election, and returns its term.
 * @throws SkeinError `not_leading` on a standby, whose state may lack the newest jobs
 */
export async function requireLead(
  { master }: Pick<LeadershipCheck, "master">,
  bytes = 0,
): Promise<number> {
  const { loop } = master;
  if (!loop.leads || loop.rebuilding) await propose(master, { kind: "awaitLead" }, bytes + 256);
  return loop.peek(({ term }) => term);
}

const statusesOfState = new Set([404, 409, 422]);

/** Whether an error is final, and a newer state might not have caused it. */
export function dependsOnState(error: unknown): boolean {
  if (!(error instanceof SkeinError)) return false;
  return !error.kind.retryable && statusesOfState.has(error.kind.status);
}

/**
 * Confirms that no other master has been the leader since this term began. Being the leader now is not enough, because a
 * slow lookup can outlast two elections (I2). @throws SkeinError `not_leading`, `stalled`
 */
export async function confirmLead({ master, reads }: LeadershipCheck, term: number): Promise<void> {
  await reads.ready({ strong: true });
  if (master.loop.peek((state) => state.term) === term) return;
  throw new SkeinError("stalled", "The leader changed while this request was being handled.", {
    hint: "Retry the request.",
    retryAfter: 1,
  });
}
