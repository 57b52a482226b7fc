import { expect, test } from "vitest";
import { commandArguments } from "../../values/command-input.ts";
import { run } from "../fakes.fixture.ts";
import { crossed, parseGrid } from "./grid.ts";
import type { MapInputs } from "./inputs.ts";
import { fillCommand } from "./placeholders.ts";

async function rowsOf(words: readonly string[], isCommand = true, inputs?: MapInputs) {
  const rows: unknown[] = [];
  for await (const row of crossed(inputs, parseGrid(words, isCommand), isCommand).items)
    rows.push(row);
  return rows;
}

test.each<[string, unknown[], unknown[]]>([
  ["0.1..0.3..0.1", ["0.1", "0.2", "0.3"], [0.1, 0.2, 0.3]],
  ["0.50..-0.6..0.5", ["0.50", "0.00", "-0.50"], [0.5, 0, -0.5]],
  ["0..1..0.5", ["0.0", "0.5", "1.0"], [0, 0.5, 1]],
  ["09..10, 1e-3,0.10", ["09", "10", "1e-3", "0.10"], [9, 10, 0.001, 0.1]],
  ["a..b,{Y..Z}", ["a", "b", "Y", "Z"], ["a", "b", "Y", "Z"]],
  ["1,007,,a\\,b,../x=y", ["1", "007", "", "a,b", "../x=y"], ["1", "007", "", "a,b", "../x=y"]],
])("the values %s are %j for a command, and %j for a function", async (text, typed, parsed) => {
  expect(await rowsOf([`n=${text}`])).toEqual(typed.map((n) => ({ n })));
  expect(await rowsOf([`n=${text}`], false)).toEqual(parsed.map((n) => ({ n })));
});

test("the last name changes fastest, and the other inputs slowest", async () => {
  const inputs = { items: ["x", { id: "y" }], size: 2 };
  expect(await rowsOf(["a=1..2", "b=3"], false, inputs)).toEqual([
    { input: "x", a: 1, b: 3 },
    { input: "x", a: 2, b: 3 },
    { id: "y", a: 1, b: 3 },
    { id: "y", a: 2, b: 3 },
  ]);
});

test("{} remains the input in a command that uses no name of the grid", async () => {
  const { items } = crossed({ items: ["a b"], size: 1 }, parseGrid(["run=1..2"], true), true);
  const command = await fillCommand(["echo", "{}"], items, { appended: ["", "run"] });
  const values: unknown[] = [];
  for await (const input of command.items)
    values.push(commandArguments(command, JSON.stringify(input))[1]);
  expect(values).toEqual(["a b", "a b"]);
});

test("a huge grid knows its size without generating its rows", () => {
  const { size, items } = crossed(undefined, parseGrid(["a=1..10000", "b=1..1000"], true), true);
  expect(size).toBe(10_000_000);
  const [first, second] = Symbol.iterator in items ? items : [];
  expect([first, second]).toEqual([1, 2].map((b) => ({ a: 1, b })));
});

test.each([
  [["a"], "expects NAME=VALUES"],
  [["a="], "expects NAME=VALUES"],
  [["1=a"], "expects NAME=VALUES"],
  [["a=1", "a=2"], "twice"],
  [["a=0.1..0.5"], "needs a step"],
  [["a=1e-3..1e-1"], "not a valid range"],
  [["a=1..10000", "b=1..1001"], "10,010,000 tasks"],
  [["id=1"], 'already have "id"'],
])("the grid %j is refused", async (words, message) => {
  await expect(rowsOf(words, true, { items: [{ id: 1 }], size: 1 })).rejects.toThrow(message);
});

test.each(["[1,2,3]", "(a, b)", "{a,b}", "1 2 3", "[1,2],[3,4]", "sgd,adam(1,2)"])(
  "the list %s is refused",
  async (list) => {
    const stderr = expect.stringContaining("only commas");
    const ended = await run(`map --dry-run --grid 'n=${list}' -- x`);
    expect(ended).toEqual({ code: 2, stdout: "", stderr });
  },
);

test("a value may have brackets if its commas are escaped", async () => {
  expect(await rowsOf(["n=(1\\,2),(3)"])).toEqual([{ n: "(1,2)" }, { n: "(3)" }]);
});
