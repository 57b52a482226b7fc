import { expect, test } from "vitest";
import { checkPlain } from "./plain-json.ts";

test("an option is not converted", () => {
  expect(() => checkPlain({ delay: new Date(0) }, "An option")).toThrow("instance of Date");
});

test("plain JSON may be nested as deeply as a master accepts", () => {
  const nested = (levels: number): unknown => JSON.parse("[".repeat(levels) + "]".repeat(levels));
  expect(() => checkPlain(nested(256), "The input")).not.toThrow();
  expect(() => checkPlain(nested(257), "The input")).toThrow("nested deeper than 256 levels");
});
