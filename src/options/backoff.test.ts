import { expect, test } from "vitest";
import { jobSpecSchema } from "../protocol/job-spec.ts";
import { unlimitedAttempts } from "../protocol/model/unlimited-attempts.ts";
import { parseBackoff } from "./backoff.ts";
import { policySpec } from "./policy-spec.ts";
import type { TaskRetry } from "./policy.ts";

const { retry, undoRetry } = jobSpecSchema.shape;
const stored = (defined: TaskRetry, given?: TaskRetry) =>
  retry.parse(policySpec({ retry: defined }, { retry: given }).retry);

test("a list is stored with its first and longest delay, and parses to itself again", () => {
  const list = stored({ backoff: ["10s", "1h", 500] });
  const backoffListMs = [10_000, 3_600_000, 500];
  expect(list).toMatchObject({ backoffMs: 10_000, backoffMaxMs: 3_600_000, backoffListMs });
  expect(JSON.stringify(retry.parse(list))).toBe(JSON.stringify(list));
});

test("a maximum shortens a list, unless it belongs to the backoff that the list replaces", () => {
  const backoff = ["10s", "1h"];
  expect(stored({ backoff, backoffMax: "1m" }).backoffListMs).toEqual([10_000, 60_000]);
  expect(stored({ backoffMax: "1m" }, { backoff }).backoffListMs).toEqual([10_000, 3_600_000]);
  expect(stored({ backoff }, { backoff: "2s" })).not.toHaveProperty("backoffListMs");
});

test.for([
  [[], "retry.backoff has 0 delays"],
  [Array.from({ length: 101 }, () => 1), "retry.backoff has 101 delays"],
  [["1s", "soon"], 'retry.backoff[1]: "soon" is not a valid duration'],
  [[-1], "retry.backoff[0]: -1 is not a valid duration"],
] as const)("an invalid list is refused with its path: %#", ([backoff, message]) => {
  expect(() => parseBackoff({ backoff }, "retry")).toThrow(message);
});

test("an undo with unlimited attempts needs a last delay above 0", () => {
  const accepts = (backoffListMs: number[]) =>
    undoRetry.safeParse({ attempts: unlimitedAttempts, backoffListMs }).success;
  expect([accepts([0, 1_000]), accepts([1_000, 0])]).toEqual([true, false]);
});

test("the types check each delay", () => {
  // @ts-expect-error A delay is a duration.
  expect(() => stored({ backoff: [true] })).toThrow("retry.backoff[0]");
});
