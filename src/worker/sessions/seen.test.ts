import { expect, test } from "vitest";
import { jobOf, rangeOf, startOf } from "../agent/agent.fixture.ts";
import { SeenPosition } from "./seen.ts";

const position = (index: number) => ({ term: 3, incarnation: "m1", index });
const verdict = {
  kind: "verdict",
  term: 3,
  kill: [],
  recorded: 0,
  position: position(10),
} as const;

test("what a worker has seen rises with the orders of the leader that it listens to", () => {
  const seen = new SeenPosition();
  seen.follow(3, [verdict]);
  expect(seen.position).toEqual(position(10));
  const range = { ...rangeOf(1, 0, 1), fence: 14 };
  seen.follow(3, [startOf(3, [jobOf(1)], range), { kind: "recorded", term: 3, n: 1, index: 12 }]);
  expect(seen.position).toEqual(position(14));
  seen.follow(3, [{ kind: "cancel", term: 3, ranges: [], reason: 32, index: 20 }]);
  expect(seen.position).toEqual(position(20));
});

test("orders of another term are not obeyed, and so not seen", () => {
  const seen = new SeenPosition(position(5));
  seen.follow(4, [verdict, { kind: "recorded", term: 2, n: 1, index: 99 }]);
  expect(seen.position).toEqual(position(5));
});
