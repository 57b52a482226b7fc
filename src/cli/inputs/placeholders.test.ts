import * as fc from "fast-check";
import { expect, test } from "vitest";
import { commandArguments } from "../../protocol/data/command-input.ts";
import { encodeValue } from "../../protocol/data/encode.ts";
import { objectInOrder } from "../../protocol/data/exact-json.ts";
import { inputTag } from "../../protocol/data/input-label.ts";
import { crossed, parseGrid } from "./grid.ts";
import { fillCommand } from "./placeholders.ts";

/** Returns the arguments that a worker would run for each input. */
async function ran(argv: readonly [string, ...string[]], items: readonly unknown[]) {
  const filled = await fillCommand(argv, items);
  const all: string[][] = [];
  for await (const input of filled.items) {
    all.push(commandArguments(filled, encodeValue(input)));
  }
  return { all, fill: filled.fill, notices: filled.notices };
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
  const { notices } = await ran(["x", "{city}", "{name}", "{ a: 1 }"], [{ name: "Ann" }]);
  expect(notices).toEqual(["{city} is left unchanged: the rows have no column of that name."]);
  expect((await ran(["awk", "{print}", "{}"], ["a"])).notices).toEqual([]);
});

const sample = { sample: "a", fastq_1: "b", text: "c", Print: "d", x: "e", home: "f" };

test.each([
  ["{Sample}", "{sample}"],
  ["out_{smaple}.txt", "{sample}"],
  ["--id={samples}", "{sample}"],
  ["cat {fastq1/.} | wc", "{fastq_1/.}"],
  ["{X}", "{x}"],
])("%s is refused, because it nearly names the column %s", async (word, meant) => {
  await expect(ran(["x", "{text}", word], [sample])).rejects.toThrow(`Did you mean ${meant}?`);
});

test.each([
  ["awk", "{print}"],
  ["awk", "/^#/{next} {print x}"],
  ["jq", "{Sample}"],
  ["python3", "print(f'{samples}')"],
  ["sh", "echo ${HOME} ${SAMPLE}"],
  ["perl", "print $row{Sample}"],
  ["curl", "%{samples}"],
  ["docker", "{{Text}}"],
  ["tiles", "{y}"],
  ["awk", "/a/{x--}"],
  ["gojq", "{Sample}"],
  ["bash", "echo {t..xt}"],
  ["git", "HEAD^{test}"],
  ["perl", "print $row->{Sample}"],
  ["ruby", 'puts "#{Sample}"'],
  ["node", "const {samples} = data"],
])("the braces in %s %s are left to that program", async (program, word) => {
  const { all } = await ran([program, word, "{text}"], [sample]);
  expect(all).toEqual([[program, word, "c"]]);
});

test.each([
  ["node", "const {argv} = process"],
  ["train", "--save=ckpt-{epoch}"],
  ["grep", "^[0-9]{3}$"],
  ["sed", "/x/{d}"],
  ["find", "-regex=.*a{2}"],
])("%s %s names no column, and gets the row as JSON", async (program, word) => {
  expect((await ran([program, word], [{ n: 1 }])).all).toEqual([[program, word, '{"n":1}']]);
});

test("a table whose header is the title of a section is refused if no column is used", async () => {
  const sheet = [{ "[Header]": "Date" }];
  await expect(ran(["x", "echo {Sample_ID}"], sheet)).rejects.toThrow("no column");
});

test("a tag has each cell once, even if a row without a header equals the grid's value", async () => {
  const grid = crossed({ items: [["1", "b"]], size: 1 }, parseGrid(["k=1"], true), true);
  const { items } = await fillCommand(["x", "{1}", "{3}"], grid.items, { appended: ["", "k"] });
  const tags: unknown[] = [];
  for await (const input of items) tags.push(inputTag(encodeValue(input)));
  expect(tags).toEqual(["1 b 1"]);
});

test("a placeholder that may be a shell variable or a repetition is replaced with a warning", async () => {
  const { all, notices } = await ran(["x", "${price} ${#}", "a{2}"], [{ id: 1, price: 25 }]);
  expect(all).toEqual([["x", "$25 $1", "a25"]]);
  expect(notices).toEqual(
    ["${price:-}", "$#", "{2,2}"].map((text) => expect.stringContaining(text)),
  );
  const clear = await ran(["x", "${} ${HOME} ${2} ${1:-} a{2} a{1,1} -{1}"], [25]);
  expect(clear).toMatchObject({
    all: [["x", "$25 ${HOME} ${2} ${1:-} a{2} a{1,1} -25"]],
    notices: [],
  });
});

test("the input comes last where nothing stands for it", async () => {
  expect(await ran(["wc", "-l"], ["a", "b"])).toEqual({
    all: [
      ["wc", "-l", "a"],
      ["wc", "-l", "b"],
    ],
    fill: undefined,
    notices: [],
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

test("a key that only the first row lacks is refused as well, however late it appears", async () => {
  await expect(ran(["rm", "{b}"], [{ a: 1 }, { a: 2, b: 3 }])).rejects.toThrow(
    'Input 1 has no "b"',
  );
  const long = { a: "x".repeat(5 * 2 ** 20) };
  const late = ran(["mv", "{a}", "{b}"], [long, { a: "y", b: 3 }]);
  await expect(late).rejects.toThrow('Input 2 has the key "b"');
  await expect(ran(["rm", "{b}"], [long, { b: 3 }])).rejects.toThrow('Input 2 has the key "b"');
});

test("a number means the same column in rows that order their keys differently", async () => {
  const { all } = await ran(
    ["x", "{1}"],
    [
      { a: 1, b: 2 },
      { b: 4, a: 3 },
    ],
  );
  expect(all).toEqual([
    ["x", "1"],
    ["x", "3"],
  ]);
});

test("a number that is the name of another column means that column, and that is told", async () => {
  const row = objectInOrder([
    ["name", "a"],
    ["size", "b"],
    ["2", "c"],
  ]);
  const { all, notices } = await ran(["x", "{2}"], [row]);
  expect(all).toEqual([["x", "c"]]);
  expect(notices).toEqual(['{2} is the column named "2", not column number 2.']);
});

test("each cell arrives unchanged by its name and by its number, whatever it holds", async () => {
  const name = fc.oneof(
    fc.stringMatching(/^[a-z_]{1,9}$/),
    fc.integer({ min: 10, max: 3_000 }).map(String),
  );
  const cell = fc.oneof(fc.string({ unit: "grapheme" }), fc.constantFrom("{}", "{1}", "$&", "{#}"));
  const row = fc.uniqueArray(fc.tuple(name, cell), {
    minLength: 1,
    maxLength: 6,
    selector: ([key]) => key,
  });
  const property = fc.property(row, async (pairs) => {
    const words = pairs.map(([key], i) => `{${key}}|{${i + 1}}`);
    const { all } = await ran(["x", ...words], [objectInOrder(pairs)]);
    expect(all).toEqual([["x", ...pairs.map(([, text]) => `${text}|${text}`)]]);
  });
  await fc.assert(property);
});

test("a placeholder that the shell has split at its space is refused", async () => {
  const rows = [{ "Sample ID": "s1" }];
  await expect(ran(["x", "{Sample", "ID}.bam"], rows)).rejects.toThrow("has split {Sample ID}");
  expect((await ran(["x", "{Sample ID}.bam"], rows)).all).toEqual([["x", "s1.bam"]]);
});
