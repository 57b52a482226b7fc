import { expect, test } from "vitest";
import { tracedSteps } from "./step-evidence.ts";
import type { StepRecord, StepType } from "./steps.ts";

/** Each word is a type, optionally with its code. `nested` is the value of a step inside. */
function recordOf(word: string): StepRecord {
  const [type, code = "a"] = word.split("@");
  const call = { code, after: 0 };
  return type === "nested"
    ? { type: "value", name: "inner", value: "", call: { ...call, parent: "wire" } }
    : { type: type as StepType, name: "wire", value: "", call };
}

test.each([
  ["value", true],
  ["failed", true],
  ["exhausted reset", true],
  ["error", true],
  ["began", true],
  ["nested", true],
  ["started", true],
  ["failed started failed withdrawn", true],
  ["started failed withdrawn started", true],
  ["started failed withdrawn failed", true],
  ["started withdrawn failed@b", true],
  ["started withdrawn", false],
  ["started began nested failed withdrawn", false],
  ["started failed withdrawn started exhausted withdrawn error", false],
  ["started failed withdrawn began started failed withdrawn", false],
  ["started failed withdrawn dropped exhausted stopped error", false],
  ["started failed withdrawn began@b", true],
  ["wait event", false],
])("the records %j show that a step may have run: %s", (words, expected) => {
  expect(tracedSteps(words.split(" ").map(recordOf)).includes("wire")).toBe(expected);
});
