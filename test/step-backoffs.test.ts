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
  ["the task's policy", (ctx) => ctx.step("charge", failsOnce)],
  ["a nested step", (ctx) => ctx.step("charge", () => ctx.step("inner", failsOnce))],
  [
    "retryAfter",
    (ctx) =>
      ctx.step("charge", async () =>
        ++calls > 1 ? "charged" : Promise.reject(ctx.retryAfter("50s")),
      ),
  ],
])("during a step's backoff from %s,", (_policy, charge) => {
  test("a deadline wins on time, and no try follows", async () => {
    const run = await ran((ctx) => Promise.race([charge(ctx), deadline(ctx)]));
    expect([run.result, run.elapsedMs, calls]).toEqual(["expired", 10_000, 1]);
  });

  test("an event wins on time", async () => {
    const options = { events: { cancel: "cancelled" }, eventDelays: { cancel: "20s" } };
    const run = await ran(
      (ctx) => Promise.race([charge(ctx), ctx.waitFor("cancel", { timeout: "1d" })]),
      options,
    );
    expect([run.result, run.elapsedMs, calls]).toEqual(["cancelled", 20_000, 1]);
  });

  test("a deadline that ends together with it prevents the try", async () => {
    const run = await ran((ctx) => Promise.race([charge(ctx), deadline(ctx, "50s")]));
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
        void ctx.step("charge", () => pause(5, "charged"));
        const value: string | null = await ctx.stopWaiting<string>("charge");
        await ctx.sleep("replay", "1h");
        return value;
      },
    });
    expect((await runTask(task, null)).result).toBe("charged");
  });

  test("makes that try the last", async () => {
    const run = await ran((ctx) => {
      void ctx.step("charge", () => pause(5).then(failsOnce));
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

  test("it rejects the name of an invoke", async () => {
    const child = defineTask({ name: "child", run: () => "paid" });
    const run = ran((ctx) => {
      void ctx.invoke("pay", child, null);
      return ctx.stopWaiting("pay");
    });
    await expect(run).rejects.toThrow('cannot stop the invoke "pay"');
  });

  test("a once step that is called after its stop does not run", async () => {
    const run = ran(async (ctx) => {
      await ctx.stopWaiting("wire");
      return ctx.step("wire", () => ++calls, { once: true });
    });
    await expect(run).rejects.toMatchObject({ name: "StepStopped" });
    expect(calls).toBe(0);
  });
});

describe("stopWaiting for an event, as in earlier releases,", () => {
  const child = defineTask({ name: "child", run: () => "asked" });

  test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
    ["step", (ctx) => ctx.step("approval", () => "asked")],
    ["invoke", (ctx) => ctx.invoke("approval", child, null)],
  ])("ignores a %s of that name that ran alone, and warns", async (_, ask) => {
    const flow = async (ctx: TaskContext) => {
      await ask(ctx);
      await ctx.sleep("window", "1d");
      const approval = await ctx.stopWaiting("approval");
      await ctx.sleep("replay", "1d");
      return approval;
    };
    expect((await ran(flow)).result).toBeNull();
    expect(warnings).toEqual([expect.stringContaining("Give the event another name")]);
    expect((await ran(flow, { events: { approval: "yes" } })).result).toBe("yes");
  });

  test("does not hide the value of a step with options", async () => {
    const run = await ran(async (ctx) => {
      await ctx.step("wire", () => "paid", { once: true });
      return ctx.stopWaiting("wire");
    });
    expect([run.result, warnings]).toEqual(["paid", []]);
  });
});

test("tries that are dropped cause a warning, unless the step was stopped", async () => {
  const flow = (stops: boolean) => async (ctx: TaskContext) => {
    calls = 0;
    ctx.step("mail", failsOnce).catch(() => {});
    await deadline(ctx);
    if (stops) await ctx.stopWaiting("mail");
  };
  await ran(flow(true));
  expect(warnings).toEqual([]);
  await ran(flow(false));
  expect(warnings).toEqual([expect.stringContaining('step "mail" had tries left')]);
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
