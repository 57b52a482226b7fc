import { expect, test } from "vitest";
import { defineTask } from "./define-task.ts";
import type { TaskContext } from "./task-context.ts";

/** Like the context of a worker of 0.9.0, it ignores a third argument. */
class SlotTaskContext {
  get step() {
    return async (_name: string, run: () => unknown) => run();
  }
}

function runOn(ctx: object, run: (ctx: TaskContext) => unknown): unknown {
  const task = defineTask({ name: "post", run: (_: null, given) => run(given) });
  return task.run?.(null as never, ctx as never);
}

test("on an older worker, a task fails before a step with options, even if it catches that", async () => {
  const calls: string[] = [];
  const ran = runOn(new SlotTaskContext(), async ({ step }) => {
    await step("prepare", () => calls.push("prepare"));
    await step("publish", () => calls.push("publish"), { once: true }).catch(() => {});
    await step("report", () => calls.push("report"));
  });
  await expect(ran).rejects.toThrow('The step "publish" has options');
  await new Promise(setImmediate);
  expect(calls).toEqual(["prepare"]);
});

test("a task without options runs on an older worker as before", async () => {
  expect(runOn(new SlotTaskContext(), () => 1)).toBe(1);
  expect(await runOn(new SlotTaskContext(), (ctx) => ctx.step("a", () => 2))).toBe(2);
});

test("an undo on an older worker finds that no step has begun", () => {
  const task = defineTask({ name: "post", run() {}, undo: (_input, _ctx, { begun }) => begun });
  const ctx = new SlotTaskContext();
  expect(task.undo?.(null as never, ctx as never, { values: {} } as never)).toEqual([]);
});

test("an undo on a worker without `mayHaveRun` is told that any step may have run", () => {
  const task = defineTask({
    name: "post",
    run() {},
    undo: (_input, _ctx, { mayHaveRun }) => mayHaveRun("wire"),
  });
  const answerWith = (undone: object) => task.undo?.(null as never, {} as never, undone as never);
  expect([{ begun: [] }, { mayHaveRun: () => false }].map(answerWith)).toEqual([true, false]);
});

test("a hand-written step still compiles, and is given the options", async () => {
  const step: TaskContext["step"] = async (_name, run) => (await run()) as never;
  expect(await runOn({ step }, (ctx) => ctx.step("a", () => 1, { once: true }))).toBe(1);
});
