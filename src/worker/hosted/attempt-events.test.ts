import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import type { RunnerAttempt } from "../slots/child/slot-attempt.ts";
import { AttemptEvents } from "./attempt-events.ts";
import { Listeners } from "./listeners.ts";

test.each([
  ["error", ["error"]],
  ["parked", []],
] as const)("an attempt that ends with %s emits these failures: %j", (end, expected) => {
  const listeners = new Listeners();
  const reasons: string[] = [];
  listeners.add("failed", ({ reason }) => void reasons.push(reason));
  const events = new AttemptEvents(listeners, () => {});
  const job = { job: "4f2a", name: "order", attemptsMax: 3 };
  // The events read nothing else.
  events.ended({ job, task: 0, attempt: 1, failures: 0, input: "1" } as RunnerAttempt);
  events.decided([["4f2a", 0, 1, endReasons[end].code, '{"name":"Error","message":"no"}']]);
  expect(reasons).toEqual(expected);
});
