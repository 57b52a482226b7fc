import { expect, test } from "vitest";
import { decodeValue } from "../../../values/decode.ts";
import { namedInput } from "../../../values/sent-value.ts";
import { skeinCurrent } from "../../../protocol/data/slot-mark.ts";
import { chooseValueRules } from "./old-bundles.ts";

test("the calls of an old bundle convert their inputs and read dates as strings, unless the slot has current code", () => {
  const dated = namedInput(new Date(0), "The input");
  const value = { at: new Date(0), to: new URL("https://shop.example/"), n: 2 ** 60, done() {} };
  chooseValueRules({ name: "old" });
  const seen = [namedInput(value, "The input"), decodeValue(dated.json)];
  chooseValueRules({ name: "current", [skeinCurrent]: true });
  chooseValueRules({ name: "old" });
  expect(seen).toEqual([{ json: JSON.stringify(value) }, value.at.toJSON()]);
  expect(decodeValue(dated.json)).toEqual(value.at);
});
