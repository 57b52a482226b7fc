import { expect, test } from "vitest";
import { previousRelease } from "../test/released/releases.ts";
import { verdictOf } from "./target.ts";

test.each([
  ["/s", 96, true],
  ["/s", 94, false],
  ["ms", 104, true],
  ["ms", 107, false],
])(
  "a figure in %s of %d beside the previous release's 100 meets the target: %s",
  (unit, own, isMet) => {
    const samples = { Skein: [own], [previousRelease]: [100] };
    expect(verdictOf({ what: "jobs", unit, samples })?.isMet).toBe(isMet);
  },
);
