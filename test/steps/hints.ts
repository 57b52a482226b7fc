// Follows the hint of a refusal as a developer would, who knows what the deploy has changed.

import {
  isListed,
  namesOf,
  originalName,
  type Declaration,
  type Edit,
  type Version,
} from "./versions.ts";

/**
 * Pastes each declaration of the hint that is true of some edit, with whatever else it names, except that a renamed
 * call is never declared as added or removed. Returns undefined if the hint has no such declaration.
 */
export function declarationIn(
  hint: string,
  edits: readonly Edit[],
  { applied }: Version,
): Declaration | undefined {
  const offered = (key: string, none: string) =>
    JSON.parse(new RegExp(`${key}: ([[{] ?".*?" ?[\\]}])`).exec(hint)?.[1] ?? none);
  const isRenamed = (name: string) =>
    edits.some(({ kind, site }) => kind === "rename" && site === originalName(name));
  const now = edits.flatMap((edit) => namesOf(edit, applied.includes(edit)));
  const other = edits.flatMap((edit) => namesOf(edit, !applied.includes(edit)));
  const pasted = (key: string, truths: readonly string[]): string[] => {
    const names: string[] = offered(key, "[]").filter((name: string) => !isRenamed(name));
    return truths.some((name) => isListed(names, name)) ? names : [];
  };
  const added = pasted("added", now);
  const removed = pasted(
    "removed",
    other.filter((name) => !now.includes(name)),
  );
  const suggested = Object.entries<string>(offered("renamed", "{}"));
  // A hint that names several missing or new calls can only guess which belong together.
  const pairs = offered("removed", "[]").flatMap((former: string) =>
    offered("added", "[]").map((current: string) => [former, current]),
  );
  const renames = (pairs.length > 1 ? pairs : suggested).filter(
    ([former, current]: [string, string]) => originalName(former) === originalName(current),
  );
  if (added.length + removed.length + renames.length === 0) return undefined;
  return { added, removed, renamed: Object.fromEntries(renames) };
}
