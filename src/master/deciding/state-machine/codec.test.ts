import { expect, test } from "vitest";
import type { Entry } from "../../../core/entry.ts";
import { decodeEntries, encodeAtLevel, entriesFormat } from "./codec.ts";

function copyOf(length: number): Entry[] {
  const value = "1".repeat(1_000);
  const records = Array.from(
    { length },
    (_, i) => ({ type: "value", name: `${i}`, value }) as const,
  );
  const place = { job: 1, task: 0, attempt: 0, request: 0 };
  return [{ kind: "stepsAdded", v: 1, ...place, records, payloads: [], blobs: [] }];
}

test("a long copy of records is compressed, and is decoded as it was", () => {
  const entries = copyOf(2_000);
  const { format, bytes } = encodeAtLevel(entries, 12);
  expect(bytes.length).toBeLessThan(100_000);
  expect(decodeEntries(bytes, format)).toEqual(entries);
});

test("an ordinary batch is not compressed, and neither is any that 0.11.0 must read", () => {
  expect(encodeAtLevel(copyOf(100), 12).format).toBe(entriesFormat);
  expect(encodeAtLevel(copyOf(2_000), 11).format).toBe(entriesFormat);
});
