import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { fakeIo } from "../fakes.fixture.ts";
import { readRowFiles, type RowOptions } from "./inputs.ts";

let cwd = "";
beforeAll(async () => {
  cwd = await mkdtemp(join(tmpdir(), "skein-rows-"));
});
afterAll(() => rm(cwd, { recursive: true, force: true }));

async function rows(file: string, more: Partial<RowOptions> & { piped?: string } = {}) {
  const { stdin } = fakeIo({ stdin: more.piped ?? "" });
  const { items } = await readRowFiles([file], { stdin, cwd, header: true, ...more });
  const list: unknown[] = [];
  for await (const item of items) list.push(item);
  return list;
}

async function saved(name: string, content: string | Uint8Array, more: Partial<RowOptions> = {}) {
  await writeFile(join(cwd, name), content);
  return rows(name, more);
}

const people = [
  { name: "Jürg", city: "Zürich, CH" },
  { name: 'Ann "A" Lee', city: "Bern" },
];
const csv = 'name,city\nJürg,"Zürich, CH"\n"Ann ""A"" Lee",Bern\n';

describe("rows of a table", () => {
  test("are the same however it is saved", async () => {
    const utf16 = Buffer.from(`\ufeff${csv}`, "utf16le");
    const saves: Readonly<Record<string, string | Uint8Array>> = {
      "plain.csv": csv,
      "UPPER.CSV": csv.replaceAll("\n", "\r\n"),
      "mac.csv": csv.replaceAll("\n", "\r"),
      "mark.csv": `\ufeff${csv}`,
      "wide.csv": utf16,
      "wide-big.csv": Buffer.from(utf16).swap16(),
      "wide-without-mark.csv": utf16.subarray(2),
      "old.csv": Buffer.from(csv, "latin1"),
      "semicolon.csv": csv
        .replace("name,city", "name;city")
        .replace("Jürg,", "Jürg;")
        .replace('Lee",', 'Lee";'),
      "tab.tsv": csv
        .replace("name,city", "name\tcity")
        .replace("Jürg,", "Jürg\t")
        .replace('Lee",', 'Lee"\t'),
      "pipe.txt": csv
        .replace("name,city", "name|city")
        .replace("Jürg,", "Jürg|")
        .replace('Lee",', 'Lee"|'),
      "excel.csv": `sep=,\r\n${csv}`,
      "no-end": csv.trimEnd(),
      "mixed.csv": csv.replace("\n", "\r\n"),
      "empty-lines.csv": `\n${csv.replaceAll("\n", "\n\n")},\n\n`,
      "last-column.csv": csv.replaceAll(/$/gm, ",").replace(/\n,$/, "\n"),
      "blanks.csv": csv.replace("name,city", "name, city").replace('"Zürich', ' "Zürich'),
    };
    for (const [name, content] of Object.entries(saves)) {
      expect(await saved(name, content), name).toEqual(people);
    }
    expect(await rows("-", { piped: csv })).toEqual(people);
  });

  test("may have one column, or no names", async () => {
    expect(await saved("one.csv", "url\nhttp://a/?x=1,2\nhttp://b/\n")).toEqual([
      { url: "http://a/?x=1,2" },
      { url: "http://b/" },
    ]);
    expect(await saved("bare.csv", "a,1\nb,2\n", { header: false })).toEqual([
      ["a", "1"],
      ["b", "2"],
    ]);
  });

  test("keep decimal commas within cells that semicolons part", async () => {
    expect(await saved("price.csv", "name;price\nA;1,5\nB;2,5\n")).toEqual([
      { name: "A", price: "1,5" },
      { name: "B", price: "2,5" },
    ]);
  });

  test("that are not clear are refused, and say what to do", async () => {
    const refusal = async (content: string | Uint8Array) => {
      const error: unknown = await saved("bad.csv", content).catch((e: unknown) => e);
      const { message, hint } = error as { message: string; hint: string };
      return `${message} ${hint}`;
    };
    expect(await refusal("a,x;b\n1,2;3\n")).toMatch(/comma or by semicolon.* --separator ','/);
    expect(await refusal("a,b\n1,2\n3\n")).toMatch(/Line 3 of bad.csv has 1 cell.*names 2/);
    expect(await refusal("a,b\n1,2\n3,4,5\n")).toMatch(/Line 3 of bad.csv has 3 cells/);
    expect(await refusal("People,,\na,b,c\n1,2,3\n")).toMatch(/Line 2 .*titles above/);
    expect(await refusal("People\na;b\n1;2\n")).toMatch(/Line 2 .*titles above/);
    expect(await refusal("a,,c\n1,2,3\n")).toMatch(/column 2 has no name/);
    expect(await refusal("a,a\n1,2\n")).toMatch(/two columns are named "a"/);
    expect(await refusal('a,b\n1,"2\n')).toMatch(/Quote Not Closed.*Check the quotes/);
    expect(await refusal(Buffer.from("PK\u0003\u0004\0\0xl"))).toMatch(/Save the sheet as CSV/);
  });
});

describe("rows of JSON", () => {
  test("are an array, lines, or one object, whatever the file is called", async () => {
    const list = [{ a: 1 }, { a: 2 }];
    expect(await saved("list.json", JSON.stringify(list, null, 2))).toEqual(list);
    expect(await saved("lines.json", '{"a":1}\r\n{"a":2}')).toEqual(list);
    expect(
      await saved("wide.JSON", Buffer.from(`\ufeff${JSON.stringify(list)}`, "utf16le")),
    ).toEqual(list);
    expect(await saved("one.json", '{\n"a":1\n}')).toEqual([{ a: 1 }]);
    expect(await saved("arrays.ndjson", "[1,2]\n")).toEqual([[1, 2]]);
    expect(await saved("arrays.txt", "[1,2]\n[3,4]\n")).toEqual([
      [1, 2],
      [3, 4],
    ]);
  });

  test("name a comma too many, and a list inside an object", async () => {
    await expect(saved("comma.json", '[\n{"a":1},\n]')).rejects.toThrow(
      'comma.json is not valid JSON: there is a trailing comma in line 2, after "[\\n{\\"a\\":1}"',
    );
    await expect(saved("lines.ndjson", '{"a":1},\n')).rejects.toThrow(/there is a trailing comma/);
    await expect(saved("inner.json", '{\n"items": [1]}')).rejects.toThrow(/its "items" is a list/);
  });
});
