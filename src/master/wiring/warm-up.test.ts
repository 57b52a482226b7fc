import { expect, test } from "vitest";
import { warmUp } from "./warm-up.ts";

test("the samples with which a standby warms up are valid", () => {
  expect(warmUp).not.toThrow();
});
