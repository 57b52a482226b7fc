// What a replay shows the function, seen through `runTask`: errors, tries and values.

import { setTimeout as pause } from "node:timers/promises";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { defineTask, SkeinError, type TaskContext } from "../sdk/index.ts";
import { runTask } from "./run-task.ts";
import type { RunTaskOptions } from "./run-task-types.ts";

type Options = RunTaskOptions & { attempts?: number; errors?: (typeof CardError)[] };

function ran<T>(
  run: (ctx: TaskContext) => Promise<T>,
  { attempts = 1, errors, ...options }: Options = {},
) {
  const task = defineTask({
    name: "flow",
    retry: { attempts },
    errors,
    run: (_: null, ctx) => run(ctx),
  });
  return runTask(task, null, options);
}

class CardError extends Error {
  readonly decline = { code: "no_funds" };
}

function fail(error: unknown) {
  return () => Promise.reject(error);
}

let effects: string[];
let warnings: string[];
const effect = (name: string) => () => void effects.push(name);

beforeEach(() => {
  [effects, warnings] = [[], []];
  const spy = vi.spyOn(console, "error").mockImplementation((line) => warnings.push(line));
  onTestFinished(() => spy.mockRestore());
});

test("a read beside an open wait may end the function before that wait does", async () => {
  const { elapsedMs } = await ran(async (ctx) => {
    void ctx.waitFor("stop", { timeout: "3d" });
    await pause(20);
  });
  expect(elapsedMs).toBe(0);
});

describe("a caught error", () => {
  const seenAfterSleep = (thrown: unknown, options?: Options) =>
    ran(async (ctx) => {
      const error = await ctx.step("charge", fail(thrown)).catch((caught: unknown) => caught);
      await ctx.sleep("night", "1d");
      seen = error;
    }, options);
  let seen: unknown;

  test("keeps its nested data, its cause and its inner errors, but no secret", async () => {
    const response = {
      status: 402,
      data: { error: { code: "card" }, at: new Date(5), token: "t" },
      headers: {},
    };
    const inner = [new RangeError("first"), new SkeinError("not_found", "second")];
    const cause = new AggregateError(inner, "both");
    await seenAfterSleep(
      Object.assign(new TypeError("refused", { cause }), { response, config: {} }),
    );
    expect(seen).toBeInstanceOf(TypeError);
    expect(seen).toHaveProperty("response.data", { error: { code: "card" }, at: new Date(5) });
    expect(seen).toHaveProperty("cause.errors", [expect.any(RangeError), expect.any(SkeinError)]);
    expect(seen).toHaveProperty("cause.errors.1.code", "not_found");
    expect(JSON.stringify(seen)).not.toMatch(/token|headers|config/);
  });

  test("keeps its shallow fields when a deep one is too large", async () => {
    const rows = Array.from({ length: 60 }, () => ({ text: "x".repeat(500) }));
    await seenAfterSleep(Object.assign(new Error("refused"), { response: { status: 402, rows } }));
    expect(seen).toHaveProperty("response.status", 402);
  });

  test.each(["declined", 7, null, { code: 402 }])("may be any value: %j", async (thrown) => {
    await seenAfterSleep(thrown);
    expect(seen).toEqual(thrown);
  });

  const branching = async (ctx: TaskContext) => {
    try {
      await ctx.step("charge", fail(new CardError("declined")));
    } catch (error) {
      const branch = error instanceof CardError ? error.decline.code : "close";
      await ctx.step(branch, effect(branch));
    }
    await ctx.sleep("night", "1d");
  };

  test("has its declared class in every attempt", async () => {
    await ran(branching, { errors: [CardError] });
    expect([effects, warnings]).toEqual([["no_funds"], []]);
  });

  test.each([undefined, []])("has its class in every attempt if errors is %j", async (errors) => {
    await ran(branching, errors && { errors });
    expect([effects, warnings]).toEqual([["no_funds"], []]);
  });

  test("keeps its class through the step around its own", async () => {
    const { result } = await ran(async (ctx) => {
      const charge = () => ctx.step("charge", fail(new CardError("declined")));
      const error = await ctx.step("order", charge).catch((caught: unknown) => caught);
      await ctx.sleep("night", "1d");
      return error instanceof CardError;
    });
    expect(result).toBe(true);
  });

  test("is not taken for a namesake that the first run has ruled out", async () => {
    const { CardError: Namesake } = { CardError: class extends Error {} };
    const { result } = await ran(async (ctx) => {
      const error = await ctx.step("charge", fail(new CardError())).catch((one: unknown) => one);
      const answers = [error instanceof Namesake, error instanceof CardError];
      await ctx.sleep("night", "1d");
      return answers;
    });
    expect(result).toEqual([false, true]);
  });

  test("is an Error in every attempt", async () => {
    const { result } = await ran(async (ctx) => {
      const said = await ctx
        .step("charge", fail(new CardError("declined")))
        .catch((error: unknown) => (error instanceof Error ? error.message : ""));
      await ctx.sleep("night", "1d");
      return ctx.step("tell", () => said);
    });
    expect(result).toBe("declined");
  });

  test("of another class causes no warning when it is tested for a declared one", async () => {
    class OutageError extends Error {}
    const isCard = (ctx: TaskContext) =>
      ctx.step("charge", fail(new OutageError())).catch((error) => error instanceof CardError);
    const { result } = await ran(isCard, { errors: [CardError] });
    expect([result, warnings]).toEqual([false, []]);
  });

  test("causes no warning if the function only passes it on", async () => {
    const flow = ran((ctx) => ctx.step("charge", fail(new CardError("declined"))), { errors: [] });
    await expect(flow).rejects.toThrow("declined");
    expect(warnings).toEqual([]);
  });

  const mark = Symbol.for("provider.error");
  const asking = (thrown: unknown, isCard: (error: Error) => boolean) =>
    ran(async (ctx) => {
      await ctx.step("charge", fail(thrown)).catch((error: Error) => {
        const branch = isCard(error) ? "remind" : "close";
        return ctx.step(branch, effect(branch));
      });
      await ctx.sleep("night", "1d");
    });

  test("keeps the symbol by which its library knows it", async () => {
    await asking(Object.assign(new CardError(), { [mark]: true }), (error) => mark in error);
    expect([effects, warnings]).toEqual([["remind"], []]);
  });

  class MarkedError extends Error {
    get [mark]() {
      return true;
    }
  }
  const texts = Array.from({ length: 10 }, () => "x".repeat(1_000));

  test.each<[string, Error, (error: Error) => boolean]>([
    ["its constructor", new CardError(), (error) => error.constructor.name === "CardError"],
    ["a symbol of its class", new MarkedError(), (error) => mark in error],
    ["a very large one", Object.assign(new CardError(), texts), (one) => one instanceof CardError],
  ])("takes the same branch in a replay if the function tests %s", async (_, thrown, isCard) => {
    await asking(thrown, isCard);
    expect([effects, warnings]).toEqual([["remind"], []]);
  });

  test("takes no second branch if the function compares its constructor", async () => {
    const flow = asking(new CardError(), (error) => error.constructor === CardError);
    await expect(flow).rejects.toMatchObject({
      code: "replay_diverged",
      hint: expect.stringContaining("errors: [CardError]"),
    });
    expect(effects).toEqual(["remind"]);
  });
});

describe("the tries of a step", () => {
  test.each([
    ["CardError", new CardError(), 1],
    ["CardError", new (class ExpiredCard extends CardError {})(), 3],
    ["Error", Object.assign(new Error(), { name: "Timeout" }), 3],
  ])("end early if finalErrors has the error's own class (%#)", async (name, error, tries) => {
    const charge = vi.fn<() => Promise<never>>(fail(error));
    const task = defineTask({
      name: "flow",
      retry: { attempts: 3, finalErrors: [name] },
      run: (_: null, ctx) => ctx.step("charge", charge),
    });
    await expect(runTask(task, null)).rejects.toBe(error);
    expect(charge).toHaveBeenCalledTimes(tries);
  });

  test("are not used up by failures before it, and only its last one is the last attempt", async () => {
    let starts = 0;
    const lasts: boolean[] = [];
    const ship = (ctx: TaskContext) => () => {
      lasts.push(ctx.isLastAttempt === true);
      throw new Error("503");
    };
    await ran(
      async (ctx) => {
        if (++starts < 3) throw new Error("the database is restarting");
        await ctx.step("ship", ship(ctx)).catch(() => ctx.step("refund", effect("refund")));
      },
      { attempts: 3 },
    );
    expect([lasts, effects]).toEqual([[false, false, true], ["refund"]]);
  });

  test("are not renewed by a step beside it that succeeds", async () => {
    const flow = ran(
      (ctx) =>
        Promise.all([
          ctx.step("beside 1", () => pause(1)),
          ctx.attempt > 1 && ctx.step("beside 2", () => pause(1)),
          ctx.step("ship", () =>
            pause(0)
              .then(effect("ship"))
              .then(fail(new Error("503"))),
          ),
        ]),
      { attempts: 2 },
    );
    await expect(flow).rejects.toThrow("503");
    expect(effects).toEqual(["ship", "ship"]);
  });

  test("continue in the next attempt if a loop catches every error", async () => {
    const poll = () => (effects.push("poll") === 1 ? Promise.reject(new Error("503")) : "ready");
    const flow = ran(
      async (ctx) => {
        for (let rounds = 1; rounds < 10_000; rounds++) {
          const state = await ctx.step(`poll ${rounds}`, poll).catch(() => "down");
          if (state === "ready") break;
        }
      },
      { attempts: 2 },
    );
    expect([(await flow).attempts, effects]).toEqual([2, ["poll", "poll"]]);
  });

  test("are renewed for the code between steps when a wait ends", async () => {
    const failed = new Set<number>();
    const flow = ran(
      async (ctx) => {
        for (const round of [1, 2, 3]) {
          if (failed.size < failed.add(round).size) throw new Error("a transient fault");
          await ctx.sleep(`pause ${round}`, "1h");
        }
        return "done";
      },
      { attempts: 2 },
    );
    expect((await flow).result).toBe("done");
  });
});

test("a step whose value cannot be recorded runs once, and only a use of that value fails", async () => {
  const post = () => Promise.resolve(effects.push("post")).then(() => new Response("ok"));
  const flow = (use: boolean) =>
    ran(async (ctx) => {
      const response = (await ctx.step("post", post)) as unknown as Response;
      await ctx.sleep("night", "1d");
      return use ? response.status : "ignored";
    });
  expect((await flow(false)).result).toBe("ignored");
  await expect(flow(true)).rejects.toThrow('The value of step "post" cannot be recorded');
  expect([effects, warnings.length]).toEqual([["post", "post"], 2]);
});

describe("invokeAllSettled", () => {
  const half = (n: number) => {
    effects.push(`half ${n}`);
    if (n % 2) throw Object.assign(new RangeError("odd"), { code: "odd" });
    return n / 2;
  };
  const child = defineTask({ name: "half", run: half });

  test.each([
    ["children", {}],
    ["stubs", { half }],
  ])("runs %s after a failed one, and none again after a wait", async (_, children) => {
    const run = async (ctx: TaskContext) => {
      const outcomes = await ctx.invokeAllSettled("halves", child, [1, 4]);
      await ctx.sleep("night", "1d");
      return outcomes;
    };
    expect((await ran(run, { children })).result).toEqual([
      { state: "failed", error: { name: "RangeError", message: "odd", fields: { code: "odd" } } },
      { state: "succeeded", value: 2 },
    ]);
    expect(effects).toEqual(["half 1", "half 4"]);
  });

  test("takes over the results that an invokeAll recorded before a deploy", async () => {
    const { result } = await ran(async (ctx) => {
      const isDeployed = ctx.attempt > 2;
      const all = await (isDeployed ? ctx.invokeAllSettled : ctx.invokeAll)("halves", child, [4]);
      await ctx.sleep("night", "1d");
      return all;
    });
    expect([result, effects]).toEqual([[{ state: "succeeded", value: 2 }], ["half 4"]]);
  });

  test("fails only a read of a result that could not be stored", async () => {
    const children = { half: (n: number) => (n > 0 ? n : new Blob([])) };
    const run = async (ctx: TaskContext) => {
      const [lost, kept] = await ctx.invokeAllSettled("halves", child, [0, 1]);
      expect(() => lost?.state === "succeeded" && lost.value).toThrow("could not be stored");
      return kept;
    };
    expect((await ran(run, { children })).result).toEqual({ state: "succeeded", value: 1 });
  });
});

test("a sleep whose time has passed ends at once", async () => {
  expect((await ran((ctx) => ctx.sleep("due", -5_000))).elapsedMs).toBe(0);
});

test("an AggregateError without a message says what its inner errors say", async () => {
  const all = new AggregateError([new Error("::1 refused"), new Error("127.0.0.1 refused")]);
  const flow = ran(async (ctx) => {
    const error = await ctx.step("connect", fail(all)).catch((caught: unknown) => caught);
    await ctx.step("notify", () => {});
    throw error;
  });
  await expect(flow).rejects.toThrow("::1 refused; 127.0.0.1 refused");
});

test.each([
  [{}, null],
  [{ paid: 7 }, 7],
])("stopWaiting returns what the wait does (%j)", async (events, value) => {
  const { result } = await ran(
    (ctx) => Promise.all([ctx.waitFor("paid", { timeout: "3d" }), ctx.stopWaiting("paid")]),
    { events },
  );
  expect(result).toEqual([value, value]);
});

test.each([CardError, [new CardError()], [class Twin {}, class Twin {}]])(
  "errors must be a list of classes (%#)",
  (...given) => {
    const errors = (given[0] === CardError ? CardError : given) as never;
    expect(() => defineTask({ name: "flow", errors, run() {} })).toThrow("a list of classes");
  },
);
