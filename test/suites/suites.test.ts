// Keeps the gate at its size, and every promise in it.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  guaranteesPage,
  guaranteeTestsPage,
  namedTestsIn,
  problemWith,
} from "../tidy/named-tests.ts";
import { sourceOf } from "../tidy/source.ts";
import { coreSeconds, gateCap, inProcessSeconds, readCosts } from "./costs.ts";
import { filesOf, gate, globsOf, root, startsProcesses, sweep } from "./projects.ts";
import { shardsOf } from "./sequencer.ts";

const read = (path: string) => readFileSync(join(root, path), "utf8");
const costs = readCosts();
const gateFiles = filesOf(gate);
const sweepFiles = filesOf(sweep);
const listedProjects = gate.filter((project) => project !== "unit");

test("a cost is recorded for every file that starts processes, and for no other", () => {
  const files = filesOf([...gate, ...sweep].filter(startsProcesses));
  const missing = files.filter((file) => !costs.has(file));
  expect(missing, `Run \`npm run costs -- ${missing.join(" ")}\``).toEqual([]);
  const others = [...costs.keys()].filter((file) => !files.includes(file));
  expect(others, "Remove these rows from test/suites/costs.txt").toEqual([]);
});

test("the gate stays within its cap", () => {
  const seconds = inProcessSeconds + coreSeconds(costs, filesOf(gate.filter(startsProcesses)));
  expect(seconds, "Move a file to the sweep in test/suites/projects.ts").toBeLessThanOrEqual(
    gateCap,
  );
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

test("the GitHub workflow runs the gate and every shard per change, and the release and the search every night", () => {
  const length = Number(/^shards=(\d+)$/m.exec(read(".ci/run"))?.[1]);
  const shards = Array.from({ length }, (_, at) => `sweep ${at + 1}/${length}`);
  const workflow = read(".github/workflows/ci.yml");
  expect(workflow).toContain(JSON.stringify(["gate", ...shards]));
  expect(workflow).toContain(`github.event_name == 'schedule' && '["release","search"]'`);
});

describe("the guarantees", () => {
  /** Returns the rows of all tables by their first cells, without the headers and the targets of links. */
  function rowsOf(page: string): [subject: string, row: string][] {
    const text = read(page).replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1");
    const rows = text.match(/^\| (?!---).*$(?!\n\| ---)/gm) ?? [];
    return rows.map((row) => [row.split("|")[1]?.trim() ?? "", row]);
  }
  const tested = rowsOf(guaranteeTestsPage);

  test("in the manual are those whose tests are listed", () => {
    const subjects = rowsOf(guaranteesPage).map(([subject]) => subject);
    expect(subjects).not.toEqual([]);
    expect(tested.map(([subject]) => subject)).toEqual(subjects);
  });

  test.each(tested)("have a test in the gate: %s", (_, row) => {
    const named = namedTestsIn(row);
    expect(named, 'Name a test as `FILE` "part of its title"').not.toEqual([]);
    for (const one of named) {
      expect(gateFiles).toContain(one.file);
      expect(problemWith(one, sourceOf(one.file, read(one.file)))).toBeUndefined();
    }
  });
});

describe("the sweep's shards", () => {
  test.each([1, 8, 30])("have every file once if there are %i", (count) => {
    expect(shardsOf(sweepFiles, count, costs).flat().toSorted()).toEqual(sweepFiles.toSorted());
  });

  test("have at most one long file of seeds each, although those have no rows", () => {
    const isLong = (file: string) => /mutants-\d|combinations\/more-seeds/.test(file);
    const counts = shardsOf(filesOf(["sweep-seeds"]), 8, costs).map(
      (shard) => shard.filter(isLong).length,
    );
    expect(Math.max(...counts)).toBe(1);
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

// The compiler checks no other test, so an assertion about types could not fail there.
test("tsconfig.test.json lists exactly the tests that assert types", () => {
  // A test compiles the programs in its template strings itself.
  const withoutTemplates = (text: string) => text.replaceAll(/= `(?:\\.|[^`\\])*`;/gs, "");
  const assertsTypes = (file: string) =>
    /\bexpectTypeOf[(<]|^\s*\/\/ @ts-expect-error/m.test(withoutTemplates(read(file)));
  const { files } = JSON.parse(read("tsconfig.test.json"));
  expect([...gateFiles, ...sweepFiles].filter(assertsTypes).toSorted()).toEqual(files);
});
