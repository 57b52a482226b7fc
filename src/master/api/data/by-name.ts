// Pages through long lists that are sorted by name, such as kept values and schedules.

import { SkeinError } from "../../../protocol/errors.ts";

/** The name after which the page begins. @throws SkeinError `bad_request` */
export function afterCursor(cursor = ""): string {
  const after = Buffer.from(cursor, "base64url").toString();
  if (cursorOf(after) === cursor) return after;
  throw new SkeinError("bad_request", "The cursor does not belong to this list.");
}

export function cursorOf(name: string): string {
  return Buffer.from(name).toString("base64url");
}

/** Sorting all of 100,000 names would hold up the loop. */
export function firstByName<Item extends { readonly name: string }>(
  all: readonly Item[],
  count: number,
): Item[] {
  const cut = (some: Item[]) => some.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, count);
  let first: Item[] = [];
  let bound: string | undefined;
  for (const item of all) {
    if ((bound !== undefined && item.name > bound) || first.push(item) < 2 * count) continue;
    first = cut(first);
    bound = first.at(-1)?.name;
  }
  return cut(first);
}
