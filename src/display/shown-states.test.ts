import { expect, test } from "vitest";
import { countsText, shownState } from "./shown-states.ts";
import { shownCounts } from "./job-counts.ts";

test("the views of a master that sends no phase get the best word that is known", () => {
  const views = [
    { state: "backoff" },
    { state: "backoff", asks: true },
    { state: "waiting", suspended: { tasks: 1 } },
    { state: "running", asleep: true },
    { state: "waiting" },
  ];
  expect(views.map(shownState)).toEqual(["retrying", "held", "suspended", "sleeping", "waiting"]);
});

test("a job's counts name every task once", () => {
  const counts = {
    waiting: 1,
    ready: 2,
    backoff: 12,
    assigned: 7,
    succeeded: 1_000,
    failed: 0,
    cancelled: 0,
  };
  const job = {
    counts,
    phase: "running",
    asleep: 1,
    asks: { tasks: 3 },
    suspended: { tasks: 4 },
  } as const;
  expect(countsText(shownCounts(job))).toBe(
    "2 ready, 6 running, 1 sleeping, 1 blocked, 5 retrying, 4 suspended, 3 held, 1,000 succeeded",
  );
});
