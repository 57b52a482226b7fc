// Overlays the recorded input on the schema's fresh result, which supplies the parts that were recorded only as hashes.
// A plain object or list is copied before it is changed, because a transform may have returned a shared one.

import { isDeepStrictEqual } from "node:util";
import { orElse } from "../../../lib/untrusted.ts";
import { HashedPart, InstanceFields, isConversion, leafOf } from "./input-changes.ts";
import type { Change, Path } from "./input-changes.ts";
import { allPartsOf, isList, itemsOf, kindOf, listOf, ownField } from "./input-parts.ts";
import type { PartHashes } from "./part-hashes.ts";

export class InputOverlay {
  /** The parts that differ from the record, and could not be restored. */
  readonly differing: Path[] = [];
  /** The parts that were restored although the input had a value there, which the schema now converts differently. */
  readonly overruled: Path[] = [];
  /** A deploy has added a field or changed a type. */
  hasNewParts = false;
  readonly #isDeployed: boolean;
  readonly #hashes: PartHashes;

  constructor(hashes: PartHashes, { isDeployed }: { readonly isDeployed: boolean }) {
    this.#hashes = hashes;
    this.#isDeployed = isDeployed;
  }

  /** `recorded` is from `withChanges`. */
  apply(given: unknown, recorded: unknown, fresh: unknown, path: Path = []): unknown {
    if (recorded === fresh) return fresh;
    if (recorded instanceof HashedPart)
      return this.#hashes.matches(fresh, recorded.hash) ? fresh : this.#differs(path, fresh);
    const [was, kind] = [kindOf(recorded), kindOf(fresh)];
    const hasFields = was === "object" || recorded instanceof InstanceFields;
    if (hasFields && (kind === "object" || kind === "instance"))
      return this.#applyFields(given, Object(recorded), Object(fresh), path);
    if (isList(kind) && kind === was) return this.#applyItems(given, recorded, fresh, path);
    if (kind === was && isDeepStrictEqual(recorded, fresh)) return fresh;
    // New code cannot be expected to handle a value of another type than its schema declares.
    if (this.#isDeployed && kind !== was && fresh !== undefined) {
      this.hasNewParts = true;
      // The steps so far have used the recorded value, so the new one must be equivalent.
      const isEquivalent =
        recorded === given && isConversion(recorded, fresh) && !mayBeRounded(fresh);
      return recorded === undefined || isEquivalent ? fresh : this.#differs(path, fresh);
    }
    if (needsSchema(recorded)) return this.#differs(path, fresh);
    if ((given ?? "") !== "") this.overruled.push(path);
    return recorded;
  }

  #applyFields(given: unknown, recorded: object, fresh: object, path: Path): unknown {
    const changed = new Map<string, unknown>();
    for (const name of new Set([...Object.keys(recorded), ...Object.keys(fresh)])) {
      const now = ownField(fresh, name);
      const part = this.apply(ownField(given, name), ownField(recorded, name), now, [
        ...path,
        name,
      ]);
      if (!Object.is(part, now)) changed.set(name, part);
    }
    if (changed.size === 0) return fresh;
    return withFields(fresh, changed) ?? this.#differs(path, fresh);
  }

  #applyItems(given: unknown, recorded: unknown, fresh: unknown, path: Path): unknown {
    const [before, old, now] = [itemsOf(given), itemsOf(recorded), itemsOf(fresh)];
    const [differing, overruled] = [this.differing.length, this.overruled.length];
    const items = old.map((item, i) => this.apply(before[i], item, now[i], [...path, `${i}`]));
    if (old.length !== now.length) this.overruled.push(path);
    // The items may have moved, and one item's recorded fields must not be joined with another's hashed ones.
    if (this.differing.length > differing && this.overruled.length > overruled) {
      this.differing.length = differing;
      this.overruled.length = overruled;
      return this.#differs(path, fresh);
    }
    const kind = kindOf(fresh);
    const isSame = old.length === now.length && items.every((item, i) => Object.is(item, now[i]));
    return isSame || !isList(kind) ? fresh : frozenLike(fresh, listOf(kind, items));
  }

  #differs(path: Path, fresh: unknown): unknown {
    this.differing.push(path);
    return fresh;
  }
}

/** Whether a rebuilt input has parts that only the schema can create. */
export function needsSchema(recorded: unknown): boolean {
  const isPlaceholder = (part: unknown) =>
    part instanceof HashedPart || part instanceof InstanceFields;
  return allPartsOf([recorded]).some(isPlaceholder);
}

/** For a record that lists only some changes: restores one value, if the schema has supplied one of its type. */
export function withLeaf(fresh: unknown, change: Change, depth = 0): unknown {
  const key = change[0][depth];
  if (key === undefined) {
    const leaf = leafOf(change);
    // Earlier versions did not mark dates.
    const value = kindOf(fresh) === "date" && typeof leaf === "number" ? new Date(leaf) : leaf;
    return kindOf(value) === kindOf(fresh) && !(value instanceof HashedPart) ? value : fresh;
  }
  const now = ownField(fresh, key);
  const part = withLeaf(now, change, depth + 1);
  if (Object.is(part, now)) return fresh;
  if (Array.isArray(fresh)) return frozenLike(fresh, fresh.with(Number(key), part));
  return withFields(Object(fresh), new Map([[key, part]])) ?? fresh;
}

/** An instance may have private fields, so it is changed in place. Returns undefined if it refuses. */
function withFields(owner: object, fields: ReadonlyMap<string, unknown>): object | undefined {
  if (kindOf(owner) !== "object") {
    const isSet = [...fields].map(([name, value]) =>
      orElse(() => Reflect.set(owner, name, value), false),
    );
    return isSet.includes(false) ? undefined : owner;
  }
  const copy = { ...owner, ...Object.fromEntries(fields) };
  for (const [name, value] of fields) if (value === undefined) Reflect.deleteProperty(copy, name);
  return frozenLike(owner, Object.setPrototypeOf(copy, Reflect.getPrototypeOf(owner)));
}

/** Such a number may stand for another id than the text that it was parsed from. */
function mayBeRounded(value: unknown): boolean {
  return typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
}

function frozenLike(original: unknown, copy: object): object {
  return Object.isFrozen(original) ? Object.freeze(copy) : copy;
}
