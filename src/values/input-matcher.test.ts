import { expect, test } from "vitest";
import { inputIdentifier } from "./input-matcher.ts";

test("the inputs of a command without placeholders are not taken for equal", () => {
  const identify = inputIdentifier({ argv: ["./reads-its-input-file"], stdin: "none" });
  expect(identify('"a"', false).key).not.toBe(identify('"b"', false).key);
});
