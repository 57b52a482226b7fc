// The batch in flight, and the callers that wait for it.

import type { Recall } from "../../core/placement/recall.ts";
import type { Turn } from "../../core/turn.ts";
import type { EncodedBatch } from "../../journal/journal.ts";
import type { Waiting } from "./inbox.ts";

export type Settle = () => void;

/** A read that waits for the batch in flight. It is repeated if the batch is lost. */
export interface HeldRead {
  readonly durable: Settle;
  readonly lost: Settle;
}

export interface Flight {
  readonly batch: EncodedBatch;
  readonly turn: Turn;
  readonly recalls: readonly Recall[];
  readonly answers: Settle[];
  readonly reads: HeldRead[];
  readonly waiting: Waiting[];
  /** Set on the last batch of a term: the callback of the hand-over. */
  readonly resigns: ((done: boolean) => void) | null;
  readonly since: number;
}
