import { expect, test } from "vitest";
import { typedFilter } from "./filter.ts";

test.each([
  ["A-1207", "search:A-1207"],
  [" Lovelace, Ada ", 'search:"Lovelace, Ada"'],
  ['"urn:order:7"', 'search:"urn:order:7"'],
  ["queue:mail !A-1207", "queue:mail !search:A-1207"],
  ["order=A-1207 created>2h", "label.order=A-1207 created>2h"],
  ["label.order=A-1207", "label.order=A-1207"],
  // The master explains these mistakes.
  ["state=failed", "state=failed"],
  ["stat:failed", "stat:failed"],
])("%s in the filter box means %s", (typed, filter) => {
  expect(typedFilter(typed)).toBe(filter);
});
