// Splits a submitted spec into what many submits have in common, and the fields that usually differ. A client
// sends the common part once for a group, and a master validates it once.

import { ownOptionNames } from "./model/job-options.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface SplitSpec {
  /**
   * The spec with null in place of each own field, which preserves the order of the keys. `{ ...common, ...own }`
   * therefore has the same JSON as the entire spec, whose hash is stored with an idempotency key (K8).
   */
  readonly common: Fields;
  readonly own: Fields;
}

export function splitSpec(spec: Fields): SplitSpec {
  const common: Record<string, unknown> = { ...spec };
  const own: Record<string, unknown> = {};
  for (const name of ownOptionNames) {
    if (spec[name] === undefined) continue;
    own[name] = spec[name];
    common[name] = null;
  }
  return { common, own };
}

/**
 * Whether `splitSpec` would return these two for `{ ...common, ...own }`. A client of another version may split a
 * spec differently, in which case the master validates all of it.
 */
export function areSplit(common: Fields, own: Fields): boolean {
  let count = 0;
  for (const name of ownOptionNames) {
    if (common[name] !== (own[name] === undefined ? undefined : null)) return false;
    if (common[name] === null) count++;
  }
  return count === Object.keys(own).length;
}
