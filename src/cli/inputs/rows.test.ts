import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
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
  const options = { stdin, cwd, header: true, isCommand: false, say() {}, ...more };
  const { items } = await readRowFiles([file], options);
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

  test("are left out if all their cells are empty", async () => {
    expect(await saved("gap.csv", "a,b\n1,2\n,\n3,4\n,\n5,6\n,\n")).toHaveLength(3);
  });

  test.each([
    ["empty.csv", ""],
    ["header.csv", "a,b\n"],
    ["none.json", "[]"],
  ])("are missing in %s, which is refused", async (name, content) => {
    await expect(saved(name, content)).rejects.toThrow(`${name} has no rows`);
  });

  test("may have one column, or no names", async () => {
    expect(await saved("one.csv", "url\nhttp://a/?x=1,2\nhttp://b/\n", { named: ["url"] })).toEqual(
      [{ url: "http://a/?x=1,2" }, { url: "http://b/" }],
    );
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

  test.each([
    ["pandas", ",name,n\n0,a,1\n1,b,2\n"],
    ["pandas with tabs", "\tname\tn\n0\ta\t1\n1\tb\t2\n"],
    ["write.csv of R", '"","name","n"\n"0","a",1\n"1","b",2\n'],
    ["write.table of R", '"name" "n"\n"0" "a" 1\n"1" "b" 2\n'],
    ["write.table of R with tabs", '"name"\t"n"\n"0"\t"a"\t1\n"1"\t"b"\t2\n'],
  ])("from %s keep their index in a column without a name", async (_, text) => {
    expect(await saved("export.txt", text)).toEqual([
      { "": "0", name: "a", n: "1" },
      { "": "1", name: "b", n: "2" },
    ]);
  });

  test("keep quotes that do not enclose a cell", async () => {
    for (const titles of [
      ['"Big" Night', '"A" and "B"', '5" disk'],
      ['"Big Night', "b", 'c"x'],
    ]) {
      const text = `n\ttitle\n${titles.map((title) => `1\t${title}\n`).join("")}`;
      expect(await saved("films.tsv", text)).toEqual(titles.map((title) => ({ n: "1", title })));
    }
  });

  test("take a separator by its name or its escape", async () => {
    for (const separator of ["\t", "\\t", "tab", "\\x09", "\\011"]) {
      expect(await saved("t.txt", "a\tb\n1\t2,3\n", { separator })).toEqual([{ a: "1", b: "2,3" }]);
    }
  });

  test("are refused in another encoding, unless that is given", async () => {
    for (const encoding of ["latin1", "utf16le"] as const) {
      const refusal = saved("old.csv", Buffer.from(csv, encoding));
      await expect(refusal).rejects.toMatchObject({ hint: expect.stringContaining("--encoding") });
    }
    expect(await saved("mark.csv", `\ufeff${csv}`, { encoding: "latin1" })).toEqual(people);
    const cyrillic = Buffer.from("a\n\xcc\xee\xf1\xea\xe2\xe0\n", "latin1");
    await expect(saved("ru.csv", cyrillic)).rejects.toThrow("ru.csv is not valid UTF-8");
    expect(await rows("ru.csv", { encoding: "cp1251" })).toEqual([{ a: "Москва" }]);
  });

  test("keep every cell, with any separator, line end and encoding, in chunks of any size", async () => {
    const cell = fc.string({
      unit: fc.constantFrom(...('ab1 ,;|\t"\r\nü€😀'.match(/./gsu) ?? [])),
    });
    const tables = fc.array(fc.tuple(cell, cell, cell), { minLength: 1, maxLength: 5 });
    const saving = fc.record({
      separator: fc.constantFrom(",", ";", "\t", "|"),
      end: fc.constantFrom("\n", "\r\n", "\r"),
      encoding: fc.constantFrom<BufferEncoding>("utf8", "utf16le"),
      size: fc.integer({ min: 1, max: 40 }),
    });
    const quoted = (text: string) =>
      /^[ab1ü€]*$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`;
    const property = fc.property(
      tables,
      saving,
      async (table, { separator, end, encoding, size }) => {
        const lines = [["n", "2025", "x", "7"], ...table.map((cells) => ["1", ...cells])];
        const text = lines.map((cells) => cells.map(quoted).join(separator) + end).join("");
        const bytes = Buffer.from(`\ufeff${text}`, encoding);
        async function* stdin() {
          for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
        }
        const read = await rows("-", { stdin: Object.assign(stdin(), { isTTY: false }) });
        expect(read.map((row) => Object.values(row as object))).toEqual(lines.slice(1));
      },
    );
    await fc.assert(property, { numRuns: 150 });
  });

  test("that are not clear are refused, and say what to do", async () => {
    const refusal = async (content: string | Uint8Array) => {
      const error: unknown = await saved("bad.csv", content).catch((e: unknown) => e);
      const { message, hint } = error as { message: string; hint: string };
      return `${message} ${hint}`;
    };
    expect(await refusal("a,x;b\n1,2;3\n")).toMatch(/comma or semicolon.* --separator comma/);
    expect(await refusal("a,b\n1,2\n3\n")).toMatch(/Line 3 of bad.csv has 1 cell.*header has 2/);
    expect(await refusal("a,b\n1,2\n3,4,5\n")).toMatch(/Line 3 of bad.csv has 3 cells/);
    expect(await refusal("People,,\na,b,c\n1,2,3\n")).toMatch(/Line 2 .*remove titles/);
    expect(await refusal("People\na;b\n1;2\n")).toMatch(/semicolon or none.*remove any title/);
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

  test("are the values that jq prints, and an export of pandas by columns is refused", async () => {
    const list = [{ a: "}", b: [1] }, {}, { a: "[" }];
    const text = list.map((row) => `${JSON.stringify(row, null, 2)}\n`).join("");
    expect(await rows("-", { piped: text })).toEqual(list);
    expect(await saved("names.json", '"a"\n"b"\n')).toEqual(["a", "b"]);
    await expect(saved("cut.json", text.slice(0, -3))).rejects.toThrow("Line 8 of cut.json");
    await expect(saved("frame.json", '{"a":{"0":1,"1":2}}')).rejects.toThrow("hold columns");
  });

  test("name a comma too many, and a list inside an object", async () => {
    await expect(saved("comma.json", '[\n{"a":1},\n]')).rejects.toThrow(
      'comma.json is not valid JSON: there is a trailing comma on line 2, after "[\\n{\\"a\\":1}"',
    );
    await expect(saved("lines.ndjson", '{"a":1},\n')).rejects.toThrow(/there is a trailing comma/);
    await expect(saved("inner.json", '{\n"items": [1]}')).rejects.toThrow(
      /whose "items" field is a list/,
    );
  });
});
