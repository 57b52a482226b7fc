import { expect, test } from "vitest";
import { failureText, paceOf, paceText } from "./summary-text.ts";

test("an error is one line, with its name if that says something", () => {
  expect(failureText({ name: "Error", message: "no such box" })).toBe("no such box");
  expect(failureText({ name: "Error", message: "" })).toBe("Error");
  expect(failureText({ name: "Timeout", message: "" })).toBe("Timeout");
  expect(failureText({ name: "A\nB", message: "\u001b[31mred\u202e" })).toBe("A\\nB: red\\u202e");
});

test("a steady rate does not drop while the last step is not over", () => {
  const jobs = [100, 100, 50];
  const columns = {
    submitted: jobs,
    succeeded: jobs,
    failed: jobs,
    cancelled: jobs,
    backlog: jobs,
    ready: jobs,
  };
  const totals = { unfinished: 0, succeeded: 0, failed: 0, cancelled: 0 };
  const activity = { queue: "mail", totals, stillFailed: 0, from: 0, stepMs: 10_000, ...columns };
  expect(paceOf(activity, "failed", 25_000)).toEqual({ points: [10, 10, 10], now: 10, total: 250 });
  // The reader's clock may be wrong in either direction.
  expect(paceOf(activity, "failed", 0).points).toEqual([10, 10, 10]);
  expect(paceOf(activity, "failed", 1e9).points).toEqual([10, 10, 5]);
});

test("a slow rate is not rounded to nothing", () => {
  const texts = [0, 1_234.4, 2.54, 0.1, 1 / 600].map(paceText);
  expect(texts).toEqual(["0/s", "1,234/s", "2.5/s", "6/min", "6/h"]);
});
