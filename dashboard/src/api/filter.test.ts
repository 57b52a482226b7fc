import { expect, test } from "vitest";
import { meantField, typedFilter } from "./filter.ts";

test.each([
  ["A-1207", "search:A-1207"],
  [" Lovelace, Ada ", 'search:"Lovelace, Ada"'],
  ['"urn:order:7"', 'search:"urn:order:7"'],
  ["queue:mail !A-1207", "queue:mail !search:A-1207"],
  ["order=A-1207 created>2h", "label.order=A-1207 created>2h"],
  ["label.order=A-1207", "label.order=A-1207"],
  ["595", "search:595"],
  ["task", "search:task"],
  ["order:77", "search:order:77"],
  ["urn:cust:7 state:failed", "search:urn:cust:7 state:failed"],
  ["Acme: Sales, North", 'search:"Acme: Sales, North"'],
  ["https://a.example/?b=c", "search:https://a.example/?b=c"],
  ["QUJD==", "search:QUJD=="],
  ["<ada@example.com>", "search:<ada@example.com>"],
  [" ", ""],
  // The master explains these mistakes.
  ["state=failed", "state=failed"],
  ["!stat:failed", "!stat:failed"],
])("%s in the filter box means %s", (typed, filter) => {
  expect(typedFilter(typed)).toBe(filter);
  // The address is read in the same way.
  expect(typedFilter(filter)).toBe(filter);
});

test("a search that looks like a misspelled field names that field", () => {
  const meant = ["stat:failed", "urn:cust:7", "A-1"].map((typed) => meantField(typedFilter(typed)));
  expect(meant).toEqual(["state", undefined, undefined]);
});
