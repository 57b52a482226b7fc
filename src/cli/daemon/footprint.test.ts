import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { runnableFile } from "../../lib/thread.ts";
import { limitYoungGeneration, withSmallFootprint } from "./footprint.ts";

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
  expect(limitYoungGeneration(launch)).toBeUndefined();
});

test("without the flag, the young generation grows only while collecting it is costly", () => {
  const file = runnableFile(new URL("./young-child.fixture.ts", import.meta.url));
  const { stdout, stderr } = spawnSync(process.execPath, [file], {
    encoding: "utf8",
    env: {},
  });
  const [limited, afterThread, loaded, calmed] = stdout.split("\n").map(Number);
  expect([stderr, limited, afterThread]).toEqual(["", 4, 4]);
  expect(loaded).toBeGreaterThan(4);
  expect(calmed).toBeLessThanOrEqual(4);
});

test.for(["docker/compose.yaml", "helm/skein/templates/masters.yaml"])(
  "%s gives its masters the same number of arenas",
  (name) => {
    const text = readFileSync(new URL(`../../../deploy/${name}`, import.meta.url), "utf8");
    const { env } = withSmallFootprint("master", { execArgv: [], env: {} });
    expect(env).toEqual({ MALLOC_ARENA_MAX: /MALLOC_ARENA_MAX\W+(\d+)/.exec(text)?.[1] });
  },
);
