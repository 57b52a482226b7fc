import { expect, test } from "vitest";
import { delay } from "../../lib/abort.ts";
import { busyController } from "./busy-signal.ts";

test("a signal that many requests wait with is no leak, and nothing warns of one", async () => {
  const warnings: Error[] = [];
  const warned = (warning: Error) => warnings.push(warning);
  process.on("warning", warned);
  const ending = busyController(busyController().signal);
  const waits = Array.from({ length: 50 }, () => delay(60_000, ending.signal));
  ending.abort(new Error("over"));
  const ends = await Promise.allSettled(waits);
  await new Promise((resolve) => setImmediate(resolve));
  process.off("warning", warned);
  expect(ends.every(({ status }) => status === "rejected")).toBe(true);
  expect(warnings).toEqual([]);
});
