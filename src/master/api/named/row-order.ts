// Keeps an outbox row with an ordered key behind the refused rows with that key (I9). Their transactions have committed,
// so no caller could notice that they were overtaken.

import { namedSpec } from "../../../core/apps/named-spec.ts";
import type { State } from "../../../core/state.ts";
import type { OutboxRow, RefusedGroup } from "../../../journal/postgres/outbox.ts";
import { keysOfInput } from "../../../protocol/apps/input-keys.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { outboxName } from "../../../protocol/model/cluster.ts";
import type { Member } from "./members.ts";
import { concurrencyKeyIn } from "./row-options.ts";

interface ReadRow {
  readonly row: OutboxRow;
  readonly member: Member | SkeinError;
}

/** The place of the youngest row that may have to wait, or 0. Only the refused rows before it matter. */
export function lastOrderedPlace(state: State, round: readonly ReadRow[]): number {
  const ordered = round.filter((one) => wantsOrderedKey(state, one) && isValid(state, one));
  return Math.max(0, ...ordered.map(({ row }) => row.place));
}

function wantsOrderedKey({ definitions }: State, { member }: ReadRow): boolean {
  if (member instanceof SkeinError) return false;
  const defined = definitions.get(member.task)?.task.concurrency;
  return member.own?.concurrency?.hold ?? defined?.hold ?? false;
}

/**
 * Sorts a round by age, and refuses the rows that must wait. `groups` has the refused rows outside the round.
 * A waiting row is retried together with the one in `behind`. With a minute of its own, a busy key would never catch up.
 */
export function inKeyOrder(
  state: State,
  round: readonly ReadRow[],
  groups: readonly RefusedGroup[],
) {
  const oldest = new Map<string | undefined, RefusedGroup>();
  for (const group of groups.toSorted((a, b) => b.firstPlace - a.firstPlace))
    oldest.set(keyOf(state, group), group);
  const refusedNow = new Set<string>();
  const behind = new Map<string, string>();
  const byAge = round.toSorted((a, b) => a.row.place - b.row.place);
  const ordered = byAge.map((one): ReadRow => {
    const { row } = one;
    const key = keyOf(state, row);
    if (key === undefined) return one;
    if (!isValid(state, one)) {
      refusedNow.add(key);
      return one;
    }
    if (!wantsOrderedKey(state, one)) return one;
    const ahead = oldest.get(key);
    if (ahead && ahead.firstPlace < row.place) behind.set(row.row, ahead.lastRow);
    else if (!refusedNow.has(key)) return one;
    const message = `An earlier row with the ordered key ${JSON.stringify(key)} has not become a job yet.`;
    const hint = "This row follows once that one is accepted or deleted.";
    return { row, member: new SkeinError("conflict", message, { hint }) };
  });
  return { ordered, behind };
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

function isValid(state: State, { row, member }: ReadRow): boolean {
  if (member instanceof SkeinError) return false;
  const named = namedSpec(state, member.task, { ...member.policy, ...member.own }, outboxName);
  return named.ok && !(named.spec.keysFrom && "message" in keysOfInput(named.spec, row.input));
}
