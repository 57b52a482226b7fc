import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withFigures, withProductionDay, withSpeed } from "./pages.ts";
import { partNames, pendingParts, tables, type Part, type Results } from "./results.ts";

const page = readFileSync(new URL("../../docs/performance.md", import.meta.url), "utf8");
const conditions = { version: "2.0.0", machine: "a laptop", lastRelease: "1.0.0", peers: "Dask 1" };
const columns = Object.values(tables).flatMap((table) => table.columns);
const samples = Object.fromEntries(columns.map((name) => [name, [9_000, 1, 1_234]]));
const line = { what: "jobs", unit: "/s", samples };
const part: Part = { conditions, date: "2030-01-02T03:04:05Z", lines: [line] };
const complete: Results = Object.fromEntries(partNames.map((name) => [name, part]));

test("the tables show medians, and name their version and machine", () => {
  const text = withFigures(page, complete);
  expect(text).toContain("version 2.0.0, measured on 2030-01-02. Machine: a laptop.");
  expect(text).toContain("| Skein | 1.0.0 |\n| --- | ---: | ---: |\n| jobs | 1,230/s | 1,230/s |");
});

test("a production day names its own conditions, and survives a rewrite of the other tables", () => {
  const day = { what: "CPU", unit: "ms", samples: { Skein: [1, 2, 9], DBOS: [3] } };
  const own = { ...conditions, version: "3.0.0" };
  const text = withFigures(withProductionDay(page, own, [day]), complete);
  expect(text).toContain("| Skein | DBOS |\n| --- | ---: | ---: |\n| CPU | 2 ms | 3 ms |");
  expect(text).toContain("Version 3.0.0, measured on");
});

test("the table of commands may be of a newer version, and says so", () => {
  const commands = { ...part, conditions: { ...conditions, version: "3.0.0" }, date: "2031-01-02" };
  const text = withFigures(page, { ...complete, commands });
  expect(text).toContain("version 2.0.0, measured on 2030-01-02. Machine");
  expect(text).toContain(
    "| jobs | 1,230/s | – | – | – |\n\nVersion 3.0.0, measured on 2031-01-02.",
  );
});

test.each<[string, Partial<Part>]>([
  ["is of another version", { conditions: { ...conditions, version: "1.9.0" } }],
  ["is from another machine", { conditions: { ...conditions, machine: "a server" } }],
  ["has failed", { lines: [] }],
  ["lacks a peer", { lines: [{ ...line, samples: { Skein: [1] } }] }],
  ["has a round without a figure", { lines: [{ ...line, samples: { Skein: [1], Dask: [NaN] } }] }],
])("a part that %s blocks both pages, and is the only one to be measured again", (_, change) => {
  const results = { ...complete, functions: { ...part, ...change } };
  expect(() => withFigures(page, results)).toThrow("newest: functions.");
  expect(() => withSpeed("", results)).toThrow("newest: functions.");
  expect(pendingParts(results, () => conditions)).toEqual(["functions"]);
});
