// Runs commands through the CLI on a real cluster, and checks their arguments, output and exit codes.

import { afterAll, beforeAll, expect, test } from "vitest";
import { runCli } from "../../src/cli/program.ts";
import { fakeIo, type FakeOptions } from "../../src/cli/fakes.fixture.ts";
import { startTestCluster, type TestCluster } from "../../src/testing/cluster.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startTestCluster();
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
});

async function skein(argv: readonly string[], options: FakeOptions = {}) {
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, ...options.env };
  const io = fakeIo({ ...options, env });
  const code = await runCli(argv, io);
  return { code, ...io.text };
}

test("braces of a command that has no input are its own", async () => {
  const ran = await skein(["run", "--", "node", "-e", 'const x = {}; console.log(x, "{}")']);
  expect(ran).toEqual({ code: 0, stdout: "{} {}\n", stderr: "" });
});

test("what cannot be started has the exit code that a shell gives", async () => {
  const none = await skein(["run", "--", "no-such-tool"]);
  expect([none.code, none.stderr]).toEqual([127, expect.stringContaining("program not found")]);
  const plain = await skein(["run", "--", "/etc/passwd"]);
  expect([plain.code, plain.stderr]).toEqual([126, expect.stringContaining("chmod +x")]);
});

test("the command that a job ran is told wherever one asks for it", async () => {
  const script = "echo 'a b'; exit 3";
  const { stdout } = await skein(["run", "-d", "--env", "K=secret", "--", "sh", "-c", script]);
  const job = stdout.trim();
  await skein(["job", "get", job, "--wait"]);
  const line = `sh -c 'echo '\\''a b'\\''; exit 3'`;
  for (const words of [`job get ${job}`, `task get ${job}/0`, `why ${job}`, "job list"]) {
    const said = await skein(words.split(" "));
    expect(said.stdout, words).toContain(line);
    expect(said.stdout, words).not.toContain("secret");
    const json = await skein([...words.split(" "), "--json"]);
    expect(json.stdout, words).toContain(JSON.stringify(line).slice(1, -1));
  }
});

test("a command runs once for each input, and prints in their order", async () => {
  const script = "sleep 0.$((4 - $1)); echo out $1; echo err $1 >&2; seq 2000; exit $(($1 == 2))";
  const ran = await skein(["map", "--input", "1..3", "--", "sh", "-c", script, "sh", "{}"]);
  const lines = Array.from({ length: 2_000 }, (_, i) => `${i + 1}\n`).join("");
  expect(ran.code).toBe(1);
  expect(ran.stdout).toBe([1, 2, 3].map((n) => `out ${n}\n${lines}`).join(""));
  expect(ran.stderr.match(/^err \d$/gm)).toEqual(["err 1", "err 2", "err 3"]);
});

test("names of files reach a command as they are, and what is made of them, too", async () => {
  const names = 'a b.png\0it\'s "x".tar.gz\0new\nline.c\0';
  const words = ["map", "-0", "--input", "-", "--", "printf", "%s|%s|", "{}", "{.}.{#}"];
  const ran = await skein(words, { stdin: names });
  expect(ran).toMatchObject({
    code: 0,
    stdout: 'a b.png|a b.1|it\'s "x".tar.gz|it\'s "x".tar.2|new\nline.c|new\nline.3|',
  });
});

test("rows of a table are columns of a command", async () => {
  const stdin = "name;age\r\nAnn;3\r\nBo;4\r\n";
  const ran = await skein(["map", "--rows", "-", "--", "echo", "{name} is {2}"], { stdin });
  expect(ran).toMatchObject({ code: 0, stdout: "Ann is 3\nBo is 4\n" });
});

test("a map exits with 1 if only some of its programs are missing", async () => {
  const script = 'test "$0" = 1 || no-such-tool';
  expect((await skein(["map", "--input", "1..2", "--", "sh", "-c", script, "{}"])).code).toBe(1);
});

test("a program that nowhere exists gives 127 for a map as well", async () => {
  expect((await skein(["map", "--input", "1..3", "--", "no-such-tool"])).code).toBe(127);
});
