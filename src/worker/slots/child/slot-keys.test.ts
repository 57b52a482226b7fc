import { expect, test } from "vitest";
import { stepKey } from "../../../hashes/step-key.ts";
import type { RangeOrigin } from "../../../protocol/model.ts";
import type { RunnerAttempt } from "./slot-attempt.ts";
import { stepKeyOf } from "./slot-keys.ts";

const attempt = (origin?: RangeOrigin) =>
  ({ job: { job: "own" }, task: 2, origin }) as RunnerAttempt;

test("a task's keys come from its job's id, or from the task that it repeats", () => {
  expect(stepKeyOf(attempt(), "a")).toBe(stepKey({ seed: "own", task: 2 }, "a"));
  expect(stepKeyOf(attempt({ seed: "first", offset: 3 }), "a")).toBe(
    stepKey({ seed: "first", task: 5 }, "a"),
  );
});

test.each([
  ["too_large", attempt({ seed: "", offset: 0 }), "a"],
  ["invalid", attempt(), ""],
])("a key that could change is refused with %s", (code, given, name) => {
  expect(() => stepKeyOf(given, name)).toThrow(expect.objectContaining({ code }));
});
