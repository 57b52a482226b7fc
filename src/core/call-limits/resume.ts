// Ends the pauses of a limit at an operator's request.

import { noteAsked, type Actor } from "../audit.ts";
import { refuse, type Answer } from "../refusal.ts";
import { emit, type Turn } from "../turn.ts";
import { splitBucketId } from "./ledger.ts";

export interface ResumeLimitRequest {
  readonly kind: "resumeLimit";
  readonly limit: string;
  readonly actor: Actor;
}

const bucketsPerTurn = 1_000;

/** With `more`, ask again. */
export function resumeLimit(
  turn: Turn,
  { limit, actor }: ResumeLimitRequest,
): Answer<{ resumed: number; more: boolean }> {
  const { limits, buckets } = turn.state.ledger;
  const paused = buckets
    .entries()
    .filter(([, bucket]) => bucket.limit === limit && bucket.pausedUntil > turn.time)
    .take(bucketsPerTurn)
    .toArray();
  if (paused.length === 0 && !limits.has(limit)) {
    const hint = "`skein limit list` shows the limits.";
    return refuse("not_found", `There is no limit ${limit}.`, { hint });
  }
  for (const [id] of paused)
    emit(turn, { kind: "limitPaused", v: 1, ...splitBucketId(id), until: 0, by: "" });
  if (paused.length > 0) noteAsked(turn, { actor, what: "resumeLimit", on: limit });
  return { ok: true, resumed: paused.length, more: paused.length === bucketsPerTurn };
}
