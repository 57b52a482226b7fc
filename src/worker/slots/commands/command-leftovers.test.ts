import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { awaitLeftovers, type Leftovers } from "./command-leftovers.ts";

const none = { writers: [], isAnyLeft: false };
const server = { writers: [], isAnyLeft: true };
const writer = { writers: ["gzip"], isAnyLeft: true };

function waitFor(find: () => Leftovers, isOver = () => false) {
  const clock = new HandClock();
  const ends: Leftovers[] = [];
  awaitLeftovers({ clock, find, isOver }, (left) => ends.push(left));
  return { clock, ends };
}

test("a command that leaves nothing behind, or that is aborted, ends immediately", () => {
  expect(waitFor(() => none).ends).toEqual([none]);
  const isOver = () => true;
  expect(waitFor(() => writer, isOver).ends).toEqual([writer]);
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
