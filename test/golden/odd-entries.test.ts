// A replay decodes exactly the entry that the leader applied, whatever its texts and numbers are (J9). The
// shapes come from the golden journals, which hold every kind of entry.

import { readdirSync, readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Entry } from "../../src/core/entry.ts";
import { anyText, oddNumber } from "../../src/lib/odd-values.fixture.ts";
import {
  decodeEntries,
  encodeEntries,
  entriesFormat,
} from "../../src/master/deciding/state-machine/codec.ts";
import { unpackBatches, untold } from "./golden.ts";

const folder = new URL(".", import.meta.url);
const shapes: Record<string, Entry[]> = {};
for (const name of readdirSync(folder).filter((one) => one.endsWith(".journal"))) {
  for (const { bytes, format } of unpackBatches(readFileSync(new URL(name, folder)))) {
    for (const entry of decodeEntries(bytes, format)) (shapes[entry.kind] ??= []).push(entry);
  }
}

/** Values of the same shape, with any text for each string and any number for each number. */
function like(value: unknown): fc.Arbitrary<unknown> {
  if (typeof value === "string") return anyText;
  if (typeof value === "number") return oddNumber;
  if (value instanceof Uint8Array) return fc.uint8Array();
  if (typeof value !== "object" || value === null) return fc.constant(value);
  if (Array.isArray(value)) return fc.tuple(...value.map(like));
  // An empty record, such as a job's labels, could hold anything.
  if (Object.keys(value).length === 0)
    return fc.tuple(anyText, anyText).map(([key, text]) => ({ [`${key}.`]: text }));
  const fields = Object.entries(value).map(([key, item]) => {
    // These two decide how an entry is packed.
    return [key, key === "kind" || key === "v" ? fc.constant(item) : like(item)] as const;
  });
  return fc.record(Object.fromEntries(fields), { noNullPrototype: true });
}

const replayed = (entry: unknown) =>
  decodeEntries(Uint8Array.from(encodeEntries([entry as Entry])), entriesFormat)[0];

test("the shapes cover every kind of entry", () => {
  const kinds = Object.fromEntries(Object.keys(shapes).map((kind) => [kind, 1]));
  expect(untold({ kinds })).toEqual([]);
});

test.each(Object.keys(shapes))("any entry %s is decoded as it was applied", async (kind) => {
  const entries = fc.constantFrom(...(shapes[kind] ?? [])).chain(like);
  const property = fc.property(entries, (entry) => {
    expect(replayed(entry)).toStrictEqual(entry);
  });
  await fc.assert(property, { numRuns: 60 });
});

test("a field that is undefined does not come back as null", () => {
  expect(replayed({ kind: "renewed", v: 1, said: undefined })).toEqual({ kind: "renewed", v: 1 });
});
