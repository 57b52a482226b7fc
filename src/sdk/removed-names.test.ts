import { expect, onTestFinished, test } from "vitest";
import { isDetached, runWithAliases } from "./aliases.ts";
import { defineCommand, type Cores, type SubmitOptions, type TaskContext } from "./index.ts";
import { toSpec } from "./spec.ts";

const plain = defineCommand({ name: "a", argv: ["a"] });
const specOf = (options: SubmitOptions<Cores>, task = plain) =>
  toSpec(task, { kind: "command", argv: ["a"] }, options);

test("a master gets the older names, from a submit and from a definition", () => {
  const newer = { onFailure: "hold", timeouts: { idle: "5s" } } as const;
  const older = { onFailure: "ask", timeouts: { silence: "5s" } } as const;
  expect(specOf(newer)).toEqual(specOf(older));
  expect(defineCommand({ name: "a", argv: ["a"], ...newer }).policy).toEqual(older);
});

test("a submit overrides a definition that uses the other name", () => {
  const task = (timeouts: object) => defineCommand({ name: "a", argv: ["a"], timeouts });
  const overridden = { timeouts: { silenceMs: 2 } };
  expect(specOf({ timeouts: { idle: 2 } }, task({ silence: 1 }))).toMatchObject(overridden);
  expect(specOf({ timeouts: { silence: 2 } }, task({ idle: 1 }))).toMatchObject(overridden);
});

test("both names may be given only with the same value", () => {
  expect(specOf({ timeouts: { idle: "1m", silence: "60s" } }).timeouts).toEqual({
    silenceMs: 60_000,
  });
  expect(() => specOf({ timeouts: { idle: "1m", silence: "2m" } })).toThrow(
    "timeouts.idle and timeouts.silence have different values.",
  );
  expect(isDetached({ detached: true, outlive: true })).toBe(true);
  expect(() => isDetached({ detached: false, outlive: true })).toThrow(
    "detached and outlive have different values.",
  );
});

test("a step on a worker of 0.6.0 says that the worker is too old", async () => {
  const mark = Symbol.for("skein.slot");
  const before: unknown = Reflect.get(globalThis, mark);
  onTestFinished(() => void Reflect.set(globalThis, mark, before));
  Reflect.set(globalThis, mark, { loading: false });
  const run = runWithAliases((_: null, ctx: TaskContext) => ctx.step("a", () => 1));
  await expect(run(null as never, {} as never)).rejects.toThrow("too old for ctx.step");
});
