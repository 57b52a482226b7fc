import { expect, test } from "vitest";
import { SkeinError, type ErrorCode } from "../../protocol/errors.ts";
import { submitSchema } from "../../protocol/job-spec.ts";
import { olderMaster } from "./command-options.ts";

/** The refusal of a master whose schema lacks these fields. */
function refusal(fields: object, code: ErrorCode = "invalid"): SkeinError {
  const spec = { task: "t", code: { kind: "command", argv: ["true"] }, ...fields };
  const issues = submitSchema.safeParse({ spec }).error?.issues ?? [];
  const details = issues.map(({ message }) => ({ pointer: "/spec", detail: message }));
  return new SkeinError(code, "The body is not valid.", { fields: details });
}

test.each([
  [{ on: "ended" }, "--after-end"],
  [{ notYetKnown: 1, other: 2 }, "--not-yet-known"],
])("a master that lacks a field of %j is too old for %s", (fields, flag) => {
  expect(() => olderMaster(refusal(fields))).toThrow(`it does not support ${flag}.`);
});

test("a wrong value, and an input that a task's own schema refuses, keep their errors", () => {
  for (const error of [refusal({ priority: "high" }), refusal({ other: 1 }, "bad_input")]) {
    expect(() => olderMaster(error)).toThrow(error.message);
  }
});
