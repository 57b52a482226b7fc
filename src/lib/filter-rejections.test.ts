import { beforeEach, expect, test, vi } from "vitest";
import { filterRejections } from "./filter-rejections.ts";

const event = "unhandledRejection";
const [expected, other] = [new Error("expected"), new Error("other")];
const isExpected = (error: unknown) => error === expected;

/** Returns whether it was handled. Otherwise Node applies its `--unhandled-rejections` mode. */
const report = (error: Error) => process.emit(event, error, Promise.resolve());

beforeEach(() => {
  const ofRunner = process.listeners(event);
  process.removeAllListeners(event);
  return () => {
    process.removeAllListeners(event);
    for (const listener of ofRunner) process.on(event, listener);
  };
});

test("an expected rejection reaches no listener until the next turn", async () => {
  const listener = vi.fn<(error: unknown) => void>();
  process.on(event, listener);
  const filtering = filterRejections(isExpected);
  expect([report(expected), report(other)]).toEqual([true, true]);
  await filtering;
  report(expected);
  expect(listener.mock.calls.map(([error]) => error)).toEqual([other, expected]);
});

test("another rejection is left to Node if the process has no listener", async () => {
  const filtering = filterRejections(isExpected);
  expect([report(expected), report(other)]).toEqual([true, false]);
  await filtering;
});

test("a listener that is removed meanwhile stays removed", async () => {
  process.once(event, () => {});
  const filtering = filterRejections(isExpected);
  report(other);
  await filtering;
  expect(process.listenerCount(event)).toBe(0);
});
