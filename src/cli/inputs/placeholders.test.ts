import { expect, test } from "vitest";
import { commandArguments } from "../../protocol/command-line.ts";
import { fillCommand } from "./placeholders.ts";

/** Returns the arguments that a worker would run for each input. */
async function ran(argv: readonly [string, ...string[]], items: readonly unknown[]) {
  const filled = await fillCommand(argv, items);
  const all: string[][] = [];
  for await (const input of filled.items) {
    all.push(commandArguments(filled, JSON.stringify(input)));
  }
  return { all, fill: filled.fill, unknown: filled.unknown };
}

test("a path is there whole and in its parts, with its blanks and quotes", async () => {
  const argv = ["x", "{}", "{.}.jpg", "{/}", "{//}", "{/.}", "{#}"] as const;
  const { all } = await ran([...argv], ["/a b/it's.tar.gz", "c", "/.profile"]);
  expect(all).toEqual([
    ["x", "/a b/it's.tar.gz", "/a b/it's.tar.jpg", "it's.tar.gz", "/a b", "it's.tar", "1"],
    ["x", "c", "c.jpg", "c", ".", "c", "2"],
    ["x", "/.profile", "/.profile.jpg", ".profile", "/", ".profile", "3"],
  ]);
});

test("columns of rows are there by name and number, and in parts", async () => {
  const rows = [{ name: "Ann", file: "a/b.png" }];
  const { all } = await ran(["x", "{name}", "{2}", "{file/.}", "{2.}", "{print}"], rows);
  expect(all).toEqual([["x", "Ann", "a/b.png", "b", "a/b", "{print}"]]);
  const lists = await ran(["x", "{2}-{1}"], [["a", "b"]]);
  expect(lists.all).toEqual([["x", "b-a"]]);
});

test("a word in braces that is no column of the rows is told", async () => {
  const { unknown } = await ran(["x", "{nmae}", "{name}", "{ a: 1 }"], [{ name: "Ann" }]);
  expect(unknown).toEqual(["nmae"]);
  expect((await ran(["awk", "{print}", "{}"], ["a"])).unknown).toEqual([]);
});

test("the input comes last where nothing stands for it", async () => {
  expect(await ran(["wc", "-l"], ["a", "b"])).toEqual({
    all: [
      ["wc", "-l", "a"],
      ["wc", "-l", "b"],
    ],
    fill: undefined,
    unknown: [],
  });
});

test("a command that asks for no more than {} is one that the oldest worker knows", async () => {
  expect((await ran(["x", "{}"], ["a"])).fill).toBeUndefined();
  expect((await ran(["x", "{.}"], ["a"])).fill).toBe("fields");
});

test("a row that lacks what the command asks for is refused", async () => {
  await expect(ran(["rm", "{file}"], [{ file: "a" }, { fiel: "b" }])).rejects.toThrow(
    'Input 2 has no "file"',
  );
});

test("without inputs there is nothing to run", async () => {
  expect((await ran(["x", "{}"], [])).all).toEqual([]);
});
