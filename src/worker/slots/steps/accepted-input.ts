// A schema may reject an input that it accepted earlier, as when it requires a date in the future. It then returns
// no value. So the record of the input's defaults also says how the parsed input differed from the given one, and a
// later attempt or an undo rebuilds it from that, unless the schema has changed.
//
// A transform may decrypt or look up a secret, so the changes have no text or number that is not stored already.
//
// The record is a list of paths and values. The acceptance has the empty path, which workers of 0.8.0 ignore.

import { isDeepStrictEqual } from "node:util";
import { isSameCode } from "./code-digest.ts";
import {
  defaultsToStore,
  isContainer,
  type Default,
  type Path,
  type StoredDefault,
} from "./input-defaults.ts";
import { shapeOf, type DescribedSchema } from "./schema-shape.ts";
import type { InputRecord } from "./step-port.ts";

/** Every attempt with a schema pays for the copy, and every job with steps for the record. */
const valuesMax = 2_000;
const changesLengthMax = 4_096;

type Change =
  | readonly [Path, "deleted" | "undefined"]
  | readonly [Path, "json", unknown]
  | readonly [Path, "date", number]
  | readonly [Path, "bigint", string];

interface Acceptance {
  readonly code: string;
  readonly shape: string | undefined;
  /** Absent if the parsed input cannot be rebuilt. */
  readonly changes: readonly Change[] | undefined;
}

export interface InputSource {
  readonly schema: DescribedSchema;
  /** From `codeDigest`. */
  code(): string;
  /** Decodes the input again, because the schema or the function may have modified it. */
  given(): unknown;
}

/** Call it before the function can change its input. It returns a function, which only a job with steps calls. */
export function inputRecorder(
  source: InputSource,
  parsed: unknown,
  defaults: readonly Default[],
  warn: (text: string) => void,
): () => InputRecord {
  const copy = copyOf(parsed);
  return () => {
    const stored = defaultsToStore(defaults, warn);
    const changes = copy && changesBetween(source.given(), copy.value, stored);
    const acceptance: Acceptance = { code: source.code(), shape: shapeOf(source.schema), changes };
    return { json: JSON.stringify([...stored, [[], acceptance]]), hasDefaults: stored.length > 0 };
  };
}

/** Rebuilds the parsed input from the first usable record, or says why there is none. */
export function acceptedInput(
  source: InputSource,
  records: readonly (string | undefined)[],
): { readonly value: unknown } | { readonly why: string } {
  // `inputRecorder` wrote them.
  const entries = records.flatMap((json) => JSON.parse(json ?? "[]") as [Path, Acceptance][]);
  const all = entries.filter(([path]) => path.length === 0).map(([, one]) => one);
  if (all.length === 0) return { why: "No step has recorded that the schema accepted it" };
  const shape = shapeOf(source.schema);
  const same = all.find(
    (one) => one.shape === shape && (shape !== undefined || isSameCode(one.code, source.code())),
  );
  if (!same) return { why: "It was accepted earlier, but a deploy may have changed the schema" };
  if (!same.changes)
    return {
      why: "It was accepted earlier, but its parsed value was too large to store, or computed by a transform",
    };
  return { value: withChanges(source.given(), same.changes) };
}

export function acceptedWarning(issues: string): string {
  return `Continuing with the input as it was parsed when the job began, although now ${issues}`;
}

export function rejectedAgain(
  issues: string,
  why: string,
  { isOfApp }: { isOfApp: boolean },
): string {
  const remedy = isOfApp
    ? "A retry has the same input, so first deploy a schema that accepts it"
    : "A retry has the same input and code, so submit a new job, or reverse the work manually";
  return `${issues}. ${why}. ${remedy}. A check that depends on the time belongs in a step`;
}

function copyOf(parsed: unknown): { readonly value: unknown } | undefined {
  let left = valuesMax;
  const copy = (value: unknown): unknown => {
    if (isDate(value)) return new Date(value);
    if (left < 0 || !isContainer(value)) return value;
    if (Array.isArray(value)) return (left -= value.length) < 0 ? value : value.map(copy);
    const names = Object.keys(value);
    if ((left -= names.length) < 0) return value;
    const fields: Record<string, unknown> = { ...value };
    for (const name of names) fields[name] = copy(fields[name]);
    return fields;
  };
  const value = copy(parsed);
  return left < 0 ? undefined : { value };
}

function changesBetween(
  given: unknown,
  parsed: unknown,
  defaults: readonly StoredDefault[],
): Change[] | undefined {
  const added = new Set<unknown>(defaults.map(([, value]) => value));
  const changes: Change[] = [];
  const compare = (before: unknown, value: unknown, path: Path): boolean => {
    if (before !== undefined && !isContainer(value) && isDeepStrictEqual(before, value))
      return true;
    if (path.at(-1) === "__proto__") return false;
    if (!isContainer(value)) {
      if (mayBeSecret(value, before) && !added.has(value)) return false;
      const change = changeTo(value, path);
      if (change) changes.push(change);
      return change !== undefined;
    }
    const isKept = isContainer(before) && lengthOf(before) === lengthOf(value);
    if (!isKept) changes.push([path, "json", Array.isArray(value) ? [] : {}]);
    const old = new Map(isKept ? Object.entries(before) : []);
    for (const name of old.keys())
      if (!Object.hasOwn(value, name)) changes.push([[...path, name], "deleted"]);
    return Object.entries(value).every(([name, one]) =>
      compare(old.get(name), one, [...path, name]),
    );
  };
  const fits = compare(given, parsed, []) && JSON.stringify(changes).length <= changesLengthMax;
  return fits ? changes : undefined;
}

/** Whether it is a text or a number that differs from the given one by more than type, case and outer whitespace. */
function mayBeSecret(value: unknown, given: unknown): boolean {
  if (!isTextOrNumber(value)) return false;
  if (!isTextOrNumber(given)) return true;
  const [now, before] = [value, given].map((one) => String(one).trim().toLowerCase());
  return now !== before && value !== Number(given);
}

function isTextOrNumber(value: unknown): value is string | number | bigint {
  return ["string", "number", "bigint"].includes(typeof value);
}

function changeTo(value: unknown, path: Path): Change | undefined {
  if (value === undefined) return [path, "undefined"];
  if (typeof value === "bigint") return [path, "bigint", String(value)];
  if (isDate(value) && !Number.isNaN(value.getTime())) return [path, "date", value.getTime()];
  const isJson =
    value === null || ["string", "boolean"].includes(typeof value) || Number.isFinite(value);
  return isJson ? [path, "json", value] : undefined;
}

function withChanges(given: unknown, changes: readonly Change[]): unknown {
  const root = { input: given };
  for (const [path, kind, value] of changes) {
    const owner = ["input", ...path]
      .slice(0, -1)
      .reduce<object>((one, key) => Object(Reflect.get(one, key)), root);
    const name = path.at(-1) ?? "input";
    if (kind === "deleted") Reflect.deleteProperty(owner, name);
    else if (kind === "date") Reflect.set(owner, name, new Date(value));
    else Reflect.set(owner, name, kind === "bigint" ? BigInt(value) : value);
  }
  return root.input;
}

/** A subclass, such as a date with a time zone, could not be rebuilt. */
function isDate(value: unknown): value is Date {
  return value instanceof Date && Object.getPrototypeOf(value) === Date.prototype;
}

function lengthOf(container: object): number | undefined {
  return Array.isArray(container) ? container.length : undefined;
}
