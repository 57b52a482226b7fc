import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { SharedRequests } from "./shared-requests.ts";

test("items share requests up to a count and a size, and each gets the response to its own", async () => {
  const requests = new SharedRequests(3, async (items: readonly string[]) => items.join(""));
  const sizes = { a: 1, b: 1, c: 1, d: 1, e: 600_000, f: 1 };
  const responses = Object.entries(sizes).map(([item, bytes]) => requests.add(item, bytes));
  expect(await Promise.all(responses)).toEqual(["abc", "abc", "abc", "de", "de", "f"]);
});

test("after a failure, the items go alone, and no further request is tried for a while", async () => {
  let tries = 0;
  const requests = new SharedRequests(2, () => Promise.reject(new Error(`try ${++tries}`)));
  const responses = await Promise.all(["a", "b", "c"].map((item) => requests.add(item, 1)));
  expect([responses, tries]).toEqual([[undefined, undefined, undefined], 1]);
});

test("while more items are expected, the first waits until enough have come or its time is up", async () => {
  const send = async (items: readonly string[]) => items.join("");
  const gathering = { areMoreExpected: () => true, ms: 3_600_000, count: 2 };
  const requests = new SharedRequests(9, send, gathering);
  const first = requests.add("a", 1);
  await nextTurn();
  await nextTurn();
  expect(await Promise.all([first, requests.add("b", 1)])).toEqual(["ab", "ab"]);
  expect(await new SharedRequests(9, send, { ...gathering, ms: 1 }).add("c", 1)).toBe("c");
  const last = new SharedRequests(9, send, { ...gathering, areMoreExpected: () => false });
  expect(await last.add("d", 1)).toBe("d");
});
