import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { runWrapped, type Wrap } from "./slot-wrap.ts";

function fail(): never {
  throw new Error("of the task");
}

test("a wrapper sees neither the result, nor can it replace it", async () => {
  const wrap: Wrap = async (_, next) => {
    expect(await next()).toBeUndefined();
    return "of the wrapper";
  };
  expect(await runWrapped(wrap, {}, () => 7)).toBe(7);
});

test("a wrapper gets the task's error, and catching it does not turn it into a success", async () => {
  const seen: unknown[] = [];
  const wrap: Wrap = (_, next) => next().catch((error: unknown) => seen.push(error));
  await expect(runWrapped(wrap, {}, fail)).rejects.toThrow("of the task");
  expect(seen).toEqual([new Error("of the task")]);
});

test("a wrapper that throws fails the attempt, but only when the task has ended", async () => {
  let hasEnded = false;
  const wrap: Wrap = (_, next) => {
    void next();
    throw new Error("of the wrapper");
  };
  const run = () => setImmediate().then(() => (hasEnded = true));
  await expect(runWrapped(wrap, {}, run)).rejects.toThrow("of the wrapper");
  expect(hasEnded).toBe(true);
});

test("the task runs once, however often next is called", async () => {
  const run = vi.fn<() => void>();
  await runWrapped((_, next) => next().then(next), {}, run);
  expect(run).toHaveBeenCalledOnce();
});

test("a wrapper that does not call next fails the attempt, and a late call runs nothing", async () => {
  const run = vi.fn<() => void>();
  let late: (() => Promise<void>) | undefined;
  await expect(runWrapped((_, next) => (late = next), {}, run)).rejects.toThrow(/without calling/);
  await late?.();
  expect(run).not.toHaveBeenCalled();
});
