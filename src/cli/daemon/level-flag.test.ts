import { expect, test } from "vitest";
import { levelCaps } from "../../master/installation.ts";
import { featureLevelOf } from "./level-flag.ts";

const read = (text: string, featureLevel?: number) =>
  featureLevelOf({ featureLevel }, { SKEIN_FEATURE_LEVEL: text });

test("the flag overrides the variable, and an empty variable sets no cap", () => {
  const [cap, newest] = [String(levelCaps.min), levelCaps.max];
  expect([read(cap), read(cap, newest), read("")]).toEqual([levelCaps.min, newest, undefined]);
});

test.each([
  ["0.8.0", "not a version"],
  [String(levelCaps.max + 1), "knows no level above"],
  [String(levelCaps.min - 1), "cannot be rolled back further"],
])("the level %s is refused", (text, why) => {
  expect(() => read(text)).toThrow(why);
});
