// A task's schema runs in every attempt, and a default such as `randomUUID` or `new Date` gives another value each
// time. So whatever the schema supplies where the input has nothing or null is recorded before the first step, and put
// back before a replay. What cannot be put back is reported at that step.

import { typeOf } from "../../../protocol/data/values.ts";
import { limits } from "../../../protocol/limits.ts";

export type Path = readonly string[];
type Plain = string | number | boolean;
export type StoredDefault = readonly [path: Path, value: Plain];

export interface Default {
  readonly path: Path;
  /** Absent if it cannot be stored. A date is in milliseconds. */
  readonly value?: Plain;
  /** The object that has the field. Absent if the field cannot be set. */
  readonly owner?: object;
}

/** It leaves room for the rest of the record. */
const storedBytesMax = limits.partBytesMax / 2;
const fieldsShown = 10;

/** The values in `parsed` where `given` has nothing or null. Call it before the function can change its input. */
export function defaultsIn(given: unknown, parsed: unknown): readonly Default[] {
  const found: Default[] = [];
  const path: string[] = [];
  const owners: object[] = [];
  const searchFields = (before: unknown, owner: object): void => {
    if (owners.includes(owner)) return;
    owners.push(owner);
    for (const name of Object.keys(owner)) {
      path.push(name);
      search(isObject(before) ? Reflect.get(before, name) : undefined, Reflect.get(owner, name));
      path.pop();
    }
    owners.pop();
  };
  const search = (before: unknown, value: unknown): void => {
    if (value === before || isNothing(value) || typeof value === "function") return;
    if (isContainer(value)) {
      searchFields(before, value);
    } else if (isNothing(before)) {
      // An added instance is not searched, because fields such as a decimal's digits are only valid together.
      found.push(defaultAt([...path], value, owners.at(-1)));
    } else if (isContainer(before) && isObject(value) && typeOf(value) === "Object") {
      // An instance without public fields may have defaults in private ones.
      if (Object.keys(value).length === 0) found.push({ path: [...path] });
      else searchFields(before, value);
    }
  };
  try {
    search(given, parsed);
  } catch {
    // A getter that throws must not fail the job. The search is incomplete, so the whole input is reported.
    found.push({ path: [] });
  }
  return found;
}

function defaultAt(path: Path, supplied: unknown, owner: object | undefined): Default {
  const value = supplied instanceof Date ? supplied.getTime() : supplied;
  if (!owner || !isPlain(value)) return { path };
  const field = Object.getOwnPropertyDescriptor(owner, path.at(-1) ?? "");
  return field?.writable ? { path, value, owner } : { path, value };
}

/** Returns the defaults that fit in the record, and warns of those that a replay will compute again. */
export function defaultsToStore(
  defaults: readonly Default[],
  warn: (text: string) => void,
): readonly StoredDefault[] {
  const stored: StoredDefault[] = [];
  const recomputed = new Set<string>();
  let bytesLeft = storedBytesMax;
  for (const { path, value, owner } of defaults) {
    const bytes = Buffer.byteLength(JSON.stringify([path, value])) + 1;
    if (value !== undefined && bytes <= bytesLeft) {
      stored.push([path, value]);
      bytesLeft -= bytes;
      if (owner) continue;
    }
    if (recomputed.size < fieldsShown) recomputed.add(fieldAt(path));
  }
  if (recomputed.size > 0) warn(recomputedWarning([...recomputed]));
  return stored;
}

/** Puts recorded defaults in the place of new ones. A later record takes precedence. */
export function restoreDefaults(
  defaults: readonly Default[],
  records: readonly (string | undefined)[],
): void {
  // `inputRecorder` wrote them.
  const entries = records.flatMap((json) => (json ? (JSON.parse(json) as [Path, unknown][]) : []));
  if (entries.length === 0) return;
  const recorded = new Map(entries.map(([path, value]) => [JSON.stringify(path), value]));
  for (const { path, value: fresh, owner } of defaults) {
    const value = recorded.get(JSON.stringify(path));
    if (!owner || value === fresh || typeof value !== typeof fresh) continue;
    const name = path.at(-1) ?? "";
    const isDate = Reflect.get(owner, name) instanceof Date;
    Reflect.set(owner, name, isDate ? new Date(Number(value)) : value);
  }
}

/** The items of an array share a name. */
function fieldAt(path: Path): string {
  const parts = path.map((name) => (/^\d+$/.test(name) ? "[]" : `.${name.slice(0, 40)}`));
  return `input${parts.join("")}`;
}

function recomputedWarning(fields: readonly string[]): string {
  return `Cannot keep the schema's defaults for ${fields.join(", ")}. Only strings, finite numbers, booleans and dates in writable public fields are kept, up to ${storedBytesMax / 1024} KiB. A replay or an undo computes the rest again, and may repeat an effect if they differ. Pass such values in the input, or compute them in a step.`;
}

function isNothing(value: unknown): boolean {
  return value === undefined || value === null;
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

export function isContainer(value: unknown): value is object {
  return (
    isObject(value) && (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype)
  );
}

function isPlain(value: unknown): value is Plain {
  return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
}
