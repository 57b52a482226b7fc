import { once as next } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { defineTask, typeOnly, type StepArgument, type TaskContext } from "../src/sdk/index.ts";
import { runTask } from "../src/testing/run-task.ts";
import type { RunTaskOptions } from "../src/testing/run-task-types.ts";

const retry = { attempts: 3, backoff: ["50s"] } as const;

function ran<T>(run: (ctx: TaskContext) => Promise<T>, options?: RunTaskOptions) {
  return runTask(
    defineTask({ name: "flow", retry, run: (_: null, ctx) => run(ctx) }),
    null,
    options,
  );
}

let calls = 0;
let warnings: string[] = [];
beforeEach(() => {
  [calls, warnings] = [0, []];
  const spy = vi.spyOn(console, "error").mockImplementation((line) => warnings.push(line));
  return () => spy.mockRestore();
});

function failsOnce() {
  if (++calls === 1) throw new Error("503");
  return "charged";
}
const deadline = (ctx: TaskContext, time = "10s") =>
  ctx.sleep("deadline", time).then(() => "expired");

describe.each<[string, (ctx: TaskContext) => Promise<string>]>([
  ["its own policy", (ctx) => ctx.step("charge", failsOnce, { retry })],
  ["the task's policy", (ctx) => ctx.step("charge", failsOnce, {})],
  ["a nested step", (ctx) => ctx.step("charge", () => ctx.step("inner", failsOnce), {})],
  [
    "retryAfter",
    (ctx) =>
      ctx.step(
        "charge",
        async () => (++calls > 1 ? "charged" : Promise.reject(ctx.retryAfter("50s"))),
        {},
      ),
  ],
])("during a step's backoff from %s,", (_policy, charge) => {
  const against = (rival: (ctx: TaskContext) => Promise<unknown>) => async (ctx: TaskContext) => {
    const winner = await Promise.race([charge(ctx), rival(ctx)]);
    await ctx.stopWaiting("charge");
    return winner;
  };

  test("a deadline wins on time, and no try follows", async () => {
    const run = await ran(against(deadline));
    expect([run.result, run.elapsedMs, calls]).toEqual(["expired", 10_000, 1]);
  });

  test("an event wins on time", async () => {
    const options = { events: { cancel: "cancelled" }, eventDelays: { cancel: "20s" } };
    const run = await ran(
      against((ctx) => ctx.waitFor("cancel", { timeout: "1d" })),
      options,
    );
    expect([run.result, run.elapsedMs, calls]).toEqual(["cancelled", 20_000, 1]);
  });

  test("a deadline that ends together with it prevents the try", async () => {
    const run = await ran(against((ctx) => deadline(ctx, "50s")));
    expect([run.result, calls]).toEqual(["expired", 1]);
  });

  test("a sleep beside it does not begin the next try early", async () => {
    const run = await ran((ctx) =>
      Promise.race([Promise.all([charge(ctx), ctx.sleep("nap", "10s")]), deadline(ctx, "1h")]),
    );
    expect([run.result[0], run.elapsedMs]).toEqual(["charged", 50_000]);
  });

  test("stopWaiting ends the tries although the function continues", async () => {
    const run = await ran(async (ctx) => {
      const charging = charge(ctx).catch((error: Error) => error.name);
      await Promise.race([charging, deadline(ctx)]);
      const value = await ctx.stopWaiting("charge");
      await ctx.sleep("later", "1h");
      return [value, await charging];
    });
    expect([run.result, calls]).toEqual([[null, "StepStopped"], 1]);
  });
});

test("other branches continue beside a step with its own retry, and the job waits for its tries", async () => {
  const run = await ran(async (ctx) => {
    void ctx.step("notify", failsOnce, { retry });
    await ctx.step("first", () => pause(5));
    return ctx.step("second", () => calls);
  });
  expect([run.result, calls]).toEqual([1, 2]);
});

test("a step that has lost to a deadline is not tried while the task retries its own error", async () => {
  const run = ran(async (ctx) => {
    await Promise.race([ctx.step("charge", failsOnce), deadline(ctx, "50s")]);
    await ctx.step("release", () => {});
    throw new Error("expired");
  });
  await expect(run).rejects.toThrow("expired");
  expect(calls).toBe(1);
});

test("a step keeps its tries if another branch throws a transient error after a sleep", async () => {
  let reads = 0;
  const read = () => (++reads === 1 ? Promise.reject(new Error("transient")) : "read");
  const run = await ran((ctx) =>
    Promise.all([ctx.step("charge", failsOnce), deadline(ctx).then(read)]),
  );
  expect(run.result).toEqual(["charged", "read"]);
});

describe("stopWaiting of a running step", () => {
  test("returns its value, also in a task that declares its events", async () => {
    const task = defineTask({
      name: "typed",
      events: typeOnly<{ paid: true }>(),
      async run(_: null, ctx) {
        void ctx.step("charge", () => pause(5, "charged"), {});
        const value: string | null = await ctx.stopWaiting<string>("charge");
        await ctx.sleep("replay", "1h");
        return value;
      },
    });
    expect((await runTask(task, null)).result).toBe("charged");
  });

  test("makes that try the last", async () => {
    const run = await ran((ctx) => {
      void ctx.step("charge", () => pause(5).then(failsOnce), {});
      return ctx.stopWaiting("charge");
    });
    expect([run.result, calls]).toEqual([null, 1]);
  });

  test("throws if the outcome of a once step is unknown", async () => {
    const run = ran((ctx) => {
      void ctx.step("wire", ({ signal }) => next(signal, "abort"), { once: true, timeout: 5 });
      return ctx.stopWaiting("wire");
    });
    await expect(run).rejects.toMatchObject({ code: "outcome_unknown" });
  });
});

describe("stopWaiting does not return null beside a possible effect:", () => {
  test("it throws for a once step that has failed without noEffect", async () => {
    const run = ran((ctx) => {
      void ctx.step("wire", () => pause(5).then(failsOnce), { once: true });
      return ctx.stopWaiting("wire");
    });
    await expect(run).rejects.toMatchObject({ code: "outcome_unknown" });
  });

  const hangsOnce = ({ signal }: StepArgument) =>
    ++calls === 1 ? next(signal, "abort") : Promise.reject(new Error("503"));
  test.each<[string, string, (ctx: TaskContext) => Promise<unknown>]>([
    ["the latest try", "10s", (ctx) => ctx.step("charge", hangsOnce, { timeout: 5 })],
    ["an earlier try", "1h", (ctx) => ctx.step("charge", hangsOnce, { timeout: 5 })],
    [
      "a nested step",
      "10s",
      (ctx) => ctx.step("charge", () => ctx.step("inner", hangsOnce, { timeout: 5 }), {}),
    ],
  ])("it throws, also in a replay, if %s has timed out", async (_, time, charge) => {
    const run = await ran(async (ctx) => {
      await Promise.race([charge(ctx).catch(() => {}), deadline(ctx, time)]);
      const end = await ctx.stopWaiting("charge").catch(({ code }) => code);
      await ctx.sleep("replay", "1h");
      return end;
    });
    expect(run.result).toBe("outcome_unknown");
  });

  test("it rejects the name of an invoke", async () => {
    const child = defineTask({ name: "child", run: () => "paid" });
    const run = ran((ctx) => {
      void ctx.invoke("pay", child, null);
      return ctx.stopWaiting("pay");
    });
    await expect(run).rejects.toThrow("names an invoke");
  });

  test("a once step that is called after its stop does not run", async () => {
    const run = ran(async (ctx) => {
      await ctx.stopWaiting("wire");
      return ctx.step("wire", () => ++calls, { once: true });
    });
    await expect(run).rejects.toMatchObject({ name: "StepStopped" });
    expect(calls).toBe(0);
  });

  test("any other step that is called after its stop parks the job", async () => {
    const run = ran(async (ctx) => {
      await ctx.stopWaiting("charge");
      return ctx.step("charge", () => ++calls, {});
    });
    await expect(run).rejects.toMatchObject({ code: "replay_diverged" });
    expect(calls).toBe(0);
  });

  test("it returns undefined for a step that has succeeded with null", async () => {
    const run = await ran(async (ctx) => {
      await ctx.step("wire", () => null, { once: true });
      return String(await ctx.stopWaiting("wire"));
    });
    expect([run.result, warnings]).toEqual(["undefined", []]);
  });
});

describe("stopWaiting never takes a step for an event:", () => {
  const child = defineTask({ name: "child", run: () => "asked" });
  const ask = (ctx: TaskContext, options?: object) => ctx.step("approval", () => "asked", options);
  const stopAfter = (call: (ctx: TaskContext) => Promise<unknown>) => (ctx: TaskContext) =>
    call(ctx).then(() => ctx.stopWaiting("approval"));
  const parked = { code: "replay_diverged", hint: expect.stringContaining("another name") };

  test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
    ["a step without options", ask],
    ["such a step beside another", (ctx) => Promise.all([ask(ctx), ctx.step("other", () => {})])],
    ["a nested step", (ctx) => ctx.step("outer", () => ask(ctx, {}))],
    ["an invoke", (ctx) => ctx.invoke("approval", child, null)],
  ])("the name of %s parks the job", async (_, call) => {
    await expect(ran(stopAfter(call))).rejects.toMatchObject(parked);
  });

  test("a step with options is stopped, unless its name is also an event's", async () => {
    const flow = stopAfter((ctx) => ask(ctx, { once: true }));
    expect([(await ran(flow)).result, warnings]).toEqual(["asked", []]);
    await expect(ran(flow, { events: { approval: "yes" } })).rejects.toMatchObject(parked);
  });
});

describe("a step that a wait has overtaken", () => {
  const flow = (end: (ctx: TaskContext) => unknown) => async (ctx: TaskContext) => {
    ctx.step("mail", failsOnce, {}).catch(() => {});
    await deadline(ctx);
    await end(ctx);
  };

  test("parks a job that returns without it, before another try", async () => {
    const parked = { code: "replay_diverged", hint: expect.stringContaining("stopWaiting") };
    await expect(ran(flow(() => {}))).rejects.toMatchObject(parked);
    expect(calls).toBe(1);
  });

  test("gets its remaining tries if it is awaited", async () => {
    await ran(async (ctx) => {
      const mail = ctx.step("mail", failsOnce);
      await deadline(ctx);
      await mail;
    });
    expect([calls, warnings]).toEqual([2, []]);
  });

  test("loses them silently if it is stopped", async () => {
    await ran(flow((ctx) => ctx.stopWaiting("mail")));
    expect([calls, warnings]).toEqual([1, []]);
  });

  test("loses them with a warning if the task fails", async () => {
    await expect(ran(flow(() => Promise.reject(new Error("late"))))).rejects.toThrow("late");
    expect([calls, warnings]).toEqual([1, [expect.stringContaining('"mail" had tries left')]]);
  });
});

describe("noEffect", () => {
  const once = { once: true };
  const refused = ({ noEffect }: StepArgument) => noEffect(new RangeError(`refused ${++calls}`));

  test("gives a once step the task's attempts, or its own", async () => {
    await expect(ran((ctx) => ctx.step("wire", refused, once))).rejects.toThrow("refused 3");
    const own = { ...once, retry: { attempts: 5 } };
    await expect(ran((ctx) => ctx.step("wire", refused, own))).rejects.toThrow("refused 8");
  });

  test("lets retryAfter defer the step without using a try", async () => {
    const run = await ran((ctx) =>
      ctx.step(
        "wire",
        ({ noEffect }) => (++calls < 6 ? noEffect(ctx.retryAfter("1m")) : "sent"),
        once,
      ),
    );
    expect(run.result).toBe("sent");
  });

  test("leaves the error of a later try final", async () => {
    const wire = (step: StepArgument) =>
      calls === 0 ? refused(step) : Promise.reject(new Error(`reset ${++calls}`));
    await expect(ran((ctx) => ctx.step("wire", wire, { ...once, retry }))).rejects.toThrow(
      "reset 2",
    );
  });

  test("withdraws no enclosing step", async () => {
    const begun: string[] = [];
    const task = defineTask({
      name: "nested",
      retry,
      run: (_: null, ctx) => ctx.step("outer", () => ctx.step("inner", refused, once), once),
      undo: (_, _ctx, undone) => void begun.push(...["outer", "inner"].filter(undone.mayHaveRun)),
    });
    await expect(runTask(task, null)).rejects.toThrow("refused 1");
    expect(begun).toEqual(["outer"]);
  });

  test("withdraws nothing if another step's function raises it", async () => {
    const run = ran((ctx) =>
      ctx.step("outer", (outer) => ctx.step("inner", () => refused(outer), once), once),
    );
    await expect(run).rejects.toThrow("refused 1");
  });

  test("withdraws nothing after a timeout", async () => {
    const wire = (step: StepArgument) => next(step.signal, "abort").then(() => refused(step));
    const run = ran((ctx) => ctx.step("wire", wire, { ...once, timeout: 5 }));
    await expect(run).rejects.toMatchObject({ code: "outcome_unknown" });
    expect(calls).toBe(1);
  });
});
