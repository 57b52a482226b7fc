import { expect, test } from "vitest";
import { changeByJson } from "./changed-values.ts";

test("an inherited field of a body is refused, unless the body has its own", () => {
  const overriding = (own: object): object => Object.assign(Object.create({ weight: 1 }), own);
  expect(changeByJson(overriding({ paused: true }), "")).toContain("weight is inherited");
  expect(changeByJson(overriding({ weight: 2 }), "")).toBeUndefined();
});
