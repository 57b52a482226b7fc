// `--here` gives a command the submitter's variables, against a real cluster. Bash is the reference.

import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { startTestCluster, type TestCluster } from "skein/testing";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { run } from "../../src/cli/fakes.fixture.ts";
import { folderWith } from "../../src/files/folder.fixture.ts";

let cluster: TestCluster;
let home = "";
const root = process.cwd();
const cli = `${process.execPath} ${fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url))}`;

beforeAll(async () => {
  cluster = await startTestCluster({ cpus: 2 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

beforeEach(async () => {
  home = (await folderWith({ "bin/tool": "#!/bin/sh\necho found" }))();
  chmodSync(`${home}/bin/tool`, 0o755);
  process.chdir((await folderWith({ "logs/a.log": "" }))());
  return () => process.chdir(root);
});

type Variables = Record<string, string>;
const shell = (more: Variables) => ({ PATH: process.env["PATH"] ?? "", HOME: home, ...more });
const skein = (line: string, more: Variables = {}) =>
  run(line, { env: { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, ...shell(more) } });
const newest = async () => (await cluster.skein.client.jobs({ limit: 1 })).items[0]?.id ?? "";
const parsed = (text: string): Variables =>
  Object.fromEntries(
    text.split("\0").flatMap((one) => (one ? [one.split(/=(.*)/s).slice(0, 2)] : [])),
  );

test("a command has the variables that bash gives it, and the worker's own", async () => {
  const own = { EMPTY: "", "odd.name-1": "a=b\n ü", OMP_NUM_THREADS: "7" };
  const withheld = { SLURM_JOB_ID: "1", SKEIN_KEY: "key", TMPDIR: "/mine" };
  const { stdout } = await skein("run --here -- env -0", { ...own, ...withheld });
  const inBash = execFileSync("bash", ["--norc", "-c", "env -0"], { env: shell(own) });
  const { _, SHLVL: _level, ...expected } = parsed(String(inBash));
  const { TMPDIR, SKEIN_TOKEN, SKEIN_KEY, SKEIN_VARIABLES, ...rest } = parsed(stdout);
  const others = Object.entries(rest).filter(([name]) => !name.startsWith("SKEIN_"));
  expect(Object.fromEntries(others)).toEqual(expected);
  expect(TMPDIR).toMatch(/^(?!\/mine)./);
  expect(SKEIN_TOKEN).not.toBe(cluster.token);
  expect([SKEIN_KEY, SKEIN_VARIABLES]).toEqual([undefined, undefined]);
});

const greet = { "BASH_FUNC_greet%%": '() { echo "hello $1"; }' };

test.for<[string, Variables, string]>([
  ["run --here -- tool", { PATH: "~/bin" }, "found\n"],
  ["run --here --env A=flag -- printenv A B", { A: "a", B: "b" }, "flag\nb\n"],
  ["run --here --bash 'greet you'", greet, "hello you\n"],
  ["map --here --input logs/*.log -- greet {}", greet, "hello logs/a.log\n"],
])("%s runs as in the shell", async ([line, env, stdout]) => {
  expect(await skein(line, env)).toMatchObject({ code: 0, stdout, stderr: "" });
});

test("the next job in the same slot has neither the variables nor the umask", async () => {
  const line = "-- sh -c 'echo ${A-none} $(umask)'";
  const before = process.umask(0o027);
  const here = await skein(`run --here ${line}`, { A: "a" }).finally(() => process.umask(before));
  expect(here.stdout).toBe("a 0027\n");
  const { stdout } = await skein(`run ${line}`);
  expect(stdout).toBe(`none ${before.toString(8).padStart(4, "0")}\n`);
});

test("a gang's ranks override the submitter's, but its number of threads does not", async () => {
  const env = { RANK: "9", OMP_NUM_THREADS: "7" };
  await skein("run --here --gang 2 --bash 'echo $RANK $OMP_NUM_THREADS >> ranks'", env);
  expect(readFileSync("ranks", "utf8").split("\n").sort()).toEqual(["", "0 7", "1 7"]);
});

test("an error shows neither a secret nor the PATH", async () => {
  const env = { SHOP_PASSWORD: "hunter2-of-the-shop", PATH: "/private-name:/usr/bin:/bin" };
  for (const [command, error] of [
    ["sh -c 'echo is $SHOP_PASSWORD >&2; exit 1'", "is ***"],
    ["no-such-program", "not found on your PATH"],
  ]) {
    const { stderr } = await skein(`run --here -- ${command}`, env);
    const stored = JSON.stringify(await cluster.skein.client.task(await newest(), 0));
    expect(stored).toContain(error);
    expect(stderr + stored).not.toMatch(/hunter2|private-name/);
  }
});

test("a retry has the variables of its job, and does not start without them", async () => {
  const retry = async () => {
    await skein(`job retry ${await newest()}`, { A: "later" });
    const id = await newest();
    await skein(`job get ${id} --wait`);
    return JSON.stringify(await cluster.skein.client.task(id, 0));
  };
  await skein("run --here -- sh -c 'echo $A >> ran; exit 1'", { A: "first" });
  await retry();
  rmSync(`${home}/.local`, { recursive: true });
  expect(await retry()).toMatch(/does not exist on this worker.*--cwd \. with --env/);
  expect(readFileSync("ran", "utf8")).toBe("first\nfirst\n");
});

test("--key finds its job from another terminal, but not with another setting", async () => {
  const submit = (env: Variables) => skein("run --here --key night --detach -- true", env);
  const { stdout } = await submit({ RATE: "1", SSH_TTY: "/dev/pts/1" });
  expect(await submit({ TMUX: "2", RATE: "1" })).toMatchObject({ code: 0, stdout });
  expect((await submit({ RATE: "2" })).stderr).toMatch(/different/);
});

test("a schedule's run has the variables, and another terminal does not change it", async () => {
  const set = "schedule set copy --here --every 1d -- sh -c 'echo $A > ran'";
  await skein(set, { A: "a", DISPLAY: ":1" });
  expect((await skein(set, { A: "a", DISPLAY: ":2" })).stderr).toContain("is unchanged");
  await skein("schedule run copy");
  await skein(`job get ${await newest()} --wait`);
  expect(readFileSync("ran", "utf8")).toBe("a\n");
});

test("inside a task, the child has the script's variables, and a retry does not repeat it", async () => {
  const script = `B=b ${cli} run -n --here -- sh -c 'echo $A$B >> ran'; [ $SKEIN_ATTEMPT = 2 ]`;
  const env = { A: "a", SCRIPT: script, XDG_STATE_HOME: `${home}/state` };
  const parent = `run --here --attempts 2 --backoff 1ms -- sh -c 'eval "$SCRIPT"'`;
  const { code, stderr } = await skein(parent, env);
  expect(code, stderr).toBe(0);
  expect(readFileSync("ran", "utf8")).toBe("ab\n");
});

const resume = (inputs: number, env: Variables, flags = "") =>
  skein(`map --here --resume ${flags} --input 1..${inputs} --bash 'echo {}$RATE >> ran'`, env);
const ran = () => readFileSync("ran", "utf8").trim().split("\n").sort();

test("a resume names the changed variables and runs nothing, until the change is allowed", async () => {
  await resume(1, { RATE: "slow", GONE: "1" });
  const changed = { RATE: "fast", ...greet };
  const { code, stderr } = await resume(2, changed);
  expect([code, ran()]).toEqual([2, ["1slow"]]);
  expect(stderr).toMatch(/\$GONE, \$RATE, \$greet\(\).*omit --resume.*--allow-changes/s);
  expect(stderr).not.toMatch(/slow|fast/);
  await resume(2, changed, "--allow-changes");
  await resume(3, changed);
  expect(ran()).toEqual(["1slow", "2fast", "3fast"]);
});

test("a resume from another terminal runs only the rest", async () => {
  await resume(1, { RATE: "a", SSH_TTY: "/dev/pts/1", TERM: "xterm", SHLVL: "1", OLDPWD: "/" });
  const PATH = `/more:${process.env["PATH"]}`;
  await resume(2, { RATE: "a", TMUX_PANE: "%1", XDG_SESSION_ID: "7", SHLVL: "2", PATH });
  expect(ran()).toEqual(["1a", "2a"]);
});

test("a resume does not attach to a waiting job that has other variables", async () => {
  const flags = "--detach --require absent=1";
  const { stdout } = await resume(1, { RATE: "a" }, flags);
  expect((await resume(1, { RATE: "b" }, flags)).stderr).toContain("$RATE has changed");
  expect(await resume(1, { RATE: "a", TMUX: "1" }, flags)).toMatchObject({ code: 0, stdout });
});

test("a resume is refused if the earlier variables are gone", async () => {
  await resume(1, { RATE: "a" });
  rmSync(`${home}/.local`, { recursive: true });
  expect((await resume(2, { RATE: "a" })).stderr).toMatch(/is gone.*--allow-changes/s);
  expect(ran()).toEqual(["1a"]);
});
