// Repeats the checks that depend on Node's version on the supported versions other than the running one.

import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { findNewestNode, findNode, nodeMajors } from "../tools/find-node.ts";

/** The layers that depend most directly on Node. */
const layers = [
  "lib",
  "journal",
  "payloads",
  "files",
  "client",
  "sdk",
  "testing",
  "worker/slots",
  "worker/logs",
].map((layer) => `src/${layer}/`);
const vitest = ["node_modules/vitest/vitest.mjs", "run"];
const otherMajors = nodeMajors.filter((major) => findNode(major) !== process.execPath);

function run(node: string, args: readonly string[]): string {
  // The recorded costs are those of the running version.
  const env = { ...process.env, TEST_COST_LOG: undefined };
  const child = spawnSync(node, args, {
    env,
    encoding: "utf8",
    timeout: 900_000,
    maxBuffer: 2 ** 28,
  });
  const output = `${child.stdout}\n${child.stderr}`;
  expect(child.status, output.slice(-8_000)).toBe(0);
  return output;
}

function runWithoutWarning(node: string, args: readonly string[]): string {
  const output = run(node, ["--import", "tsx", ...args]);
  expect(output).not.toMatch(/^\(node:\d+\) /m);
  return output;
}

test("a seed has the same digest on every version", () => {
  const args = ["test/simulator/main.ts", "--seeds", "1..12", "--list"];
  const [first, ...others] = nodeMajors.map((major) =>
    runWithoutWarning(findNode(major), args).match(/^seed .*$/gm),
  );
  expect(first).toHaveLength(12);
  for (const digests of others) expect(digests).toEqual(first);
});

test("all unit tests pass on the newest version, with this run's seed", () => {
  run(findNewestNode(), [...vitest, "--project=unit"]);
});

describe.each(otherMajors)("on Node %i", (major) => {
  test("the tests of the layers that depend on Node pass", () => {
    run(findNode(major), [...vitest, ...layers]);
  });

  test("the demo runs without a warning", () => {
    const args = ["--frames", "3", "--output", `out/film-node-${major}.gif`];
    runWithoutWarning(findNode(major), ["examples/film/film.ts", ...args]);
  });
});
