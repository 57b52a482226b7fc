import { expect, test } from "vitest";
import { run } from "../fakes.fixture.ts";

async function map(stdin: string, flags: string) {
  const { stderr, ...rest } = await run(`map --dry-run ${flags}`, { stdin });
  return { ...rest, stderr: stderr.replaceAll(/\s+/g, " ") };
}

const advice = expect.stringContaining("--separator whitespace");

test("--separator whitespace splits at runs of blanks outside double quotes", async () => {
  const table = '  a \t b\r\n1,5   "x y"  \r\n \r\n5"\t""\r\n';
  expect(await map(table, "--rows - --separator whitespace -- fit {a} {b}")).toEqual({
    code: 0,
    stdout: `fit 1,5 'x y'\nfit '5"' ''\n`,
    stderr: "",
  });
});

test.each([
  ["0.1 32\n0.2 64\n", "--no-header -- fit {1} {2}"],
  ["0.1 32\n0.2 64\n", "--no-header --bash 'fit {1} {2/.}|wc'"],
  ["0.1 32\n0.2 64\n", `--no-header --bash 'fit {1} "{2}"'`],
  ["0.1 a\n0.2 b\n", "--no-header --in {2} -- fit {1}"],
  ["rate batch\n# old\n0.1 32\n", "-- fit {rate}"],
  ["0.1 8,8 adam\n0.2 4,4 sgd\n", "--no-header -- fit {3}"],
  ["1\t2 3\n4\t5 6\n", "--no-header -- fit {3}"],
  ["a\tb\nc d\ne\tf\n", "--no-header -- fit {1} {2}"],
  ["1   ann\n10  bo\n", "--no-header --separator space -- fit {2}"],
  ["id  name\n10  bo\n", "--separator space -- fit {name}"],
])("%j with %s is refused", async (table, flags) => {
  expect(await map(table, `--rows - ${flags}`)).toEqual({ code: 2, stdout: "", stderr: advice });
});

test.each([
  ["0.1 32\n", "-- fit {1} --batch={2}"],
  ["a  c\nd  f\n", "--separator space -- fit {1} {2} {3}"],
  ["a\t\tb\nlong\tc\n", "-- fit {2}"],
])("%j with %s runs with a notice", async (table, flags) => {
  const result = await map(table, `--rows - --no-header ${flags}`);
  expect(result).toMatchObject({ code: 0, stderr: advice });
});

test.each([
  ["Ann Lee\nBo Li\n", "--no-header -- grep -E '[a-z]{2}' {1}"],
  ["Ann Lee\nBo Li\n", "--no-header --grid k=1 -- fit {1} {2}"],
  ["file name\na b\n", "-- jq {name} {1}"],
  ["a  c\nd e f\n", "--no-header --separator space -- fit {2}"],
])("%j with %s is not mistaken for an aligned table", async (table, flags) => {
  const { code, stderr } = await map(table, `--rows - ${flags}`);
  expect([code, stderr]).toEqual([0, expect.not.stringContaining("whitespace")]);
});

test("a row of another width gets a notice, because its columns may have shifted", async () => {
  const flags = "--rows - --no-header --separator whitespace -- fit {2}";
  expect((await map("Bern 1\nNew York 2\n", flags)).stderr).toContain(
    "Line 2 of stdin has 3 cells",
  );
});

test("rows that begin with # run, and are counted if other rows do not", async () => {
  const { stdout, stderr } = await map("#id,n\na,1\n#b,2\n # c,3\n", "--rows - -- fit {n}");
  expect(stdout).toBe("fit 1\nfit 2\nfit 3\n");
  expect(stderr).toContain('2 rows that begin with "#", starting at line 3');
  for (const table of ["color\n#fff\n#000\n", "#id\na\n"])
    expect((await map(table, "--rows - -- fit {1}")).stderr).toBe("");
});

test("a list that has CRs and no LF is refused", async () => {
  expect((await map("a\rb\r", "--input - -- fit")).stderr).toContain("2 CRs and no LF");
  expect((await map("a\r\nb\rc", "--input - -- fit")).stderr).toBe("");
  expect((await map("a\rb\0", "-0 --input - -- fit")).stderr).toBe("");
});

test.each(["--separator whitespace", "--no-header"])(
  "%s without --rows gets a notice",
  async (flag) => {
    const { stdout, stderr } = await map("a b\n", `--input - ${flag} -- fit`);
    expect([stdout, stderr]).toEqual(["", expect.stringContaining("requires --rows")]);
  },
);
