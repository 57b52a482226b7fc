import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { awaitLeftovers, type Leftovers } from "./command-leftovers.ts";

const daemon = { writers: [], isAnyLeft: false };
const server = { writers: [], isAnyLeft: true };
const writer = { writers: ["gzip"], isAnyLeft: true };

function waitFor(find: () => Leftovers | undefined, killAt?: number) {
  const clock = new HandClock();
  const ends: (Leftovers | undefined)[] = [];
  awaitLeftovers({ clock, find, killAt: () => killAt }, (left) => ends.push(left));
  return { clock, ends };
}

test("a command that leaves at most a daemon ends immediately", () => {
  expect(waitFor(() => undefined).ends).toEqual([undefined]);
  expect(waitFor(() => daemon).ends).toEqual([daemon]);
});

test.each([daemon, server, writer])("after an abort, %j has the grace period", (left) => {
  const { clock, ends } = waitFor(() => left, 5_000);
  clock.pass(4_999);
  expect(ends).toEqual([]);
  clock.pass(200);
  expect(ends).toEqual([left]);
});

test.each([
  [server, limits.leftoversMs],
  [writer, limits.outputWritersMs],
])("%j is waited for until %i ms have passed", (left, ms) => {
  const { clock, ends } = waitFor(() => left);
  clock.pass(ms - 1);
  expect(ends).toEqual([]);
  clock.pass(200);
  expect(ends).toEqual([left]);
});
