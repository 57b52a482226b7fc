// Keeps an outbox row with an ordered key behind the refused rows with that key (I9). Their transactions have committed,
// so no caller could notice that they were overtaken.

import type { State } from "../../../core/state.ts";
import type { OutboxRow, RefusedGroup } from "../../../journal/postgres/outbox.ts";
import { IdConflict } from "../../../protocol/apps/id-conflict.ts";
import { keysOfInput } from "../../../protocol/apps/input-keys.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { Sequence } from "../../deciding/loop/sequence.ts";
import { IdLocks } from "../http/id-locks.ts";
import { isOfCluster } from "../http/rejections.ts";
import type { Member } from "./members.ts";
import { concurrencyKeyIn } from "./row-options.ts";

export interface ReadRow {
  readonly row: OutboxRow;
  readonly member: Member | SkeinError;
}

/** The rows of a round that have one ordered key. */
interface WaitQueue {
  readonly key: string;
  readonly sequence: Sequence;
  /** The oldest refused rows outside the round. */
  ahead?: RefusedGroup;
  /** The first refusal in this round. */
  refusal?: SkeinError;
  /** A row of this round has been refused before it was enqueued. */
  isCut?: boolean;
}

export function wantsOrderedKey({ definitions }: State, member: Member | SkeinError): boolean {
  if (member instanceof SkeinError) return false;
  const defined = definitions.get(member.task)?.task.concurrency;
  return member.own?.concurrency?.hold ?? defined?.hold ?? false;
}

/** For each of its `parts`, call `admit` for all rows, enqueue them, and call `outcomeOf` for those that were refused. */
export class RowOrder {
  /**
   * Maps a waiting row to the row with which it is retried. If each row had its own one-minute delay, a busy key would
   * never catch up.
   */
  readonly behind = new Map<string, string>();
  readonly #rows: readonly ReadRow[];
  readonly #waitQueues = new Map<OutboxRow, WaitQueue>();

  /** `groups` has the refused rows outside the round. */
  constructor(state: State, round: readonly ReadRow[], groups: readonly RefusedGroup[]) {
    this.#rows = round;
    if (!round.some(({ member }) => wantsOrderedKey(state, member))) return;
    this.#rows = round.toSorted((a, b) => a.row.place - b.row.place);
    const keyed = round.map((one) => ({ ...one, key: keyOf(state, one.row) }));
    const byKey = new Map<string | undefined, WaitQueue>();
    for (const { key, member } of keyed) {
      if (key !== undefined && wantsOrderedKey(state, member))
        byKey.set(key, { key, sequence: new Sequence(() => true) });
    }
    for (const { row, key } of keyed) {
      const waitQueue = byKey.get(key);
      if (waitQueue) this.#waitQueues.set(row, waitQueue);
    }
    for (const group of groups.toSorted((a, b) => b.firstPosition - a.firstPosition)) {
      const waitQueue = byKey.get(keyOf(state, group));
      if (waitQueue) waitQueue.ahead = group;
    }
  }

  /** Splits the round where a row repeats an id, because a single enqueue would decide that row out of order. */
  *parts(): Iterable<readonly ReadRow[]> {
    const ids = new Set<string>();
    let from = 0;
    for (const [i, { row }] of this.#rows.entries()) {
      const id = IdLocks.nameOf(row);
      if (ids.has(id) && this.#waitQueues.has(row)) {
        yield this.#rows.slice(from, i);
        ids.clear();
        from = i;
      }
      ids.add(id);
    }
    yield this.#rows.slice(from);
  }

  /** Returns what to enqueue for the row, or why it must wait. */
  admit({ row, member }: ReadRow): Member | SkeinError {
    const waitQueue = this.#waitQueues.get(row);
    if (!waitQueue) return member;
    if (member instanceof SkeinError) {
      waitQueue.isCut = true;
      return member;
    }
    if (waitQueue.ahead && waitQueue.ahead.firstPosition < row.place) {
      this.behind.set(row.row, waitQueue.ahead.lastRow);
      return waiting(waitQueue);
    }
    return waitQueue.isCut || waitQueue.refusal
      ? waiting(waitQueue)
      : { ...member, sequence: waitQueue.sequence };
  }

  /**
   * Takes the error that the enqueue returned for a row, which may be an earlier row's error. Returns the row's own
   * error.
   */
  outcomeOf({ row, member }: ReadRow, error: SkeinError): SkeinError {
    const waitQueue = this.#waitQueues.get(row);
    if (!waitQueue || error instanceof IdConflict) return error;
    const { refusal } = waitQueue;
    waitQueue.refusal ??= error;
    if (!refusal || member instanceof SkeinError) return error;
    return isOfCluster(refusal) ? refusal : waiting(waitQueue);
  }
}

function waiting({ key }: WaitQueue): SkeinError {
  const message = `An earlier row with the ordered key ${JSON.stringify(key)} has not become a job yet.`;
  const hint = "This row follows once that one is accepted or deleted.";
  return new SkeinError("conflict", message, { hint });
}

/** A row that was refused before its task was deployed has a key only now, so the table cannot have recorded it. */
export function keyFieldsByTask({ definitions }: State) {
  return [...definitions].flatMap(([task, { task: defined }]) =>
    defined.keysFrom?.key ? { task, field: defined.keysFrom.key.from } : [],
  );
}

/** A row whose input gives no key holds up no other. */
function keyOf({ definitions }: State, { task, options, input }: OutboxRow | RefusedGroup) {
  const given = concurrencyKeyIn(options);
  const { concurrency, keysFrom } = definitions.get(task)?.task ?? {};
  if (given !== undefined || !keysFrom?.key) return given ?? concurrency?.key;
  const keys = keysOfInput({ task, keysFrom: { key: keysFrom.key } }, input);
  return "message" in keys ? undefined : keys.key;
}
