import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parts } from "./list.ts";
import { withFigures, withSpeed } from "./pages.ts";
import type { Conditions, Result } from "./results.ts";

const page = readFileSync(new URL("../docs/performance.md", import.meta.url), "utf8");
const readme = "<!-- speed:begin --><!-- speed:end -->";
const conditions = { version: "2.0.0", machine: "a laptop", peers: ["Dask 1"] };

function resultOf(...whats: string[]): Result {
  const samples = { Skein: [9_000, 1, 1_234], DBOS: [3_000, 2, 617] };
  const rows = whats.map((what) => ({ what, unit: "/s", samples }));
  return { conditions, date: "2030-01-02T03:04:05Z", rows };
}

const workflows = resultOf("5 steps, 1 at a time", "5 steps, 64 at a time");

test("every part has a table, which shows medians", () => {
  const results = Object.fromEntries(parts.map(({ name }) => [name, resultOf(name)]));
  const text = withFigures(page, results);
  expect(text).toContain("version 2.0.0, measured on 2030-01-02. Machine: a laptop.");
  for (const { name } of parts)
    expect(text).toContain(`| Skein | DBOS |\n| --- | ---: | ---: |\n| ${name} | 1,230/s | 617/s `);
});

test.each([
  // The ratio of the medians would be 1.
  ["the median of the rounds' ratios", [10, 30, 40, 60, 20], "30 ms · 0.83 (0.75–1.00)"],
  ["missing if the other figure is zero", [0, 0, 0, 0, 0], "0 ms |"],
])("Skein's ratio to another system is %s", (_, other, cell) => {
  const rows = [{ what: "enqueue", unit: "ms", samples: { Skein: [10, 20, 30, 50, 40], other } }];
  expect(withFigures(page, { day: { ...workflows, rows } })).toContain(`| 30 ms | ${cell}`);
});

test.each([
  ["ahead with a higher rate", "/s", [10, 15, 10], "| 30/s | DBOS **2.0×** |  |  |"],
  ["behind with a lower rate", "/s", [60, 90, 80], "| 30/s |  |  | DBOS **3.0×** |"],
  ["ahead with a shorter time", "ms", [60, 90, 80], "| 30 ms | DBOS **3.0×** |  |  |"],
  ["behind with a longer time", "ms", [10, 15, 10], "| 30 ms |  |  | DBOS **2.0×** |"],
  ["tied if the quartiles are on both sides of 1", "/s", [25, 15, 10], "| 30/s |  | DBOS |  |"],
])("in the README, Skein is %s", (_, unit, DBOS, cells) => {
  const samples = { Skein: [20, 30, 40], DBOS };
  const rows = workflows.rows.map(({ what }) => ({ what, unit, samples }));
  const text = withSpeed(readme, { workflows: { ...workflows, rows } });
  expect(text).toContain("| Skein 2.0.0 | ahead of | tied with | behind |");
  expect(text).toContain(`sequential ${cells}\n`);
});

test("the README's table begins with the production day, and omits parts without results", () => {
  const production = resultOf("all processes", "until the job starts");
  const rows = withSpeed(readme, { workflows, production }).split("\n").slice(4, -2);
  expect(rows.map((row) => /light load|workflows/.exec(row)?.[0])).toEqual([
    ...Array.from({ length: 2 }, () => "light load"),
    "workflows",
    "workflows",
  ]);
});

test.each<[string, Partial<Conditions>]>([
  ["of another version", { version: "1.9.0" }],
  ["from another machine", { machine: "a server" }],
])("a part that is %s than the newest is left out of both pages", (_, change) => {
  const older = { ...workflows, conditions: { ...conditions, ...change }, date: "2029-12-31" };
  const results = { workflows: older, functions: resultOf("a map") };
  expect(withFigures(page, results)).toContain("| a map |");
  expect(withFigures(page, results)).not.toContain("| 5 steps");
  expect(withSpeed(readme, results)).not.toContain("workflows");
});
