import { expect, test } from "vitest";
import { limits } from "../../../src/protocol/limits.ts";
import { callerFilters } from "./caller-search.ts";

test("an id is found with and without the name of its task", () => {
  const tasks = ["charge", "order"];
  expect(callerFilters("595", tasks)).toEqual(["callerId:595", "callerId:charge-595,order-595"]);
  expect(callerFilters("order-595", tasks)).toEqual([
    "callerId:order-595",
    "task:order callerId:595",
  ]);
  expect(callerFilters("orders, 7", tasks)).toEqual(['callerId:"orders, 7"']);
});

test.each([5, 100])("200 task names of %i characters all fit into valid filters", (length) => {
  const tasks = Array.from({ length: 200 }, (_, n) => `t${n}`.padEnd(length, "x"));
  const filters = callerFilters("7", tasks);
  const sizes = filters.map((filter) => filter.split(",").length);
  expect(sizes.reduce((a, b) => a + b)).toBe(201);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(limits.filterValuesMax);
});
