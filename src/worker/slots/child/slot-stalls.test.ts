import { expect, test } from "vitest";
import type { Stall } from "../common/file-questions.ts";
import { AttemptStalls } from "./slot-stalls.ts";

function waitingCall() {
  const told: (Stall | null)[] = [];
  const notify = (stall: Stall | null) => told.push(stall) > 0;
  const stalls = new AttemptStalls({ notify, isStepRunning: () => false, log() {} });
  const { promise, resolve } = Promise.withResolvers<void>();
  const call = stalls.during(promise);
  const end = () => {
    resolve();
    return call;
  };
  return { stalls, told, end };
}

test("a call that finds no room tells its worker at once, and again when it ends", async () => {
  const { stalls, told, end } = waitingCall();
  stalls.failed("The queue is full.", true);
  expect(told).toMatchObject([{ awaitsRoom: true }]);
  await end();
  expect(told).toMatchObject([{ awaitsRoom: true }, null]);
});

test("a call that soon recovers from another failure costs no message", async () => {
  const { stalls, told, end } = waitingCall();
  stalls.failed("No leader can be reached.");
  await end();
  expect(told).toEqual([]);
});
