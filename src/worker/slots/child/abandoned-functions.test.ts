import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import type { SlotFollowUps } from "../common/wire.ts";
import { AbandonedFunction, AbandonedFunctions } from "./abandoned-functions.ts";

function watching() {
  const clock = new HandClock();
  const said: SlotFollowUps[] = [];
  const all = new AbandonedFunctions((message) => said.push(message), clock);
  const watch = (seq: number, witness: object = {}, promise?: object) => {
    const abandoned = new AbandonedFunction(seq, witness, promise);
    all.watch(abandoned);
    return abandoned;
  };
  const pass = (ms: number) => {
    for (let left = ms; left > 0; left -= 1_000) clock.pass(1_000);
  };
  return { all, said, watch, pass };
}

test("a function is idle after a quiet minute, and is then forgotten", () => {
  const { all, said, watch, pass } = watching();
  const abandoned = watch(1);
  pass(limits.stepQuietMs);
  expect(said).toEqual([]);
  pass(1_000);
  abandoned.acted("too late");
  expect([said, all.size]).toEqual([[{ kind: "followUps", idle: [1], late: [] }], 0]);
});

test("only the first late call is told, and no confirmation follows it", () => {
  const { said, watch, pass } = watching();
  const abandoned = watch(1);
  abandoned.acted("ask");
  abandoned.acted("again");
  pass(2 * limits.stepQuietMs);
  expect(said).toEqual([{ kind: "followUps", idle: [], late: [[1, "ask"]] }]);
});

test("a listener of the signal makes no late call, and the catch of an aborted read makes one without a name", () => {
  const { said, watch } = watching();
  const abandoned = watch(1);
  abandoned.abort(() => abandoned.acted("release"));
  expect(said).toEqual([]);
  abandoned.acted("fallback");
  expect(said).toMatchObject([{ late: [[1, ""]] }]);
});

test("before an exit, only a function that nothing refers to is confirmed", async () => {
  const { all, said, watch } = watching();
  const [context, promise] = [{}, new Promise(() => {})];
  watch(1);
  watch(2, context);
  watch(3, {}, promise);
  await setImmediate();
  all.settle();
  expect(said).toEqual([{ kind: "followUps", idle: [1], late: [], isLast: true }]);
  expect([context, promise]).toHaveLength(2);
});
