import { expect, test } from "vitest";
import { withSmallFootprint } from "./footprint.ts";

test("a master gets a small young generation and two arenas", () => {
  expect(withSmallFootprint("master", { execArgv: ["--no-warnings"], env: { A: "1" } })).toEqual({
    execArgv: ["--max-semi-space-size=4", "--no-warnings"],
    env: { A: "1", MALLOC_ARENA_MAX: "2" },
  });
});

test("the environment that tasks inherit from a worker is unchanged", () => {
  expect(withSmallFootprint("worker", { execArgv: [], env: { A: "1" } }).env).toEqual({ A: "1" });
});

test.for([
  { execArgv: ["--max_semi_space_size=32"], env: { MALLOC_ARENA_MAX: "8" } },
  { execArgv: [], env: { MALLOC_ARENA_MAX: "8", NODE_OPTIONS: "--max-semi-space-size=32" } },
])("the user's own settings are kept: %j", (launch) => {
  expect(withSmallFootprint("master", launch)).toEqual(launch);
});
