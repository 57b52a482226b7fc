// There is no cluster in these tests.

import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { run } from "../fakes.fixture.ts";

test("a dry run prints each command and its files, and creates nothing", async () => {
  const at = await folderWith({ "a b.bam": "", "a b.bam.bai": "" });
  const flags = `--input ${at("*.bam")} --grid k=1,2 --in {}.bai --in LICENSE --out ${at("out")}`;
  const task = (k: number) => [
    `x 'a b.bam' '../out/a b.${k}'`,
    `#   sends '${at("a b.bam")}' as 'a b.bam'`,
    `#   sends '${at("a b.bam.bai")}' as 'a b.bam.bai'`,
  ];
  expect(await run(`map --dry-run ${flags} -- x {} {out}/{.}.{k}`)).toEqual({
    code: 0,
    stdout: ["# every task gets LICENSE", ...task(1), ...task(2), ""].join("\n"),
    stderr: "",
  });
  expect(existsSync(at("out"))).toBe(false);
});

test("a dry run refuses a task's file that has the path of another, shared file", async () => {
  const at = await folderWith({ LICENSE: "", "other/LICENSE": "" });
  const refused = { code: 2, stderr: expect.stringContaining("have the same path") };
  const own = "map --dry-run --grid a=LICENSE --in {a}";
  expect(await run(`${own} --in ${at("LICENSE")} -- wc`)).toMatchObject(refused);
  expect(await run(`${own} --dir ${at()} -- wc`)).toMatchObject(refused);
  const matched = `map --dry-run --send --input ${at("other/L*")}`;
  expect(await run(`${matched} --in LICENSE -- wc`)).toMatchObject(refused);
  expect((await run(`${own} --in LICENSE -- wc`)).code).toBe(0);
});

test("--send sends the files that lines name, and a dry run lists them as JSON", async () => {
  const { stdout } = await run("map --dry-run --json --input - --send -- wc", { stdin: "LICENSE" });
  expect(JSON.parse(stdout)).toMatchObject({
    command: ["wc", "LICENSE"],
    files: [{ name: "LICENSE" }],
  });
});

test("a command without placeholders gets the input and the values of the grid", async () => {
  const { stdout } = await run("map --dry-run --input 0.5..1..0.5 --grid a=x --grid b=y -- fit");
  expect(stdout).toBe("fit 0.5 x y\nfit 1.0 x y\n");
});

test.each([
  ["map --input 1..2 -- 'seq {} > log'", "--bash 'seq {} > log'"],
  ["schedule set a --every 1h -- 'job >> log 2>&1'", "--bash 'job >> log 2>&1'"],
  ["map --input 1..2 --bash echo {}", "Quote the entire line"],
  ["map --input 1..2 --shell 'echo {}'", "Use skein map --bash 'LINE'"],
  ["schedule set a --every 1h --bash echo a", "Quote the entire line"],
  ["schedule set a --every 1h --bash true --task b", "--bash applies to a command"],
  ["schedule set a --every 1h --input 1 -- sh -c 'echo {}'", "inside the script"],
  ["serve --bash 'npm start'", "requires --name"],
  ["map --grid a=LICENSE,none --in {a} -- wc", 'input 2: there is no file or directory "none"'],
  ["map --grid a=LICENSE --in {a} --cwd . -- wc", "--cwd cannot be combined with --in"],
  ["map --grid a=x,LICEN* --bash 'wc {a}'", "--input 'LICEN*'"],
  ["map --grid a=*.{md,none} --bash 'wc {a}'", "matches files"],
  ["map --input 1..2 -j+0 -- wc", "Omit -j."],
  ["map --input 1..2 -j0 -- wc", "cpu=0.1"],
  ["map --input 1..2 -j 200% -- wc", "cpu=0.5"],
  ["map --input 1..2 -j-1 -- wc", "$(nproc)-1"],
  ["map --input 1..2 -N0 -- wc", "discard the input"],
  ["map --input 1..2 -N2 -- wc", "Batches of arguments"],
  ["map --input 1..2 --env fit -- fit", "Functions are not sent"],
  ["map --input 1..2 --pipe -- wc", "not supported"],
  ["map --grid a=LICENSE --send -- wc", "--in {NAME}"],
  ["map --grid a=1 --dry-run --in none -- wc", "no file or directory"],
])("`%s` is refused before a cluster is contacted", async (line, message) => {
  expect(await run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

test.each([
  ["a=LICEN* -- wc", /matches files/],
  ["a=none*,LICENSE,{1..3},{5..6} --bash wc", /^$/],
])(
  "--grid %s is accepted, with a notice if a shell would read it differently",
  async (flags, notice) => {
    const { code, stderr } = await run(`map --dry-run --grid ${flags}`);
    expect([code, stderr]).toEqual([0, expect.stringMatching(notice)]);
  },
);

test("only --here keeps paths relative", async () => {
  const lines = async (flags: string) =>
    (await run(`map --dry-run --input ./LICEN*E --input LICENSE ${flags} wc`)).stdout;
  for (const flags of ["--here --bash", "--here --"])
    expect(await lines(flags)).toBe("wc ./LICENSE\nwc LICENSE\n");
  for (const flags of ["--bash", "--cwd . --"])
    expect(await lines(flags)).toBe(`wc ${process.cwd()}/LICENSE\n`.repeat(2));
});

test.each([
  ["*", "sub"],
  ["**/", ""],
  ["{a,c}.log", "c.log"],
  ["{a*,*.log}", "a.log"],
])("after --, %s is refused if --here would add an input to it", async (pattern, added) => {
  const at = await folderWith({ "a.log": "", "sub/b.log": "" });
  const map = (command: string) =>
    run(`map --dry-run --here --input ${at()}/${pattern} ${command}`);
  const refused = await map("-- rm");
  expect(refused).toMatchObject({ code: 2, stdout: "" });
  expect(refused.stderr).toContain(`"${at()}/${added}"`);
  expect((await map("--bash rm")).stdout).toContain(`rm ${at()}/${added}\n`);
});

test("after --, --here accepts a pattern for only files or only directories", async () => {
  const at = await folderWith({ "a.log": "", "sub/b.log": "" });
  const { stdout } = await run(
    `map --dry-run --here --input ${at("**/*.log")} --input ${at("*/")} -- ls`,
  );
  expect(stdout).toBe(`ls ${at("a.log")}\nls ${at("sub/b.log")}\nls ${at("sub/")}\n`);
});

test("{//} ignores the final slash of a directory", async () => {
  const line = (flag: string) => run(`map --dry-run --grid a=d/e/,d/,/ ${flag} 'ls {a//}'`);
  expect((await line("--bash")).stdout).toBe("ls d\nls .\nls /\n");
  expect((await run("map --dry-run --grid a=d/e/ -- ls {a//}")).stdout).toBe("ls d\n");
});
