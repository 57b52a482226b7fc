// Keeps the gate at its size, and every promise in it.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { sourceOf } from "../tidy/source.ts";
import { caps, coreSeconds, readCosts } from "./costs.ts";
import { filesOf, gate, globsOf, npmTest, root, sweep } from "./projects.ts";
import { shardsOf } from "./sequencer.ts";

const read = (path: string) => readFileSync(join(root, path), "utf8");
const costs = readCosts();
const gateFiles = filesOf(gate);
const sweepFiles = filesOf(sweep);
const listedProjects = gate.filter((project) => project !== "unit");

test.each([
  ["every file other than a unit test", filesOf([...listedProjects, ...sweep]), 0],
  ["all but ten unit tests", filesOf(["unit"]), 10],
])("a cost is recorded for %s", (_, files, missingMax) => {
  const missing = files.filter((file) => !costs.has(file));
  const remedy = `Run \`npm run costs -- ${missing.join(" ")}\``;
  expect(missing.length, remedy).toBeLessThanOrEqual(missingMax);
});

test.each([
  ["npm test", filesOf(npmTest), caps.npmTest],
  ["the gate", gateFiles, caps.gate],
])("%s stays within its cap", (_, files, cap) => {
  const remedy = "Move a file to the sweep in test/suites/projects.ts";
  expect(coreSeconds(costs, files), remedy).toBeLessThanOrEqual(cap);
});

test.each(listedProjects)("the project %s lists existing files by name", (project) => {
  const listed = globsOf(project).include.flatMap((pattern) => {
    const [before, names = "", after = ""] = pattern.split(/[{}]/);
    return names.split(",").map((name) => `${before}${name}${after}`);
  });
  expect(filesOf([project]).toSorted()).toEqual(listed.toSorted());
});

test("`.ci/run` and `npm test` together run every project once", () => {
  const commands = `${read(".ci/run")} ${JSON.parse(read("package.json")).scripts.test}`;
  const projects = commands.match(/(?<=--project=)[\w-]+/g);
  expect(projects?.toSorted()).toEqual([...gate, ...sweep].toSorted());
});

test("the GitHub workflow runs the gate and every shard of `.ci/run`", () => {
  const length = Number(/^shards=(\d+)$/m.exec(read(".ci/run"))?.[1]);
  const shards = Array.from({ length }, (_, at) => `sweep ${at + 1}/${length}`);
  expect(read(".github/workflows/ci.yml")).toContain(`part: [gate, ${shards.join(", ")}]`);
});

describe("docs/reliability.md names a test in the gate for", () => {
  // These are the rows of all tables, without the headers and their rules.
  const rows = read("docs/reliability.md").match(/^\| (?!---).*$(?!\n\| ---)/gm) ?? [];

  test.each(rows.map((row) => [row.split("|")[1]?.trim(), row]))("%s", (_, row = "") => {
    const named = [...row.matchAll(/`(\S+\.test\.ts)` "([^"]+)"/g)];
    expect(named, 'Name a test as `FILE` "part of its title"').not.toEqual([]);
    for (const [, file = "", title = ""] of named) {
      expect(gateFiles).toContain(file);
      const matches = sourceOf(file, read(file)).code.filter(({ text }) => text.includes(title));
      expect(matches, `"${title}" in ${file}`).toHaveLength(1);
    }
  });
});

describe("the sweep's shards", () => {
  const fresh = [
    "test/combinations/fresh-seeds.test.ts",
    "test/simulator/fresh-seeds.test.ts",
    "test/steps/fresh-seeds.test.ts",
  ];
  const withoutFresh = (files: string[]) => files.filter((file) => !fresh.includes(file));

  test.each([1, 8, 30])("all have fresh seeds, and %i have every other file once", (count) => {
    const shards = shardsOf(sweepFiles, count, costs);
    for (const shard of shards) expect(shard).toEqual(expect.arrayContaining(fresh));
    expect(withoutFresh(shards.flat()).toSorted()).toEqual(withoutFresh(sweepFiles).toSorted());
  });

  test("are balanced by cost, whatever the order in which the files are found", () => {
    const seconds = Object.entries({ a: 1, b: 2, c: 2, d: 3 });
    const table = new Map(seconds.map(([file, n]) => [file, { cpuSeconds: 1, waitSeconds: n }]));
    for (const order of ["abcd", "dcba"]) {
      const shards = shardsOf(order.split(""), 2, table);
      expect(shards.map((shard) => shard.join(""))).toEqual(["da", "bc"]);
    }
  });
});
