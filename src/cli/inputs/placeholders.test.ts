import * as fc from "fast-check";
import { expect, test } from "vitest";
import { commandArguments } from "../../values/command-input.ts";
import { encodeValue } from "../../values/encode.ts";
import { objectInOrder } from "../../text/exact-json.ts";
import { inputTag } from "../../display/input-label.ts";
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

test("a row is passed as JSON only where the command asks for it", async () => {
  for (const row of [["a", "b"], { x: "a" }]) {
    const fill = (...args: string[]) => fillCommand(["x", ...args], [row], { hasColumns: true });
    await expect(fill()).rejects.toThrow("must name the columns");
    expect(commandArguments(await fill("{}"), encodeValue(row))).toEqual([
      "x",
      JSON.stringify(row),
    ]);
  }
});

const sample = { sample: "a", fastq_1: "b", text: "c", Print: "d", x: "e", home: "f" };

test.each([
  "{city}",
  "out_{smaple}.txt",
  "cat {fastq1/.} | wc",
  "{Sample ID}",
  "{x}\\t{city}",
  "^{city}",
  "{x}@{domain}",
  "{7}",
  "chr{7}",
  "{0}",
  "{%}",
  "{= s/a/b/ =}",
  "{out}",
])("%s is refused in every form, because it names no column", async (word) => {
  for (const input of [sample, ["a", "b"], "a"]) {
    const why = "names no input or column";
    await expect(ran(["x", "{1}", word], [input])).rejects.toThrow(why);
    await expect(fillCommand(`x {1} '${word}'`, [input])).rejects.toThrow(why);
  }
});

test("a column may be named in another letter case", async () => {
  expect((await ran(["x", "{Sample}", "{FASTQ_1/.}"], [sample])).all).toEqual([["x", "a", "b"]]);
  const [input] = await Array.fromAsync((await fillCommand(["x", "{a}"], [{ A: 1, b: 1 }])).items);
  expect(inputTag(encodeValue(input))).toBe("1 1");
});

test.each([
  ["awk", "{print}"],
  ["awk", "{print $1}"],
  ["awk", "/^#/{next} {print x}"],
  ["awk", "/a/{x--} {n++} END{print n}"],
  ["jq", "{a: .b} | {a, b}"],
  ["echo", "${HOME} ${SAMPLE} ${a:-b} ${#a}"],
  ["perl", "print $row{Sample}"],
  ["curl", "%{samples}"],
  ["docker", "{{Text}} {{.Id}}"],
  ["echo", "{t..xt} {1..3} {a,b}"],
  ["git", "HEAD^{test}"],
  ["grep", "^[0-9]{9}(ab){8}\\d{7}a{2,2}\\p{L}"],
  ["sed", "s/a\\{2\\}//"],
])("the braces in %s %s are left to that program", async (program, word) => {
  const { all } = await ran([program, word, "{text}"], [sample]);
  expect(all).toEqual([[program, word, "c"]]);
});

test("a tag has each cell once, even if a row without a header equals the grid's value", async () => {
  const grid = crossed({ items: [["1", "b"]], size: 1 }, parseGrid(["k=1"], true), true);
  const { items } = await fillCommand(["x", "{1}", "{3}"], grid.items, { appended: ["", "k"] });
  const tags: unknown[] = [];
  for await (const input of items) tags.push(inputTag(encodeValue(input)));
  expect(tags).toEqual(["1 b 1"]);
});

test("braces that are a column and also a variable or a repetition are refused", async () => {
  for (const word of ["${price}", "${price/.}", "${#}", "[a-z]{2}"])
    await expect(ran(["x", word], [{ id: 1, price: 25 }])).rejects.toThrow("could be");
  expect(await ran(["x", "${} ${HOME} ${2} ${1:-} [a]{2} a{1,1} -{1}"], [25])).toMatchObject({
    all: [["x", "$25 ${HOME} ${2} ${1:-} [a]{2} a{1,1} -25"]],
    notices: [],
  });
});

test("a number after a letter is a column, as in GNU parallel", async () => {
  const { all, notices } = await ran(["x", "a{2}"], [{ id: 1, price: 25 }]);
  expect([all, notices]).toEqual([[["x", "a25"]], []]);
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

test("a key that only the first row lacks is refused as well, however late it appears", async () => {
  await expect(ran(["rm", "{b}"], [{ a: 1 }, { a: 2, b: 3 }])).rejects.toThrow(
    'Input 1 has no "b"',
  );
  const long = { a: "x".repeat(5 * 2 ** 20) };
  await expect(ran(["rm", "{b}"], [long, { b: 3 }])).rejects.toThrow("{b} names no input");
  const late = ran(["awk", "{print}", "{a}"], [long, { a: "y", print: 3 }]);
  await expect(late).rejects.toThrow('Input 2 has the key "print"');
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
