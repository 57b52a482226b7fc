import { expect, test } from "vitest";
import { fitting } from "./columns.ts";

const columns = [
  { id: "state", width: "100px" },
  { id: "task", width: "minmax(120px, 2fr)" },
  { id: "labels", width: "minmax(90px, 1fr)", from: 300 },
  { id: "age", width: "80px", from: 200 },
];
const idsAt = (px: number, beside = 0): string[] =>
  fitting(columns, px, beside).map(({ id }) => id);

test("columns that would be cut go, those that matter least first", () => {
  expect(idsAt(1_000)).toEqual(["state", "task", "labels", "age"]);
  expect(idsAt(472)).toEqual(["state", "task", "labels", "age"]);
  expect(idsAt(471)).toEqual(["state", "task", "age"]);
  expect(idsAt(472, 28)).toEqual(["state", "task", "age"]);
  expect(idsAt(290)).toEqual(["state", "task"]);
});

test("what names a row stays, however narrow the table is", () => {
  expect(idsAt(50)).toEqual(["state", "task"]);
});
