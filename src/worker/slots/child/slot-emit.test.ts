import { expect, onTestFinished, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { emittedHeadBytes } from "../../../protocol/log-record.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";
import { createEmit } from "./slot-emit.ts";

test.each([0, 1])("a flood ends with the first value over the limit (%i bytes spare)", (spare) => {
  const { logBytesMax } = limits;
  Object.assign(limits, { logBytesMax: 3 * (emittedHeadBytes + "\n0".length) + spare });
  onTestFinished(() => void Object.assign(limits, { logBytesMax }));
  const sent: string[] = [];
  const outbox = {
    emit: (_: number, bytes: Uint8Array) => sent.push(Buffer.from(bytes).toString()),
  };
  const host = { isRunning: () => true, outbox } as unknown as AttemptHost;
  const emit = createEmit(host, { seq: 1 } as RunnerAttempt);
  for (let i = 0; i < 10; i++) emit(i);
  // Empty messages only show activity.
  expect(sent.filter((text) => text !== "")).toEqual(["\n0", "\n1", "\n2", "\n3"]);
});

test("the values that follow the end of their attempt cause one problem", () => {
  const problems: string[] = [];
  const watcher = { problem: (_: unknown, text: string) => problems.push(text) };
  const host = { isRunning: () => false, within() {}, watcher } as unknown as AttemptHost;
  const emit = createEmit(host, { seq: 1 } as RunnerAttempt);
  for (const value of [1, 2]) emit(value);
  expect(problems).toEqual([expect.stringContaining("the value was dropped")]);
});
