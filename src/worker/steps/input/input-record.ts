// The format of the record of a parsed input. Every version writes a list of paths and values. Since 0.9.0, the entry
// with the empty path is a header, so a change of the entire input has the path "input".

import { limits } from "../../../protocol/limits.ts";
import { changesBetween, leafOf, withChanges, type Change, type Path } from "./input-changes.ts";
import type { FoundChange } from "./input-changes.ts";
import { PartHashes } from "./part-hashes.ts";
import type { InputRecord } from "../step-port.ts";

/** It leaves room for the rest of the request. */
const changesBytesMax = limits.partBytesMax / 2;

interface Header {
  /** From `codeDigest`. */
  readonly code: string;
  /** Since 0.10.0. */
  readonly version?: 2;
  /** The hash of the entire parsed input, if some changes are not listed. */
  readonly hash?: string | undefined;
  /** Version 0.9.0 listed only defaults, and had all changes here if it could rebuild the input from them. */
  readonly changes?: readonly OldChange[];
}

interface Entry extends FoundChange {
  readonly json: string;
}

type OldChange = readonly [Path, "deleted" | "undefined" | "json" | "date" | "bigint", unknown];

export interface RecordedInput extends Partial<Omit<Header, "changes">> {
  readonly changes: readonly Change[];
  /** Whether `changes` has every difference between the given and the parsed input. */
  readonly isComplete: boolean;
  /** Returns the parsed input with its placeholders, or undefined if the record does not describe all of it. */
  rebuild(given: unknown): { readonly value: unknown } | undefined;
}

/** Call it before the function can change its input. Only a job with steps or children calls `write`. */
export function prepareRecord(given: () => unknown, parsed: unknown) {
  const { found, isComplete } = changesBetween(given(), parsed);
  const entries = found.map(({ change, origin }) => ({ change, origin, json: entryOf(change) }));
  const bytes = entries.reduce((sum, { json }) => sum + Buffer.byteLength(json) + 1, 0);
  const hash =
    isComplete && bytes <= changesBytesMax ? undefined : new PartHashes(given).of(parsed);
  const mayVary = !isComplete || entries.some(({ origin }) => origin !== "conversion");
  const write = (code: string): InputRecord => {
    const safe = withoutNewSecrets(entries, new PartHashes(given));
    // A default is the most likely to vary, and to be the key of an effect.
    const byOrigin = (wanted: string) => safe.filter(({ origin }) => origin === wanted);
    const kept = hash ? fitting([...byOrigin("default"), ...byOrigin("other")]) : safe;
    const header = JSON.stringify([[], { code, version: 2, hash } satisfies Header]);
    return { json: `[${[...kept.map(({ json }) => json), header].join()}]`, mayVary };
  };
  const equals = ({ changes }: RecordedInput) =>
    changes.map(entryOf).join() === entries.map(({ json }) => json).join();
  return { isPredictable: !mayVary && hash === undefined, equals, write };
}

/**
 * Under load, the search for changes can miss a secret that has just been set. Reading the environment for every parse would
 * cost more than a small job, so only a job that is about to record text does so.
 */
function withoutNewSecrets(entries: readonly Entry[], hashes: PartHashes): readonly Entry[] {
  return entries.map((entry) => {
    const { change, origin } = entry;
    const value = leafOf(change);
    if (origin === "conversion" || !hashes.hasCurrentSecret(value)) return entry;
    return { ...entry, json: entryOf([change[0], null, "hash", hashes.of(value)]) };
  });
}

function entryOf([path, ...rest]: Change): string {
  return JSON.stringify([path.length > 0 ? path : "input", ...rest]);
}

function fitting(entries: readonly Entry[]): Entry[] {
  let bytesLeft = changesBytesMax;
  return entries.filter(({ json }) => {
    const bytes = Buffer.byteLength(json) + 1;
    if (bytes > bytesLeft) return false;
    bytesLeft -= bytes;
    return true;
  });
}

export function readRecord(json: string): RecordedInput {
  // The casts assume the format that `prepareRecord` or an earlier version wrote.
  const entries = JSON.parse(json) as (readonly [Path | "input", ...unknown[]])[];
  const header = entries.find(([path]) => path.length === 0)?.[1] as Header | undefined;
  const changes = entries
    .filter(([path]) => path.length > 0)
    .map(([path, ...rest]) => [path === "input" ? [] : path, ...rest] as unknown as Change);
  const isComplete = header?.version === 2 && header.hash === undefined;
  const rebuild = (given: unknown) =>
    isComplete
      ? { value: withChanges(given, changes) }
      : header?.changes && { value: withOldChanges(given, header.changes) };
  return { ...header, changes, isComplete, rebuild };
}

function withOldChanges(given: unknown, changes: readonly OldChange[]): unknown {
  const root = { input: given };
  for (const [path, kind, value] of changes) {
    const owner = ["input", ...path]
      .slice(0, -1)
      .reduce<object>((one, key) => Object(Reflect.get(one, key)), root);
    const name = path.at(-1) ?? "input";
    if (kind === "deleted") Reflect.deleteProperty(owner, name);
    else if (kind === "date") Reflect.set(owner, name, new Date(Number(value)));
    else Reflect.set(owner, name, kind === "bigint" ? BigInt(String(value)) : value);
  }
  return root.input;
}
