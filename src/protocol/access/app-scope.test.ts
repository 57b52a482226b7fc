import { expect, test } from "vitest";
import { namePattern } from "../ids.ts";
import { maySetQueue, workerIdPrefix } from "./app-scope.ts";

test.each([
  ["mail", ["mail"], ["mails", "email", "Mail"]],
  ["search-*", ["search-", "search-eu"], ["search", "x-search-eu"]],
  ["a*b*b", ["abb", "a.b.b"], ["ab", "abba"]],
  ["ab*ba", ["abba"], ["aba"]],
  ["a.c", ["a.c"], ["abc"]],
])("the pattern %s matches %j, and not %j", (pattern, matching, others) => {
  const scope = { app: "shop", queues: [pattern] };
  expect([...matching, ...others].filter((queue) => maySetQueue(scope, queue))).toEqual(matching);
});

test("each app has a valid prefix for its workers, which begins no other app's", () => {
  const long = "x".repeat(200);
  const apps = ["shop", "shop@eu", "@acme/shop", "acme-shop", "acme/shop", "-", long, `${long}y`];
  const prefixes = apps.map(workerIdPrefix);
  for (const prefix of prefixes) {
    expect(prefix + "h".repeat(70)).toMatch(namePattern);
    expect(prefixes.filter((other) => other.startsWith(prefix))).toEqual([prefix]);
  }
});
