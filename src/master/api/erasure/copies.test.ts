import { expect, test } from "vitest";
import type { LocationFacts } from "../../storage/store/store.ts";
import { expiryOfCopies, type CopyFacts } from "./copies.ts";

const dayMs = 86_400_000;
const usual: CopyFacts = {
  historyBySize: undefined,
  isFailing: false,
  hasCheckpoints: false,
  store: undefined,
};

function storeOf(graceMs: number, more: Partial<LocationFacts> = {}, sharedUntil?: number) {
  const place = {
    place: "bucket",
    address: "s3://b",
    bytes: 0,
    trashKeys: 0,
    failure: undefined,
  } as const;
  return { store: { locations: [{ ...place, graceMs, ...more }], sharedUntil } };
}

test.each([
  ["a disk", {}, 9],
  ["a disk and a bucket", storeOf(7 * dayMs), 9],
  ["a disk and a bucket with a long grace", storeOf(30 * dayMs), 30],
  ["checkpoints", { hasCheckpoints: true }, 12],
  ["checkpoints in a bucket", { hasCheckpoints: true, ...storeOf(7 * dayMs) }, 19],
])("the last copy on %s expires after the manual's number of days", (_, facts, days) => {
  const { copiesExpireAt } = expiryOfCopies({ ...usual, ...facts }, 0);
  expect(Date.parse(copiesExpireAt ?? "") / dayMs).toBeCloseTo(days, 1);
});

test.each([
  [{ historyBySize: "setting" }, "--history"],
  [{ historyBySize: "snapshot" }, "a quarter"],
  [{ isFailing: true }, "are failing"],
  [storeOf(dayMs, { versioning: "expiring" }), "s3://b is versioned"],
  [storeOf(dayMs, {}, 1), "Another cluster"],
] as const)("no time is promised with %j", (facts, why) => {
  expect(expiryOfCopies({ ...usual, ...facts }, 0)).toEqual({
    copiesExpireAt: null,
    copiesKept: expect.stringContaining(why),
  });
});
