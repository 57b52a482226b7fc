import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { beforeEach, expect, test, vi } from "vitest";
import { z } from "zod";
import { defineCommand, defineTask, type UndoneTask } from "../sdk/index.ts";
import { runTask } from "./run-task.ts";

let ledger: string[];
let undone: UndoneTask[];
beforeEach(() => void ([ledger, undone] = [[], []]));

const trip = defineTask({
  name: "trip",
  input: z.object({ id: z.string().default(randomUUID), fails: z.string().optional() }),
  retry: { attempts: 2 },
  async run({ id, fails }, ctx) {
    await ctx.step("book", async () => {
      await setImmediate();
      ledger.push(`book ${id} ${ctx.stepKey("book")}`);
      return new Set([7]);
    });
    await ctx.waitFor("approve", { timeout: "1d" });
    await ctx.step("pay", () => void ledger.push("pay"));
    if (fails) throw new Error("no seats");
  },
  async undo({ id, fails }, ctx, task) {
    await ctx.sleep("cool off", "1h");
    undone.push(task);
    await ctx.step("book", () => {
      if (fails === "twice") throw new Error("the hotel is closed");
      ledger.push(`release ${id} ${task.keyOf("book")}`);
      expect(ctx.stepKey("book")).not.toBe(task.keyOf("book"));
    });
  },
});

const tour = defineTask({
  name: "tour",
  async run(fails: string | undefined, ctx) {
    await ctx.invoke("trip", trip, { fails: fails ?? undefined }).catch(() => {});
  },
  undo: () => void ledger.push("apologize"),
});

const verbs = () => ledger.map((line) => line.split(" ")[0]).join(" ");

test("a task that succeeds, or whose input is refused, is not undone", async () => {
  await runTask(trip, {});
  await expect(runTask(trip, { id: 1 as never })).rejects.toMatchObject({ code: "bad_input" });
  expect(verbs()).toBe("book pay");
});

test("a task that fails for good is undone, with its defaults, values and keys", async () => {
  const events = { approve: "yes" };
  await expect(runTask(trip, { fails: "once" }, { events })).rejects.toThrow("no seats");
  expect(ledger).toEqual([ledger[0], "pay", ledger[0]?.replace("book", "release")]);
  expect(undone).toMatchObject([{ state: "failed", error: { message: "no seats" } }]);
  expect(undone[0]?.values).toStrictEqual({ approve: "yes", book: new Set([7]), pay: undefined });
});

test.each(["book", "approve"])("a cancel at %s stops the task and undoes it", async (cancelAt) => {
  await expect(runTask(trip, {}, { cancelAt })).rejects.toThrow("it was cancelled");
  expect(verbs()).toBe("book release");
  expect(undone).toMatchObject([{ state: "cancelled", values: { book: new Set([7]) } }]);
});

test("a cancel in a child undoes the child and then its parent, which cannot catch it", async () => {
  await expect(runTask(tour, undefined, { cancelAt: "approve" })).rejects.toThrow("cancelled");
  expect(verbs()).toBe("book release apologize");
});

test("a failed undo fails the test, even if a parent catches the failure of its child", async () => {
  await expect(runTask(tour, "twice")).rejects.toThrow(
    "the undo of trip failed: Error: the hotel is closed",
  );
  expect(verbs()).toBe("book pay");
});

test("a cancel that never comes fails the test", async () => {
  await expect(runTask(trip, {}, { cancelAt: "boook" })).rejects.toThrow(
    'without reaching "boook"',
  );
});

test("an undo is refused for a gang, for a command, and if it is not a function", () => {
  const [run, undo] = [() => {}, () => {}];
  expect(() => defineTask({ name: "a", gang: true, run, undo })).toThrow(
    "A gang cannot have an undo",
  );
  const command = { name: "b", argv: ["true"], undo } as const;
  expect(() => defineCommand(command)).toThrow("A command cannot have an undo");
  expect(() => defineTask({ name: "c", run, undo: "b" as never })).toThrow("not a function");
});

test("a step that stops early at a cancel gives its value only to the undo, and a step in finally is reported", async () => {
  using warnings = vi.spyOn(console, "error").mockReturnValue();
  const reply = defineTask({
    name: "reply",
    async run(_, ctx) {
      try {
        ledger.push(await ctx.step("answer", () => once(ctx.signal, "abort").then(() => "half")));
      } finally {
        await ctx.step("release", () => ledger.push("release"));
      }
    },
    undo: (_input, _ctx, task) => void undone.push(task),
  });
  await expect(runTask(reply, null, { cancelAt: "answer" })).rejects.toThrow("cancelled");
  expect([ledger, undone[0]?.values]).toEqual([[], { answer: "half" }]);
  expect(warnings.mock.calls.flat()).toEqual([
    expect.stringContaining('"answer" returned after its attempt was aborted'),
    expect.stringMatching(/"release" was skipped.*undo/),
  ]);
});

test("a task that stops early at the test's own signal does not succeed", async () => {
  const load = defineTask({ name: "load", run: (_, { signal }) => (signal.aborted ? 0 : 60) });
  const context = { signal: AbortSignal.abort(new Error("enough")) };
  await expect(runTask(load, null, { context })).rejects.toThrow("enough");
});

test("an undo gets the results of the children that succeeded before their sibling failed", async () => {
  const group = defineTask({
    name: "group",
    run: (_: null, ctx) => ctx.invokeAll("trips", trip, [{}, { fails: "once" }]),
    undo: (_, _ctx, task) => void undone.push(task),
  });
  const trips = ({ fails }: { fails?: string }) => (fails ? Promise.reject(new Error(fails)) : 7);
  await expect(runTask(group, null, { children: { trips } })).rejects.toThrow("once");
  expect(undone[0]?.values).toEqual({ trips: [7] });
});

test("an input that has expired since the job began still reaches the replay and the undo", async () => {
  const stay = defineTask({
    name: "stay",
    input: z.coerce.date().refine(() => ledger.length === 0),
    async run(day, ctx) {
      await ctx.step("hold", () => ledger.push("hold"));
      await ctx.sleep("night", "1d");
      throw new Error(`no room in ${day.getUTCFullYear()}`);
    },
    undo: (day) => void ledger.push(`release ${day.getUTCFullYear()}`),
  });
  await expect(runTask(stay, "2030-01-01")).rejects.toThrow("no room in 2030");
  expect(ledger).toEqual(["hold", "release 2030"]);
});

test("an undo is retried under its own policy, and an unlimited one cannot hang the test", async () => {
  const seen: [number, boolean][] = [];
  const deposit = defineTask({
    name: "deposit",
    run: (_outage: number) => Promise.reject(new Error("declined")),
    undo: (outage, ctx) =>
      ctx.step("refund", () => {
        if (seen.push([ctx.maxAttempts, ctx.isLastAttempt]) <= outage) throw new Error("503");
      }),
    undoRetry: { attempts: Infinity },
  });
  await expect(runTask(deposit, 2)).rejects.toThrow("declined");
  expect(seen).toEqual(Array.from({ length: 3 }, () => [Infinity, false]));
  await expect(runTask(deposit, 1e9)).rejects.toMatchObject({ cause: { message: "503" } });
});
