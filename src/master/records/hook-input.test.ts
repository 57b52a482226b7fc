import { expect, test } from "vitest";
import { triggerOf } from "./hook-input.ts";

const failed = { type: "job.failed", wall: 1, job: "4f2a9c1d00000000", task: "charge" };

test("a hook's job is described by what triggered it", () => {
  expect(triggerOf({ skeinHook: "h", occurrences: [failed] })).toBe("job.failed: charge 4f2a9c1d");
  const trouble = { name: "NoWorker", about: "", level: "bad", text: "", hint: null, since: 1 };
  const occurrences = [{ type: "trouble.began", wall: 1, trouble }, failed];
  const counts = { "trouble.began": 1, "job.failed": 30 };
  expect(triggerOf({ skeinHook: "h", occurrences, counts })).toBe(
    "trouble.began: NoWorker, and 30 more",
  );
});

test("any other input has no trigger", () => {
  expect(
    [undefined, 7, { skeinHook: "h", occurrences: [] }].map(triggerOf).filter(Boolean),
  ).toEqual([]);
});
