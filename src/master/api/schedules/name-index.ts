// Sorts the names of the schedules once for all pages of a list. A page then costs as much as its own schedules.

import { byText } from "../../../core/classes.ts";
import { declaredName } from "../../../core/schedules/app-names.ts";
import type { State } from "../../../core/state.ts";

export interface ListedName {
  /** The name that the reader knows. */
  readonly name: string;
  readonly stored: string;
}

/** By `State.schedulesVersion`, and then by owner. */
const indexes = new WeakMap<object, Map<string | undefined, readonly ListedName[]>>();

/** The schedules of one app's token under the names that it has declared, or all schedules without `owner`. */
export function sortedNames(state: State, owner: string | undefined): readonly ListedName[] {
  const byOwner = indexes.get(state.schedulesVersion) ?? new Map<typeof owner, ListedName[]>();
  const known = byOwner.get(owner);
  if (known) return known;
  const names: ListedName[] = [];
  for (const [stored, { settings }] of state.schedules) {
    if (owner === undefined) names.push({ name: stored, stored });
    else if (settings.spec.by === owner)
      names.push({ name: declaredName(state, owner, stored), stored });
  }
  names.sort((a, b) => byText(a.name, b.name));
  indexes.set(state.schedulesVersion, byOwner.set(owner, names));
  return names;
}

/** Returns the index of the first name that passes `test`. All later names must pass it too. */
export function firstWhere(names: readonly ListedName[], test: (name: string) => boolean): number {
  let [low, high] = [0, names.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (test(names[middle]?.name ?? "")) high = middle;
    else low = middle + 1;
  }
  return low;
}
