import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { awaitLeftovers, type Leftovers, type LeftoverWait } from "./command-leftovers.ts";

const daemon = { names: [] };
const work = { names: ["gzip"] };

function waitFor(find: () => Leftovers | undefined, more: Partial<LeftoverWait> = {}) {
  const clock = new HandClock();
  const ends: (Leftovers | undefined)[] = [];
  const said: string[] = [];
  const wait = { clock, hasSucceeded: true, find, killAt: () => undefined };
  awaitLeftovers({ ...wait, say: (text) => said.push(text), ...more }, (left) => ends.push(left));
  return { clock, ends, said };
}

test("a command that leaves at most a daemon ends immediately", () => {
  expect(waitFor(() => undefined).ends).toEqual([undefined]);
  expect(waitFor(() => daemon).ends).toEqual([daemon]);
});

test.each([daemon, work])("after an abort, %j has the grace period", (left) => {
  const { clock, ends, said } = waitFor(() => left, { killAt: () => 5_000 });
  clock.pass(4_999);
  expect(ends).toEqual([]);
  clock.pass(200);
  expect([ends, said]).toEqual([[left], []]);
});

test("background work is waited for until the limit, and the wait is explained once", () => {
  const { clock, ends, said } = waitFor(() => work);
  clock.pass(limits.leftoversMs - 1);
  expect([ends, said]).toEqual([[], [expect.stringMatching(/Waiting up to 30.* gzip/)]]);
  clock.pass(200);
  expect(ends).toEqual([work]);
});

test("a command that has failed waits only briefly", () => {
  const { clock, ends, said } = waitFor(() => work, { hasSucceeded: false });
  clock.pass(1_200);
  expect([ends, said]).toEqual([[work], []]);
});
