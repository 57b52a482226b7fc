import { expect, test } from "vitest";
import { holdBack } from "./held.ts";

const hold = (shown: string, incoming: string, isCut: boolean) => {
  const { rows, held } = holdBack(shown.split(""), incoming.split(""), isCut, (row) => row);
  return `${held} ${rows.join("")}`;
};

test("what is new waits, and what has left the list goes", () => {
  expect(hold("", "cba", false)).toBe("0 cba");
  expect(hold("cba", "edcba", false)).toBe("2 cba");
  expect(hold("cba", "edca", false)).toBe("2 ca");
  expect(hold("cba", "dc", false)).toBe("1 c");
  expect(hold("cba", "fe", false)).toBe("0 fe");
});

test("what is read stays when so much is new that it is no longer sent", () => {
  expect(hold("dcba", "fedc", true)).toBe("2 dcba");
  expect(hold("dcba", "jihg", true)).toBe("4 dcba");
  // Older rows were loaded.
  expect(hold("dc", "edcba", true)).toBe("1 dcba");
});
