import { beforeEach, describe, expect, test } from "vitest";
import { defineTask, type TaskContext, type UndoRetry } from "../sdk/index.ts";
import { runTask } from "./run-task.ts";

let calls: string[];
beforeEach(() => void (calls = []));

const timesOf = (name: string) => calls.filter((one) => one === name).length;

/** Returns a function that fails the first `failures` times. */
function service(name: string, failures = 0, fields = {}) {
  return () => {
    calls.push(name);
    if (timesOf(name) <= failures) throw Object.assign(new Error("503"), fields);
  };
}

/** Resolves to "undone", or to the message of the error with which the undo has failed. */
async function undoWith(undo: (ctx: TaskContext) => unknown, undoRetry?: UndoRetry) {
  const task = defineTask({
    name: "order",
    retry: { attempts: 2, finalErrors: ["Declined"] },
    run: () => Promise.reject(new Error("undone")),
    undo: (_: null, ctx) => undo(ctx),
    undoRetry,
  });
  const error = await runTask(task, null).catch((thrown: Error) => thrown);
  return error instanceof Error && (error.cause instanceof Error ? error.cause : error).message;
}

describe("an undo that a step's error would end", () => {
  test("continues from that step, with the same key", async () => {
    const keys = new Set<string>();
    const end = await undoWith(async (ctx) => {
      await ctx.step("release", service("release"));
      await ctx.step(
        "refund",
        () => void (keys.add(ctx.stepKey("refund")), service("refund", 9)()),
      );
      await ctx.step("close", service("close"));
    });
    expect([end, keys.size]).toEqual(["undone", 1]);
    expect(["release", "refund", "close"].map(timesOf)).toEqual([1, 10, 1]);
  });

  test("fails with that error after 20 hours of backoffs of at most five minutes", async () => {
    expect(await undoWith((ctx) => ctx.step("refund", service("refund", Infinity)))).toBe("503");
    // Two usual tries, ten delays that add up to 512 s, and 239 of five minutes.
    expect(timesOf("refund")).toBe(2 + 10 + 239);
  });

  const refund = service("refund", 5);
  test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
    ["has its own attempts", (ctx) => ctx.step("a", refund, { retry: { attempts: 1 } })],
    ["is nested", (ctx) => ctx.step("a", () => ctx.step("b", refund))],
    [
      "is the cause of another",
      (ctx) => ctx.step("a", refund).catch((cause) => Promise.reject(new Error("no", { cause }))),
    ],
    [
      "has once, and had no effect",
      (ctx) =>
        ctx.step(
          "a",
          ({ noEffect }) =>
            Promise.resolve()
              .then(refund)
              .catch((error: unknown) => Promise.reject(noEffect(error))),
          { once: true },
        ),
    ],
    [
      "has failed before the last try of a sibling",
      (ctx) =>
        Promise.all([
          ctx.step("a", refund, { retry: { attempts: 1 } }),
          ctx.step("b", service("b", 3), { retry: { attempts: 4 } }),
        ]),
    ],
  ])("continues if the step %s", async (_, undo) => {
    expect([await undoWith(undo), timesOf("refund")]).toEqual(["undone", 6]);
  });

  test("retries its parallel steps together, except one with a final error", async () => {
    const end = await undoWith((ctx) =>
      Promise.all([
        ctx.step("c", service("c", 9, { final: true })).catch(() => {}),
        ctx.step("a", service("a", 4), { retry: { attempts: 1 } }),
        ctx.step("b", service("b", 4), { retry: { attempts: 1 } }),
      ]),
    );
    expect([end, calls.join("")]).toEqual(["undone", "cababababab"]);
  });

  test("leaves a best-effort step to its catch", async () => {
    const end = await undoWith(async (ctx) => {
      await ctx.step("notify", service("notify", Infinity)).catch(() => {});
      await ctx.step("refund", refund);
    });
    expect([end, timesOf("notify"), timesOf("refund")]).toEqual(["undone", 2, 6]);
  });
});

describe("an undo fails as its policy says", () => {
  const refund = service("refund", 9);
  test.each<[string, number, (ctx: TaskContext) => unknown]>([
    ["outside a step", 2, refund],
    ["in a step with once", 1, (ctx) => ctx.step("a", refund, { once: true })],
    ["below a step", 1, (ctx) => ctx.step("a", () => ctx.step("b", refund, { once: true }))],
    ["that is final", 1, (ctx) => ctx.step("a", service("refund", 9, { final: true }))],
    ["of finalErrors", 1, (ctx) => ctx.step("a", service("refund", 9, { name: "Declined" }))],
    [
      "that only has the text of a step's",
      2,
      (ctx) => ctx.step("a", refund).catch(({ message }) => Promise.reject(new Error(message))),
    ],
    [
      "that a step has compensated for",
      2,
      (ctx) =>
        ctx.step("a", refund).catch(async (error: unknown) => {
          await ctx.step("voucher", service("voucher"));
          throw error;
        }),
    ],
    [
      "of an invoked child",
      1,
      (ctx) => ctx.invoke("a", defineTask({ name: "a", run: refund }), null),
    ],
  ])("at an error %s", async (_, tries, undo) => {
    expect([await undoWith(undo), timesOf("refund")]).toEqual([
      expect.stringMatching("503"),
      tries,
    ]);
  });

  test("if its undoRetry has a number of attempts", async () => {
    const end = await undoWith((ctx) => ctx.step("a", refund), { attempts: 3 });
    expect([end, timesOf("refund")]).toEqual(["503", 3]);
  });
});
