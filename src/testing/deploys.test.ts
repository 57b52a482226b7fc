// What becomes of a job whose code changes while it is suspended (Q35).

import { describe, expect, test } from "vitest";
import { SkeinError } from "../protocol/errors.ts";
import { defaultBackoff } from "../protocol/model/backoff.ts";
import type { TaskChanges } from "../options/policy.ts";
import { defineTask } from "../sdk/index.ts";
import { undoneTask } from "../worker/slots/child/undone-task.ts";
import { Bursts } from "../worker/steps/bursts.ts";
import { stepCallsOf, type SlotStepCalls } from "../worker/steps/step-calls.ts";
import { StepRun } from "../worker/steps/step-run.ts";
import { MemorySteps } from "./memory-steps.ts";
import { runTask } from "./run-task.ts";

type Context = SlotStepCalls & { readonly run: StepRun; effect(name: string): Promise<unknown> };
type Flow = (ctx: Context) => Promise<unknown>;

/** A job whose attempts each get their own code. */
class Job {
  /** The keys of the steps that have run, which are their recorded names. */
  readonly effects: string[] = [];
  readonly port: MemorySteps;
  refusal: SkeinError | undefined;
  #attempts = 0;

  constructor(events: Record<string, string> = {}) {
    const runChild = async ({ input }: { input: unknown }) => [input].flat();
    const around = { events: new Map(Object.entries(events)), delays: new Map(), runChild };
    this.port = new MemorySteps({ ...around, backoff: defaultBackoff });
  }

  /** Resolves to the result, or to "suspended", "parked" or "failed". */
  async attempt(flow: Flow, changes?: TaskChanges): Promise<unknown> {
    const { port, effects } = this;
    const bursts = new Bursts();
    let onHalt = () => {};
    const halted = new Promise((resolve) => (onHalt = () => resolve("suspended")));
    const run = new StepRun({
      ...{ port, bursts, changes, hasHistory: port.records.length > 0, code: "code" },
      ...{ encode: JSON.stringify, decode: JSON.parse, finalErrors: [], attemptsMax: 1 },
      ...{ isLast: () => true, lingerMs: () => 0, quietMs: 60_000, onHalt },
      ...{ warn() {}, onProgress() {}, onLate() {}, onFail() {} },
    });
    if (this.#attempts++ > 0) await run.readRecords();
    const effect = (name: string) =>
      run.step(name, () => (effects.push(run.recordedName(name)), name));
    bursts.open();
    const ended = flow({ ...stepCallsOf(run), run, effect }).then(
      (value) => run.finish({ value }),
      (error: unknown) => run.finish({ error }),
    );
    return Promise.race([halted, ended]).catch((error: unknown) => {
      const verdict = run.verdictOn(error);
      this.refusal = verdict instanceof SkeinError ? verdict : undefined;
      return this.refusal ? "parked" : "failed";
    });
  }

  async finish(flow: Flow, changes?: TaskChanges): Promise<unknown> {
    for (;;) {
      await this.port.advance();
      const end = await this.attempt(flow, changes);
      if (end !== "suspended") return end;
    }
  }
}

/** A word that begins with `~` is a sleep, and any other a step. */
function flowOf(calls: string): Flow {
  return async (ctx) => {
    for (const name of calls.split(" ").filter(Boolean))
      await (name.startsWith("~") ? ctx.sleep(name, "1d") : ctx.effect(name));
    return "done";
  };
}

async function suspendedIn(flow: Flow, events?: Record<string, string>): Promise<Job> {
  const job = new Job(events);
  expect(await job.attempt(flow)).toBe("suspended");
  return job;
}

describe('a job that is suspended in "a b ~w c"', () => {
  const original = flowOf("a b ~w c");

  test.each([
    ["a b ~w x c", "x c"],
    ["a b ~w", ""],
    ["a ~w c", "c"],
    ["~w x", "x"],
    ["b a ~w c", "c"],
    ["a ~w b c", "c"],
  ])("needs no declaration for %j", async (calls, added) => {
    const job = await suspendedIn(original);
    expect(await job.finish(flowOf(calls))).toBe("done");
    expect(job.effects.join(" ")).toBe(`a b ${added}`.trim());
  });

  test.each<[string, TaskChanges, string]>([
    ["a x b ~w c", { added: ["x"] }, "x c"],
    ["x a b ~y ~w c", { added: ["x", "~y"] }, "x c"],
    ["a x:1 x:2 b ~w c", { added: ["x:*"] }, "x:1 x:2 c"],
    ["a x b ~y ~w c", { skipped: { x: 1, "~y": undefined } }, "c"],
    ["a x ~w c", { renamed: { b: "x" } }, "c"],
    ["a x ~w c", { added: ["x"] }, "x c"],
    ["a b ~y c", { renamed: { "~w": "~y" } }, "c"],
    ["a b c", { removed: ["~w"] }, "c"],
    ["a", { removed: ["b", "~w"] }, ""],
    ["", { removed: ["*"] }, ""],
    ["c a b ~w", { added: ["c"] }, "c"],
  ])("is parked by %j, until that declares %j", async (calls, changes, added) => {
    const job = await suspendedIn(original);
    await job.port.advance();
    const records = [...job.port.records];
    expect(await job.attempt(flowOf(calls))).toBe("parked");
    expect([job.effects, job.port.records]).toEqual([["a", "b"], records]);
    expect(await job.finish(flowOf(calls), changes)).toBe("done");
    expect(job.effects.join(" ")).toBe(`a b ${added}`.trim());
  });

  test("gets the declarations spelled out", async () => {
    const job = await suspendedIn(original);
    await job.attempt(flowOf("a x ~w c"));
    expect(job.refusal?.message).toBe(
      'The job has recorded "b", but its replay calls "x" instead.',
    );
    expect(job.refusal?.hint).toContain('changes: { added: ["x"] }');
    expect(job.refusal?.hint).toContain('changes: { renamed: { "b": "x" } }');
    await job.attempt(flowOf("a"));
    expect(job.refusal?.hint).toContain('changes: { removed: ["b", "~w"] }');
  });

  test("is parked, and does not fail, if new code throws on its way", async () => {
    const job = await suspendedIn(original);
    const broken: Flow = (ctx) =>
      ctx.effect("a").then(() => Promise.reject(new TypeError("no id")));
    expect(await job.attempt(broken)).toBe("parked");
    expect(job.refusal?.message).toContain("TypeError: no id");
    expect(await job.finish(original)).toBe("done");
  });

  test("gets the pattern for the steps of a loop", async () => {
    const job = await suspendedIn(flowOf("charge:1 charge:2 ~w"));
    await job.attempt(flowOf("pay:1 pay:2 ~w"));
    expect(job.refusal?.hint).toContain('changes: { renamed: { "charge:*": "pay:*" } }');
    expect(job.refusal?.hint).toContain('changes: { added: ["pay:*"] }');
  });

  test("is parked, and does not fail, if a deploy repeats a name on its way", async () => {
    const job = await suspendedIn(original);
    expect(await job.attempt(flowOf("x a x b ~w c"), { added: ["x"] })).toBe("parked");
    expect(job.refusal?.message).toContain('The name "x" is used for two steps');
    expect(await job.finish(original)).toBe("done");
  });

  test("runs an added step again whose error has parked it", async () => {
    const job = await suspendedIn(original);
    const checking =
      (check: () => unknown): Flow =>
      (ctx) =>
        ctx.step("check", check).then(() => original(ctx));
    const changes = { added: ["check"] };
    expect(
      await job.attempt(
        checking(() => Promise.reject(new Error("503"))),
        changes,
      ),
    ).toBe("parked");
    expect(
      await job.finish(
        checking(() => true),
        changes,
      ),
    ).toBe("done");
  });

  test.each([true, false])(
    "skips a check that its own work would trip (after adding it: %s)",
    async (isAdded) => {
      const guarded: Flow = async (ctx) =>
        (await ctx.step("is-paid", () => true)) ? "paid" : original(ctx);
      const job = await suspendedIn(original);
      expect(await job.attempt(guarded, isAdded ? { added: ["is-paid"] } : {})).toBe("parked");
      expect(job.refusal?.hint).toContain('skipped: { "is-paid": VALUE }');
      const changes = { skipped: { "is-paid": false } };
      expect([await job.finish(guarded, changes), job.effects]).toEqual(["done", ["a", "b", "c"]]);
      expect(await new Job().attempt(guarded, changes)).toBe("paid");
    },
  );

  test("continues after a rollback of an insertion", async () => {
    const job = await suspendedIn(original);
    expect(await job.attempt(flowOf("a b x ~w c"), { added: ["x"] })).toBe("suspended");
    expect([await job.finish(original), job.effects]).toEqual(["done", ["a", "b", "x", "c"]]);
  });

  test("needs no declaration once it has made the inserted step", async () => {
    const job = await suspendedIn(original);
    await job.attempt(flowOf("a x b ~w c"), { added: ["x"] });
    expect(await job.finish(flowOf("a x b ~w c"))).toBe("done");
  });

  test("needs no declaration for a wait that stays open beside its history", async () => {
    const job = await suspendedIn(original);
    const cancellable: Flow = (ctx) =>
      Promise.race([ctx.waitFor("cancel", { timeout: "9d" }), original(ctx)]);
    expect(await job.finish(cancellable)).toBe("done");
  });

  test("is parked if a renamed step's former name is used again", async () => {
    const job = await suspendedIn(original);
    expect(await job.attempt(flowOf("a b x ~w"), { renamed: { b: "x" } })).toBe("parked");
  });
});

describe("a job that began on 0.11.0 with a read before its first step", () => {
  async function begunEarlier(calls: string): Promise<Job> {
    const job = await suspendedIn(flowOf(calls));
    for (const [at, { call, ...record }] of job.port.records.entries()) {
      const facts = {
        after: 0,
        ...call,
        code: "code.abc.def",
        ...(at === 0 && { cause: undefined }),
      };
      job.port.records[at] = { ...record, call: facts };
    }
    return job;
  }

  test("does not take the items that its list has lost for removed steps", async () => {
    const job = await begunEarlier("pay:x pay:y ~w");
    expect(await job.finish(flowOf("load ~w"), { added: ["load"] })).toBe("parked");
    expect(job.refusal?.hint).toContain("under a new name");
    const corrected = flowOf("load-all pay:x pay:y ~w");
    expect(await job.finish(corrected, { added: ["load-all"] })).toBe("done");
    expect(job.effects).toEqual(["pay:x", "pay:y", "load", "load-all"]);
  });

  const enqueue = "enqueue:payout:0123456789ab";
  const enqueuing =
    (isIdempotent: boolean): Flow =>
    async (ctx) => {
      await ctx.effect("charge");
      const verdict = await ctx.run.declare(enqueue, isIdempotent);
      await ctx.sleep("~w", "1d");
      return verdict;
    };

  test("repeats an enqueue with an id", async () => {
    const job = await begunEarlier("charge ~w");
    expect(await job.finish(enqueuing(true))).toEqual({ asNew: expect.any(Function) });
  });

  test("is parked at an enqueue without one, until that is skipped", async () => {
    const job = await begunEarlier("charge ~w");
    expect(await job.finish(enqueuing(false))).toBe("parked");
    expect(job.refusal?.hint).toContain('skipped: { "enqueue:payout:*": VALUE }');
    const changes = { skipped: { "enqueue:payout:*": null } };
    expect(await job.finish(enqueuing(false), changes)).toEqual({ skipped: null });
  });
});

test("a rename in one branch is not passed by the progress of another", async () => {
  const flow =
    (charge: string): Flow =>
    (ctx) =>
      Promise.all([flowOf(charge)(ctx), flowOf("a b c ~w")(ctx)]);
  const job = await suspendedIn(flow("charge"));
  expect(await job.finish(flow("pay"))).toBe("parked");
  expect(job.effects).not.toContain("pay");
});

test("a step that is inserted into the winner of a race does not make it lose", async () => {
  const flow =
    (winner: string): Flow =>
    async (ctx) => {
      const won = await Promise.race([
        flowOf(winner)(ctx),
        flowOf("b c d")(ctx).then(() => "lost"),
      ]);
      await flowOf("~w ~x")(ctx);
      return won;
    };
  const job = await suspendedIn(flow("a"));
  expect(await job.finish(flow("x y z a"), { added: ["x", "y", "z"] })).toBe("done");
});

describe("a renamed step", () => {
  const changes = { renamed: { "charge:*": "pay:*" } };

  test("keeps its key in a job whose attempt was cut off before any record", async () => {
    const job = new Job();
    void job.attempt((ctx) => ctx.step("charge:7", () => new Promise(() => {})));
    await job.finish(flowOf("pay:7"), changes);
    expect(job.effects).toEqual(["charge:7"]);
  });

  test("has its new name in a new job, which outlasts the declaration", async () => {
    const job = new Job();
    await job.attempt(flowOf("~w pay:7 ~x"), changes);
    await job.port.advance();
    await job.attempt(flowOf("~w pay:7 ~x"), changes);
    expect([await job.finish(flowOf("~w pay:7 ~x")), job.effects]).toEqual(["done", ["pay:7"]]);
  });

  test("has its new name and its former key in the undo", async () => {
    const { port } = await suspendedIn(flowOf("charge:7 ~w"));
    const work = { origin: { seed: "7", task: 0 }, records: port.records } as never;
    const reader = {
      code: "code",
      decode: JSON.parse,
      warn() {},
      port,
      childValue: async () => undefined,
    };
    const [before, after] = [
      await undoneTask(work, reader),
      await undoneTask(work, { ...reader, changes }),
    ];
    expect(after.values).toEqual({ "pay:7": "charge:7" });
    expect(after.keyOf("pay:7")).toBe(before.keyOf("charge:7"));
  });
});

test("a job that waits for a renamed event gets it under the new name", async () => {
  const flow =
    (event: string): Flow =>
    (ctx) =>
      ctx.waitFor(event, { timeout: "3d" });
  const job = await suspendedIn(flow("paid"), { settled: "12" });
  const changes = { renamed: { paid: "settled" } };
  expect(await job.attempt(flow("settled"), changes)).toBe("suspended");
  expect(await job.finish(flow("settled"), changes)).toBe(12);
});

describe("a replay with other inputs", () => {
  const task = defineTask({ name: "render", run: (id: unknown) => id });
  const flow =
    (call: "invoke" | "invokeAll", input: unknown): Flow =>
    async (ctx) => {
      const results = await ctx[call]("render", task, input);
      await flowOf("~w mail")(ctx);
      return results;
    };

  test("is parked at an invokeAll, unless that declares them", async () => {
    const job = await suspendedIn(flow("invokeAll", [1, 2]));
    expect([await job.finish(flow("invokeAll", [2, 1])), job.effects]).toEqual(["parked", []]);
    expect(job.refusal?.hint).toContain('changes: { inputs: ["render"] }');
    expect(await job.finish(flow("invokeAll", ["1", "2"]), { inputs: ["render"] })).toEqual([1, 2]);
  });

  test("gets the recorded result of a single invoke", async () => {
    const job = await suspendedIn(flow("invoke", 1));
    expect(await job.finish(flow("invoke", 2))).toBe(1);
  });
});

describe("a function that resumes from a checkpoint", () => {
  const loop = (nameOf: (attempt: number) => string) => {
    const run = defineTask({
      name: "loop",
      async run(_: null, ctx) {
        const saved = await ctx.lastCheckpoint();
        for (let i = saved?.step ?? 0; i < 3; i++) {
          await ctx.step(`${i === 2 ? nameOf(ctx.attempt) : "item"} ${i}`, () => i);
          if (i === 2) await ctx.sleep("night", "1d");
          else await ctx.checkpoint(i + 1, null);
        }
      },
    });
    return runTask(run, null);
  };

  test("need not repeat the steps before it", async () => {
    expect((await loop(() => "item")).steps).toHaveLength(4);
  });

  test("must repeat the steps after it", async () => {
    await expect(loop((attempt) => `try ${attempt}`)).rejects.toMatchObject({
      code: "replay_diverged",
    });
  });
});

test.each([[], { add: ["a"] }, { added: "a" }, { renamed: { a: 1 } }, { renamed: { "a*": "b" } }])(
  "changes of the form %j are refused",
  (changes) => {
    const define = () => defineTask({ name: "flow", changes: changes as never, run() {} });
    expect(define).toThrow(/changes/);
  },
);
