import { expect, test } from "vitest";
import { takesOf } from "./takes-flags.ts";

test("a worker without these options says nothing", () => {
  expect(takesOf({})).toBeUndefined();
  expect(takesOf({ queue: ["a", "b", "a"], priorityMin: 0 })).toEqual({
    queues: ["a", "b"],
    priorityMin: 0,
  });
});

test("a list in one option and an empty range are refused", () => {
  expect(() => takesOf({ queue: ["a,b"] })).toThrow("is not a valid queue name");
  expect(() => takesOf({ priorityMin: 2, priorityMax: 1 })).toThrow("would accept no jobs");
});
