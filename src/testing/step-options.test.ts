import { once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { SkeinError } from "../protocol/errors.ts";
import { defineTask, type StepArgument, type TaskContext } from "../sdk/index.ts";
import { fakeTaskContext } from "./fakes.ts";
import { runTask } from "./run-task.ts";
import type { RunTaskOptions } from "./run-task-types.ts";

function ran<T>(run: (ctx: TaskContext) => Promise<T>, attempts = 1, options?: RunTaskOptions) {
  const task = defineTask({ name: "flow", retry: { attempts }, run: (_: null, ctx) => run(ctx) });
  return runTask(task, null, options);
}

let calls = 0;
let warnings: string[] = [];
beforeEach(() => {
  [calls, warnings] = [0, []];
  const spy = vi.spyOn(console, "error").mockImplementation((text) => warnings.push(String(text)));
  onTestFinished(() => spy.mockRestore());
});

const failing = () => Promise.reject(new RangeError(`failure ${++calls}`));
const aborted = ({ signal }: StepArgument) => (signal.aborted ? [] : once(signal, "abort"));
/** Returns what it has when it is told to stop. */
const partial = async (step: StepArgument) => (calls++, await aborted(step), "half");
const nameOf = (error: Error) => error.name;

describe("a step's retry", () => {
  test.each([
    [1, 3],
    [5, 1],
    [5, 2],
  ])(
    "gives it %i tries in a task with %i attempts, and its last error is final",
    async (attempts, ofTask) => {
      let starts = 0;
      const run = ran((ctx) => (starts++, ctx.step("a", failing, { retry: { attempts } })), ofTask);
      await expect(run).rejects.toBeInstanceOf(RangeError);
      expect([calls, starts]).toEqual([attempts, attempts]);
    },
  );

  test("takes omitted attempts from the task, and adds its own final errors", async () => {
    await ran((ctx) => ctx.step("a", failing, { retry: { backoff: ["1h"] } }).catch(nameOf), 3);
    expect(calls).toBe(3);
    const retry = { finalErrors: ["RangeError"] };
    await expect(ran((ctx) => ctx.step("a", failing, { retry }), 3)).rejects.toThrow("failure 4");
  });

  test("is what the context describes inside the step", async () => {
    const seen: unknown[] = [];
    await ran((ctx) => {
      const act = () => (seen.push([ctx.failures, ctx.maxAttempts, ctx.isLastAttempt]), failing());
      return ctx.step("a", act, { retry: { attempts: 3 } }).catch(nameOf);
    });
    expect(seen).toEqual([
      [0, 3, false],
      [1, 3, false],
      [2, 3, true],
    ]);
  });

  test("does not use up the tries of a parallel step", async () => {
    let others = 0;
    const other = () => Promise.reject(new TypeError(`other ${++others}`));
    const { result } = await ran((ctx) => {
      const own = ctx.step("a", failing, { retry: { attempts: 6 } });
      return Promise.all([own.catch(nameOf), ctx.step("b", other).catch(nameOf)]);
    }, 3);
    expect([result, calls, others]).toEqual([["RangeError", "TypeError"], 6, 3]);
  });

  test("gives a step a last try in an undo with unlimited attempts", async () => {
    let caught: unknown;
    const task = defineTask({
      name: "trip",
      run: () => Promise.reject(new Error("no room")),
      async undo(_, ctx) {
        caught = await ctx.step("notify", failing, { retry: { attempts: 30 } }).catch(nameOf);
      },
      undoRetry: { attempts: Infinity },
    });
    await expect(runTask(task, null)).rejects.toThrow("no room");
    expect([caught, calls]).toEqual(["RangeError", 30]);
  });
});

describe("a step's timeout", () => {
  test("fails a try that returns after it, and only the undo gets that value", async () => {
    let values: unknown;
    const task = defineTask({
      name: "flow",
      retry: { attempts: 2 },
      run: (_: null, ctx) => ctx.step("a", partial, { timeout: 5 }),
      undo: (_, _ctx, undone) => void (values = undone.values),
    });
    await expect(runTask(task, null)).rejects.toMatchObject({ name: "TimeoutError" });
    expect([calls, values]).toEqual([2, { a: "half" }]);
  });

  test.each([20, 400])(
    "keeps the value that a function without the signal returns after %i ms",
    async (ms) => {
      const { result } = await ran((ctx) =>
        ctx.step("a", () => pause(ms, ++calls), { timeout: 1 }),
      );
      expect([result, calls]).toEqual([1, 1]);
      expect(warnings.at(-1)).toContain("It never read its signal");
    },
  );

  test("makes the next try wait for the function", async () => {
    const log: string[] = [];
    const act = async (step: StepArgument) => {
      log.push("begins");
      if (calls++ === 0) await Promise.resolve(aborted(step)).then(() => pause(300));
      log.push("ends");
    };
    await ran((ctx) => ctx.step("a", act, { timeout: 5 }), 2);
    expect(log).toEqual(["begins", "ends", "begins", "ends"]);
  });

  test("reaches the catch, with a warning, if a nested function never ends", async () => {
    const { result } = await ran((ctx) => {
      const outer = () => ctx.step("inner", () => new Promise(() => {}));
      return ctx.step("outer", outer, { timeout: 5 }).catch(nameOf);
    });
    expect(result).toBe("TimeoutError");
    expect(warnings.join()).toContain('"outer" is still running');
  });

  test("aborts the steps inside it, which use no try, and lets no other begin", async () => {
    const { result, steps } = await ran((ctx) => {
      const outer = async () => {
        await ctx.step("inner", partial, { retry: { attempts: 1 } }).catch(() => {});
        await ctx.step("next", failing).catch(() => {});
      };
      return ctx.step("outer", outer, { timeout: 50 }).catch(nameOf);
    }, 2);
    expect([result, calls, steps.map(({ name }) => name)]).toEqual(["TimeoutError", 2, ["outer"]]);
  });

  test("of a nested step uses no try of the step around it", async () => {
    const { result } = await ran((ctx) => {
      const inner = () => ctx.step("inner", partial, { timeout: 5, retry: { attempts: 3 } });
      return ctx.step("outer", inner).catch(nameOf);
    });
    expect([result, calls]).toEqual(["TimeoutError", 3]);
  });
});

test("a step's signal aborts with the attempt's, but not once the step has finished", async () => {
  const signals: AbortSignal[] = [];
  const flow = async (ctx: TaskContext) => {
    await ctx.step("a", ({ signal }) => void signals.push(signal), { timeout: 5 });
    await ctx.unrecorded(() => pause(20));
    await ctx.step("b", (step) => (signals.push(step.signal), partial(step)), {});
  };
  await expect(ran(flow, 1, { cancelAt: "b" })).rejects.toMatchObject({ code: "task_failed" });
  expect(signals.map((signal) => signal.aborted)).toEqual([false, true]);
});

describe("a step with once", () => {
  const options = { once: true };

  test.each<[string, (ctx: TaskContext) => unknown, string]>([
    ["an error", () => failing(), "failure 1"],
    ["retryAfter", (ctx) => (calls++, Promise.reject(ctx.retryAfter("1s"))), "no second try"],
    ["the error of a nested step", (ctx) => ctx.step("inner", failing), "failure 1"],
  ])(
    "that throws %s fails its task permanently, even inside another step",
    async (_, act, message) => {
      let starts = 0;
      const run = ran((ctx) => {
        starts++;
        return ctx.step("outer", () => ctx.step("publish", () => act(ctx), options));
      }, 3);
      await expect(run).rejects.toThrow(message);
      expect([calls, starts]).toEqual([1, 1]);
    },
  );

  test("that times out has an unknown outcome, in every replay", async () => {
    const { result } = await ran(async (ctx) => {
      const isUnknown = await ctx
        .step("publish", partial, { once: true, timeout: 5 })
        .catch((error: unknown) => error instanceof SkeinError && error.code === "outcome_unknown");
      await ctx.sleep("later", "1h");
      return isUnknown;
    }, 3);
    expect([result, calls]).toEqual([true, 1]);
  });

  test("is not repeated with the step around it", async () => {
    let tries = 0;
    await ran((ctx) => {
      const outer = async () => {
        await ctx.step("publish", () => calls++, options);
        if (++tries < 3) throw new Error("again");
      };
      return ctx.step("outer", outer);
    }, 3);
    expect([calls, tries]).toEqual([1, 3]);
  });

  test("wins or loses a race as it first did", async () => {
    const winners = new Set<string>();
    await ran(async (ctx) => {
      const slow = ctx.step("publish", () => pause(20, "publish"), options);
      winners.add(await Promise.race([slow, ctx.step("quick", () => "quick")]));
      await ctx.sleep("later", "1h");
    });
    expect([...winners]).toEqual(["quick"]);
  });
});

describe("the options", () => {
  test("decide whether the function gets an argument", async () => {
    const count = (...given: unknown[]) => given.length;
    const optional = (n?: number) => n ?? 0;
    const flow = (ctx: TaskContext) =>
      Promise.all([ctx.step("a", count), ctx.step("b", count, {}), ctx.step("c", optional)]);
    expect((await ran(flow)).result).toEqual([0, 1, 0]);
    expect(await flow(fakeTaskContext())).toEqual([0, 1, 0]);
  });

  test("cause a type error and park the job if they are unknown", async () => {
    // @ts-expect-error -- It is misspelled.
    await expect(ran((ctx) => ctx.step("a", () => 1, { onse: true }))).rejects.toMatchObject({
      code: "invalid_call",
      message: "Unknown option onse in ctx.step().",
    });
    // @ts-expect-error -- It is misspelled.
    const nested = ran((ctx) => ctx.step("c", () => 1, { retry: { attempt: 1 } }));
    await expect(nested).rejects.toThrow("Unknown option retry.attempt");
  });

  test.each(["30s", { once: "yes" }, { retry: 3 }, { retry: { finalErrors: "CardError" } }])(
    "%j have the wrong shape, and park the job before the step",
    async (options) => {
      const run = ran((ctx) => ctx.step("a", failing, options as never).catch(nameOf), 3);
      await expect(run).rejects.toMatchObject({ code: "invalid_call" });
      expect(calls).toBe(0);
    },
  );

  test.each([
    { timeout: "soon" },
    { timeout: 0 },
    { timeout: "30d" },
    { retry: { attempts: 0 } },
    { retry: { attempts: Infinity } },
    { retry: { backoff: [] } },
  ])("%j fail the task permanently before the step, even if it catches that", async (options) => {
    let starts = 0;
    const run = ran((ctx) => (starts++, ctx.step("a", failing, options as never).catch(nameOf)), 3);
    await expect(run).rejects.toThrow('The step "a" has invalid options');
    expect([calls, starts]).toEqual([0, 1]);
  });
});

test.each([
  ["draft", []],
  ["publish", ["publish"]],
])("after a cancel during %s, the undo finds that %j may have run", async (cancelAt, expected) => {
  let found: unknown;
  const task = defineTask({
    name: "post",
    async run(_: null, ctx) {
      await ctx.step("draft", () => 1);
      await ctx.step("publish", aborted, { once: true });
    },
    undo: (_, _ctx, { mayHaveRun }) => void (found = ["publish"].filter(mayHaveRun)),
  });
  await expect(runTask(task, null, { cancelAt })).rejects.toMatchObject({ code: "task_failed" });
  expect(found).toEqual(expected);
});

test("an undo can rule out the `once` steps that were withdrawn, stopped or never reached", async () => {
  let found: string[] = [];
  const refuse = ({ noEffect }: StepArgument) => Promise.reject(noEffect(new Error("refused")));
  const options = { once: true, timeout: "1m", retry: { attempts: 3, backoff: "1h" } } as const;
  const task = defineTask({
    name: "payout",
    timeouts: { run: "1m" },
    async run(_: null, ctx) {
      await ctx.step("withdrawn", refuse, options).catch(String);
      await Promise.race([ctx.step("stopped", refuse, options), ctx.sleep("deadline", "1m")]);
      await ctx.stopWaiting("stopped");
      await ctx.step("failed", failing, options);
    },
    undo(_, _ctx, { mayHaveRun }) {
      found = ["withdrawn", "stopped", "failed", "unreached"].filter(mayHaveRun);
    },
  });
  await expect(runTask(task, null)).rejects.toThrow("failure 1");
  expect(found).toEqual(["failed"]);
});
