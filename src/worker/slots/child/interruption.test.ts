// What becomes of a function or a step that returns after an abort, on the main loop of a shared slot.

import { setImmediate } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import { isInterrupted, recordsForUndo, type StepRecord } from "../../../protocol/model/steps.ts";
import { HostedRunner } from "../../hosted/hosted-runner.ts";
import type { SlotJob } from "../common/wire.ts";
import type { StepPort, FunctionEnd } from "../../steps/step-port.ts";
import type { SlotTaskContext } from "./slot-context.ts";
import { SlotEnd } from "./slot-scope.ts";
import { SlotSkein } from "./slot-skein.ts";
import type { Wrap } from "./slot-wrap.ts";

type Abort = (cause?: keyof typeof endReasons | "exit of the app") => void;
type Run = (ctx: SlotTaskContext, abort: Abort) => unknown;

/** The latest attempt's way to the leader. */
let port: StepPort;

/** Runs one of a task's two attempts. The function aborts itself, so the test decides when that happens. */
async function attempt(run: Run, records: StepRecord[] = [], wrap?: Wrap) {
  const exchange: StepPort["exchange"] = async ({ add = [], after }) => {
    for (const ask of add) records.push({ value: "0", ...ask });
    return { records: records.slice(after), holdsUp: false };
  };
  const realPort = Reflect.get(SlotSkein.prototype, "stepPort");
  using _ = vi.spyOn(SlotSkein.prototype, "stepPort").mockImplementation(function (
    this: SlotSkein,
  ) {
    port = { ...realPort.call(this), exchange };
    return port;
  });
  let onSettled: (end: FunctionEnd) => void = () => {};
  const settled = new Promise<FunctionEnd>((resolve) => (onSettled = resolve));
  const warnings: string[] = [];
  const end = new SlotEnd();
  const abort: Abort = (reason = "drained") => {
    if (reason === "exit of the app") end.abort(new Error(reason));
    else slot.take({ kind: "abort", seq: 1, code: endReasons[reason].code, reason, graceMs: 1 });
  };
  const task = { name: "t", run: (_input: unknown, ctx: SlotTaskContext) => run(ctx, abort) };
  const tasks = { app: { wrap }, end, load: async () => task, codeOf: () => "v1" };
  const slot = new HostedRunner(tasks, () => {}, {
    settled: (_attempt, how) => onSettled(how),
    logged: (_attempt, _level, message) => warnings.push(message),
    started() {},
    problem() {},
    progress() {},
    ended() {},
  });
  const job = {
    kind: "job",
    name: "t",
    code: {},
    labels: {},
    finalErrors: [],
    attemptsMax: 2,
    stepsVersion: 2,
  };
  slot.take(job as unknown as SlotJob);
  const inputs = Buffer.from("null\n");
  slot.take({ kind: "give", first: 1, tasks: [0], attempts: [1], fences: [1], inputs });
  const outcome = await settled;
  slot.close("the test is over");
  return { outcome, records, warnings };
}

function caught(call: Promise<unknown>, abort: Abort): Promise<unknown> {
  abort();
  return call.catch(() => {});
}

const failed = { error: expect.any(Error) };
const passOn: Wrap = (_, next) => next();

describe.each<[string, Run]>([
  ["has read the signal before", (ctx, abort) => [ctx.signal, abort()]],
  ["reads the signal afterward", (ctx, abort) => [abort("runTimeout"), ctx.signal]],
  ["catches a failed call of ctx.skein", (ctx, abort) => caught(ctx.lastCheckpoint(), abort)],
  ["catches a failed read of a file", (ctx, abort) => caught(ctx.kept("a"), abort)],
  ["catches a refused step", (ctx, abort) => caught(ctx.step("b", Date.now), abort)],
  ["is told that its app exits", (_, abort) => abort("exit of the app")],
])("code that returns after an abort, and %s,", (_, notice) => {
  const half: Run = async (ctx, abort) => {
    await notice(ctx, abort);
    return "half";
  };

  test.each([undefined, passOn])("does not succeed (%#)", async (wrap) => {
    expect((await attempt(half, [], wrap)).outcome).toEqual(failed);
  });

  test("runs again if it is a step, whose value an undo gets until then", async () => {
    const { outcome, records } = await attempt((ctx, abort) =>
      ctx.step("a", () => half(ctx, abort)),
    );
    expect([outcome, records.map(isInterrupted)]).toEqual([failed, [true]]);
    expect(recordsForUndo(records)).toEqual([{ type: "value", name: "a", value: '"half"' }]);
    const next = await attempt((ctx) => ctx.step("a", () => "all"), records);
    expect(next.outcome).toEqual({ value: "all" });
    expect(recordsForUndo(records)).toMatchObject([{ value: '"all"' }]);
  });
});

test("an undo learns of an interrupted value that cannot be recorded, unless an earlier one can", async () => {
  const returning =
    (value: unknown): Run =>
    (ctx, abort) =>
      ctx.step("a", () => {
        abort();
        return ctx.signal.aborted && value;
      });
  const { records } = await attempt(returning(Symbol()));
  await attempt(returning(undefined), records);
  expect(recordsForUndo(records)).toMatchObject([
    { type: "value", value: "", call: { unusable: expect.any(String) } },
  ]);
  await attempt(returning(1), records);
  await attempt(returning(Symbol()), records);
  expect(recordsForUndo(records)).toEqual([{ type: "value", name: "a", value: "1" }]);
});

test("code that cannot see the abort counts, however late it finishes", async () => {
  const pay: Run = (_, abort) => {
    abort();
    return setImmediate("paid");
  };
  expect((await attempt(pay)).outcome).toEqual({ value: "paid" });
  const { records } = await attempt((ctx, abort) => ctx.step("pay", () => pay(ctx, abort)));
  expect(records).toMatchObject([{ type: "value", value: '"paid"' }]);
});

test("an invoke that an abort ends does not interrupt the step beside it", async () => {
  const { records } = await attempt((ctx, abort) =>
    ctx.step("pay", async () => {
      abort();
      await port.results("child").catch(() => {});
      return "paid";
    }),
  );
  expect(records).toMatchObject([{ type: "value", value: '"paid"' }]);
});

test.each(["drained", "exit of the app"] as const)(
  "a step that throws on its last try runs again if it was told to stop: %s",
  async (cause) => {
    const lose = () => Promise.reject(new Error("its browser is gone"));
    const { records } = await attempt((ctx) => ctx.step("a", lose));
    const stopped: Run = (ctx, abort) =>
      ctx.step("a", () => {
        abort(cause);
        return lose();
      });
    await attempt(stopped, records);
    expect((await attempt((ctx) => ctx.step("a", () => "all"), records)).outcome).toEqual({
      value: "all",
    });
  },
);

test("a function that has returned before the abort succeeds, although its wrap ends later", async () => {
  let abortLater = () => {};
  const run: Run = ({ signal }, abort) => {
    abortLater = abort;
    return signal.aborted;
  };
  const { outcome } = await attempt(run, [], (_, next) => next().then(() => abortLater()));
  expect(outcome).toEqual({ value: false });
});

test.each([
  ["cancelled", [expect.stringMatching(/"release" was skipped.*undo/)]],
  ["drained", []],
  ["runTimeout", []],
] as const)(
  "a refused step is reported unless another attempt follows: %s",
  async (cause, said) => {
    const { warnings } = await attempt((ctx, abort) =>
      ctx.step("book", () => abort(cause)).catch(() => ctx.step("release", () => {})),
    );
    expect(warnings).toEqual(said);
  },
);

test("a program may set its own members on ctx, such as id", async () => {
  const own: object = { id: 7, name: "mine", queue: [], emit: null };
  const { outcome } = await attempt((ctx) =>
    Object.fromEntries(Object.entries(Object.assign(ctx, own))),
  );
  expect(outcome).toMatchObject({ value: own });
});
