import { expect, test } from "vitest";
import { previousRelease } from "../test/released/releases.ts";
import { verdictOf } from "./target.ts";

test.each([
  ["/s", 96, true],
  ["/s", 94, false],
  ["ms", 104, true],
  ["ms", 107, false],
])(
  "a figure in %s of %d beside the last release's 100 meets the target: %s",
  (unit, own, isMet) => {
    const samples = { Skein: [own], [previousRelease]: [100] };
    expect(verdictOf({ what: "jobs", unit, samples })?.isMet).toBe(isMet);
  },
);

test.each([
  ["/s", { Skein: [96], "0.10.0": [100], "0.9.0": [104], "0.8.0": [90] }],
  ["ms", { Skein: [104], "0.10.0": [100], "0.9.0": [96], "0.8.0": [110] }],
])(
  "a figure in %s that is close to the last release misses the target of a better one",
  (unit, samples) => {
    expect(verdictOf({ what: "jobs", unit, samples })).toEqual({
      isMet: false,
      text: "0.923 of the speed of 0.9.0, the best release: the target of 0.95 is missed",
    });
  },
);
