import { expect, test } from "vitest";
import { run } from "../fakes.fixture.ts";

async function map(stdin: string, flags: string) {
  const { stderr, ...rest } = await run(`map --dry-run ${flags}`, { stdin });
  return { ...rest, stderr: stderr.replaceAll(/\s+/g, " ") };
}

test.each([
  ["a header that the command names", "a,b\n1,2\n3,4\n", "-- x {a} {2}"],
  ["a declared header", "a,b\n1,2\n3,4\n", "--header -- x {1} {2}"],
  ["no header", "1,2\n3,4\n", "--no-header -- x {1} {2}"],
  ["a header in another letter case", "A,B\n1,2\n3,4\n", "-- x {a} {b/}"],
  ["titles and blank rows", "Sales, 2026\n\n;\n# draft\na;b\n1;2\n3;4\n", "-- x {a} {b}"],
  ["a title that is narrower than the table", "Sales,2026\na,b,c\n1,2,x\n3,4,y\n", "-- x {a} {b}"],
  ["a section of a sample sheet", "[Header],\nDate,\n[Data],\na,b\n1,2\n3,4\n", "-- x {a} {b}"],
  ["a comma in its header", "a;b;c, d\n1;2;0,5\n3;4;1,5\n", "-- x {a} {b}"],
  ["commas between tabs", "1\t2\ta,b\n3\t4\tc,d\n", "--no-header -- x {1} {2}"],
  ["a comma in only its first row", "1;2;0,5\n3;4;1\n", "--no-header -- x {1} {2}"],
  ["a quoted #", 'c,a,b\n"#7",1,2\n8,3,4\n', "-- x {a} {b}"],
  ["a # in every row", "c,a,b\n#fff,1,2\n#000,3,4\n", "-- x {a} {b}"],
  [
    "runs of blanks",
    '  a \t b c\r\n1   2 "x y"  \r\n \r\n3\t4 5,"\r\n',
    "--separator whitespace -- x {a} {b}",
  ],
])("a table with %s gives every row", async (_, table, flags) => {
  const { code, stdout } = await map(table, `--rows - ${flags}`);
  expect([code, stdout.replace(/^env A=\d /gm, "")]).toEqual([0, "x 1 2\nx 3 4\n"]);
});

test.each([
  ["1,2\n3,4\n", "-- x {1}", "--no-header"],
  ["1,2\n3,4\n", "-- x", "--no-header"],
  ["1,2\n3,4\n", "--grid k=1 -- x {1} {k}", "--no-header"],
  ["print,2\n3,4\n", "-- awk {print} {1}", "--no-header"],
  ["a,b\n1,2\n", "-- x {a} {city}", '{city} names no input or column. fix The columns are "a"'],
  ["Title\n\na,b\n1,2\n", "-- x {a} {city}", "{city} names no input or column"],
  ["ab,AB\n1,2\n", "-- x {Ab}", "{Ab} names no input or column"],
  ["1,2\na,b\n5,6\n", "-- x {a}", "above its header"],
  ["1\n3\na\n5\n", "-- x {a}", "above its header"],
  ["a,b\n1,2\na,b\n3,4\n", "-- x {a}", "Line 3 of stdin repeats the header"],
  ['a,b\n1,2\n\ufeff"B",A\n3,4\n', "-- x {a}", "Line 3 of stdin repeats the header"],
  ["a\tb\n1\t2\n3", "-- x {a}", "Line 3 of stdin has 1 cell"],
  ["1\t2\n3", "--no-header -- x {1}", "Line 2 of stdin has 1 cell"],
  ["Bern 1\nNew York 2\n", "--no-header --separator whitespace -- x {2}", "has 3 cells"],
  ["a,b\n1,2\n#3,4\n", "-- x {a}", 'Line 3 of stdin begins with "#"'],
  ["# note\n1\n", "--no-header -- x {1}", 'Line 1 of stdin begins with "#"'],
  ["1,5;2,5\n", "--no-header -- x {1}", "comma or semicolon"],
  ['a,b\n1,"x\n2,"y"\n', "-- x {a}", "Check the quotes"],
  ["0.1 32\n", "--no-header -- x {2}", "--separator"],
  ["rate batch\n0.1 32\n", "-- x {rate}", "--separator whitespace"],
  ["a,b\n", "-- x {a}", "stdin has no rows"],
])("%j with %s is refused before any row runs", async (table, flags, why) => {
  const stderr = expect.stringContaining(why);
  expect(await map(table, `--rows - ${flags}`)).toEqual({ code: 2, stdout: "", stderr });
});

test("a single cell above the header of a single column is a title", async () => {
  expect(await map("Sales\na\n1\n", "--rows - -- x {a}")).toMatchObject({
    code: 0,
    stdout: "x 1\n",
  });
});

test.each([
  ["", "stdin has no lines"],
  ["\n", "stdin has no lines"],
  ["a\rb\r", "2 CRs and no LF"],
  ["a\0b\0", "add -0"],
])("the list %j is refused", async (list, why) => {
  const stderr = expect.stringContaining(why);
  expect(await map(list, "--input - -- x")).toEqual({ code: 2, stdout: "", stderr });
});

test("a CR may be part of a name", async () => {
  expect(await map("a\r\nb\rc", "--input - -- x")).toMatchObject({ code: 0, stderr: "" });
  expect(await map("a\rb\0", "-0 --input - -- x")).toMatchObject({ code: 0, stderr: "" });
});

test.each(["--separator whitespace", "--no-header", "--header"])(
  "%s without --rows is refused",
  async (flag) => {
    const { stdout, stderr } = await map("a b\n", `--input - ${flag} -- x`);
    expect([stdout, stderr]).toEqual(["", expect.stringContaining("requires --rows")]);
  },
);
