import { expect, test } from "vitest";
import { defineTask } from "./define-task.ts";

test("only an undo that asks about `once` steps is marked, and it gets its arguments", () => {
  const asks = defineTask({
    name: "post",
    run() {},
    undo: (_input, _ctx, { mayHaveRun }) => mayHaveRun("wire"),
  });
  expect(asks.undo).toHaveProperty("asksAboutOnce", true);
  const undone = { mayHaveRun: (name: string) => name === "wire" };
  expect(asks.undo?.(null as never, {} as never, undone as never)).toBe(true);
  const plain = defineTask({ name: "post", run() {}, undo() {} });
  expect(plain.undo).not.toHaveProperty("asksAboutOnce");
});
