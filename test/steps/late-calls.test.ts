import { expect, onTestFinished, test, vi } from "vitest";
import { defineTask } from "../../src/sdk/index.ts";
import { AbandonedFunction } from "../../src/worker/slots/child/abandoned-functions.ts";
import { runTask } from "../../src/testing/run-task.ts";

test("a function that only waits is collected, so a test with an open timer need not wait for a late call", async () => {
  const timer = setInterval(() => {}, 60_000);
  const isCollected = vi.spyOn(AbandonedFunction.prototype, "isCollected", "get");
  onTestFinished(() => {
    clearInterval(timer);
    isCollected.mockRestore();
  });
  const task = defineTask({
    name: "flow",
    run: async (_: null, ctx) => {
      await ctx.step("first", () => 1);
      await ctx.sleep("nap", "1h");
    },
  });
  await runTask(task, null);
  expect(isCollected).toHaveLastReturnedWith(true);
});
