// skein map with placeholders in --in, with --grid and with --bash, on real workers and in real shells.

import { execFileSync } from "node:child_process";
import { appendFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { startTestCluster, type TestCluster } from "skein/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../../src/cli/fakes.fixture.ts";
import { fillCommand } from "../../src/cli/inputs/placeholders.ts";
import { folderWith } from "../../src/files/folder.fixture.ts";
import { commandArguments } from "../../src/values/command-input.ts";

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startTestCluster({ cpus: 2 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function skein(line: string, { code = 0, stdin = "" } = {}) {
  const ran = await run(line, {
    env: { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token },
    stdin,
  });
  expect(ran.code, `${line}\n${ran.stderr}`).toBe(code);
  return ran;
}

test("each task of a sample sheet gets only its own files, and the cache sees only those", async () => {
  const at = await folderWith({ "a/r": "1", "b/r": "2", "c/r": "3", "d/r": "4" });
  await writeFile(at("sheet"), `r1,r2\n${at("a/r")},${at("b/r")}\n${at("c/r")},${at("c/r")}\n`);
  const line = `map --rows ${at("sheet")} --in {r1} --in {r2} --cache --bash 'cat {r1} {r2}; find . -type f | wc -l'`;
  expect((await skein(line)).stdout).toBe("122\n331\n");
  await appendFile(at("sheet"), `${at("d/r")},${at("a/r")}\n`);
  await writeFile(at("b/r"), "5");
  expect(await skein(line)).toMatchObject({
    stdout: "152\n331\n412\n",
    stderr: expect.stringContaining("1 reused, 2 computed"),
  });
});

test("an index lies beside its file in each task of a grid, and a folder can be searched", async () => {
  const at = await folderWith({ "x.bam": "b", "x.bam.bai": "i", "x/in": "" });
  const line = `map --input ${at("*.bam")} --grid k=1,2 --in {}.bai --in {.} --tag --bash 'cat {} {}.bai; echo {k}; find {.} -type f'`;
  expect((await skein(line)).stdout).toBe(
    "x.bam 1\tbi1\nx.bam 1\tx/in\nx.bam 2\tbi2\nx.bam 2\tx/in\n",
  );
});

test("a failure without the file that a line names suggests --send, which sends it", async () => {
  const stdin = "docs/commands.md\n";
  const { stderr } = await skein("map --input - -- head -c 1", { code: 1, stdin });
  expect(stderr).toMatch(/send: +--send/);
  const [, task] = /skein why (\S+\/0)/.exec(stderr) ?? [];
  expect((await skein(`why ${task}`)).stdout).toMatch(/send: +--send/);
  expect((await skein("map --input - --send -- head -c 1", { stdin })).stdout).toBe("#");
});

const values = [`a  b'"\\`, "$(echo x) `echo y` $HOME; * & #", "", "-n\n{} {v}"];

test.each([
  ["printf '<%s>' {v} {v}x", "<@><@x>"],
  [`printf %s "<{v}x {v}>" '<{v}$>' "it's {v}" \\'{v}`, "<@x @><@$>it's @'@"],
  [`printf %s "$(printf '<%s>' {v} "{v}" '{v}') {v}"`, "<@><@><@> @"],
  ['printf %s "\\"{v}\\${v}" \\\\{v} "${u:-"a"}{v}" "`echo a`{v}"', '"@$@\\@a@a@'],
  ["f() { printf %s {v}; }; set -- a b; shift; f c", "@"],
  ["# it's\ncase {v} in *) (printf %s $((1 << 2)) {v});; esac", "4@"],
  ["printf %s $(($(printf {#}) + 1)) {v}$#", "2@0"],
  ["w={v}; cat <<END\n<$w>\nEND", "<@>\n"],
  ["printf %s {1} {2} {3} {4} {5} {6} {7} {8} {9} {10} {v}", "abcdefghij@"],
])("the line %j passes any value on unchanged", async (line, expected) => {
  for (const v of values) {
    const row = { ...Object.fromEntries("abcdefghij".split("").map((one) => [one, one])), v };
    const command = await fillCommand(line, [row]);
    for await (const input of command.items) {
      const args = commandArguments(command, JSON.stringify(input)).slice(1);
      const printed = execFileSync("bash", args, { encoding: "utf8" });
      expect(printed).toBe(expected.replaceAll("@", () => v));
    }
  }
});

test("a function that cannot read its path is told of --send, which also works with a grid", async () => {
  const at = await folderWith({ a: "one" });
  const tasks = fileURLToPath(new URL("data/file-tasks.ts", import.meta.url));
  const { stderr } = await skein(`map '${tasks}#readPath' --input ${at("a")}`, { code: 1 });
  expect(stderr).toContain("--send");
  const { stdout } = await skein(`map '${tasks}#repeat' --input ${at("a")} --grid n=1,2 --send`);
  expect(stdout).toBe('"one"\n"oneone"\n');
});
