import { expect, test } from "vitest";
import { shortenedUnstored } from "./messages.ts";

test("every attempt that waits for room is listed, however many there are", () => {
  const stalled = { job: 1, attempt: 1, why: "a call is waiting", isRunning: true };
  const all = Array.from({ length: 4_000 }, (_, task) => ({
    ...stalled,
    task,
    awaitsRoom: task % 2 === 0,
  }));
  const listed = shortenedUnstored(all);
  expect(listed.filter(({ awaitsRoom }) => awaitsRoom)).toHaveLength(2_000);
  expect(listed.length).toBeLessThan(all.length);
});
