// `skein map` with --here, -j and --resume, against a real cluster.

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile, rm, symlink, writeFile } from "node:fs/promises";
import { startTestCluster, type TestCluster } from "skein/testing";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { fakeIo, run, wordsOf, type FakeOptions } from "../../src/cli/fakes.fixture.ts";
import { runCli } from "../../src/cli/program.ts";
import { folderWith } from "../../src/files/folder.fixture.ts";

let cluster: TestCluster;
let XDG_STATE_HOME = "";
const root = process.cwd();

beforeAll(async () => {
  cluster = await startTestCluster({ cpus: 4 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

/** It logs each run, waits while `wait-INPUT` exists, and fails if `fail-INPUT` does. */
const script = `echo $1 >> ran
while [ -e wait-$1 ]; do sleep 0.05; done
[ -e fail-$1 ] && exit 1
echo note $1 >&2; echo out $1`;

beforeEach(async () => {
  XDG_STATE_HOME = (await folderWith({}))();
  const at = await folderWith({ "job.sh": script, ran: "" });
  process.chdir(at());
  return () => process.chdir(root);
});

function envOf(more: FakeOptions["env"] = {}) {
  const PATH = process.env["PATH"] ?? "";
  return { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, PATH, XDG_STATE_HOME, ...more };
}

const skein = (line: string, env?: FakeOptions["env"]) => run(line, { env: envOf(env) });
const map = (flags: string, env?: FakeOptions["env"]) =>
  skein(`map --here ${flags} -- sh job.sh`, env);
const outOf = (...inputs: number[]) => inputs.map((input) => `out ${input}\n`).join("");
const ran = async () => (await readFile("ran", "utf8")).split("\n").filter(Boolean).sort().join();
const newestJobs = async (limit: number) => (await cluster.skein.client.jobs({ limit })).items;

/** Starts a map whose messages can be read while it runs. */
function start(flags: string) {
  const io = fakeIo({ env: envOf() });
  return { io, code: runCli(wordsOf(`map --here ${flags} -- sh job.sh`), io) };
}

test("-j limits the tasks of its own job only", async () => {
  for (const input of [1, 2, 3]) await writeFile(`wait-${input}`, "");
  const first = (await map("-d -j 2 --input 1..3")).stdout.trim();
  await expect.poll(ran, { timeout: 20_000 }).toBe("1,2");
  expect((await map("-j2 --input 4..5")).stdout).toBe(outOf(4, 5));
  expect(await ran()).toBe("1,2,4,5");
  await skein(`job cancel ${first}`);
});

test("a chain of resumes runs each input until it succeeds, and prints everything in the order of the inputs", async () => {
  await Promise.all([writeFile("fail-2", ""), writeFile("fail-3", "")]);
  expect((await map("--input 1..3")).code).toBe(1);
  await rm("fail-2");
  expect((await map("--resume --input 1..3")).stderr).toContain("Skipped 1 of 3 inputs");
  await rm("fail-3");
  const { code, stdout, stderr } = await map("--resume --input 4..1");
  expect([code, stdout]).toEqual([0, outOf(4, 3, 2, 1)]);
  expect(stderr).toContain("Skipped 2 of 4 inputs");
  expect(stderr.match(/note \d/g)?.join()).toBe("note 4,note 3,note 2,note 1");
  const [job] = await newestJobs(1);
  expect((await skein(`output ${job?.id} --tag`)).stdout).toBe(
    [4, 3, 2, 1].map((input) => `${input}\tout ${input}\n`).join(""),
  );
  for (const inputs of ["4..1", "1..2"])
    expect((await map(`--resume --input ${inputs}`)).stderr).toMatch(/Skipped (\d) of \1 inputs/);
  expect(await ran()).toBe("1,2,2,3,3,3,4");
});

test("resumes attach to the running job with their inputs, and wait for one with others", async () => {
  await writeFile("wait-2", "");
  const twins = [start("--resume --input 1..2"), start("--resume --input 1..2")];
  const said = () => twins.map(({ io }) => io.text.stderr).join("");
  await expect.poll(said, { timeout: 20_000 }).toContain("Attached to job");
  const other = start("--resume --input 3..1");
  await expect.poll(() => other.io.text.stderr, { timeout: 20_000 }).toContain("has other inputs");
  await rm("wait-2");
  const all = [...twins, other];
  expect(await Promise.all(all.map(({ code }) => code))).toEqual([0, 0, 0]);
  expect(all.map(({ io }) => io.text.stdout)).toEqual([outOf(1, 2), outOf(1, 2), outOf(3, 2, 1)]);
  expect(await ran()).toBe("1,2,3");
});

test("a resume says that it waits for a running job that has not received all its inputs", async () => {
  await writeFile("wait-2", "");
  const sent = Promise.withResolvers<void>();
  const stdin = {
    isTTY: false,
    async *[Symbol.asyncIterator]() {
      yield "1\n2\n";
      await sent.promise;
    },
  };
  const io = { ...fakeIo({ env: envOf() }), stdin };
  const first = runCli(wordsOf("map --here --input - -- sh job.sh"), io);
  await expect.poll(ran, { timeout: 20_000 }).toBe("1,2");
  const second = start("--resume --input 1..3");
  const said = () => second.io.text.stderr.replaceAll(/\s+/g, " ");
  await expect.poll(said, { timeout: 20_000 }).toContain("has not received all its inputs");
  sent.resolve();
  await rm("wait-2");
  expect(await Promise.all([first, second.code])).toEqual([0, 0]);
  expect([second.io.text.stdout, await ran()]).toEqual([outOf(1, 2, 3), "1,2,3"]);
});

test("--out restores the files of skipped inputs, and a changed input is refused", async () => {
  for (const name of ["a", "b", "c"]) await writeFile(`${name}.txt`, name);
  const line = "map --resume --input '*.txt' --out out -- cp {} {out}/{/}";
  expect((await skein(line)).stderr).toContain("Skipped 0 of 3 inputs");
  await rm("out", { recursive: true });
  await Promise.all([writeFile("a.txt", "a"), writeFile("b.txt", "new"), rm("c.txt")]);
  expect((await skein(line)).stderr).toContain("because b.txt has changed");
  const allowing = line.replace("--resume", "--resume --allow-changes");
  expect((await skein(allowing)).stderr).toContain("Skipped 2 of 2 inputs");
  const saved = await Promise.all(["a", "b"].map((name) => readFile(`out/${name}.txt`, "utf8")));
  expect([saved, existsSync("out/c.txt")]).toEqual([["a", "b"], false]);
});

test("a resume may add --exclude, but removing it runs the inputs again", async () => {
  const resume = async (flags: string) =>
    (await skein(`map --resume ${flags} -- touch {}.tmp`)).stderr;
  await resume("--input 1..1");
  expect(await resume("--input 1..2 --exclude 2.tmp")).toContain("Skipped 1 of 2 inputs");
  expect(await resume("--input 2..2")).toContain("Skipped 0 of 1 input");
});

test("a resume that adds --exclude reruns the inputs whose outputs have that name, and never saves it", async () => {
  const line =
    "map --resume --input 1..2 --bash 'mkdir d{}; echo scratch | tee d{}/notes > {}.txt'";
  await skein(line);
  await writeFile("1.txt", "mine");
  const { stderr } = await skein(`${line} --exclude 1.txt --out .`);
  expect(await readFile("1.txt", "utf8"), stderr).toBe("mine");
  expect(stderr).toContain("Skipped 1 of 2 inputs");
  await skein(`${line} --exclude d2 --out out`);
  expect(["out/2.txt", "out/d2"].map(existsSync)).toEqual([true, false]);
});

test("another user's job with the same command is not resumed", async () => {
  await map("--input 1..2");
  const { stdout } = await skein("token create ana --role submitter");
  const [token = ""] = /skn_\S+/.exec(stdout) ?? [];
  const { stderr } = await map("--resume --input 1..2", { SKEIN_TOKEN: token });
  expect(stderr).toContain("Skipped 0 of 2 inputs");
});

test.each([
  ["--here --cache -- true", "'--here' cannot be used with option '--cache'"],
  ["--allow-changes -- true", "--allow-changes requires --resume"],
  ["--resume --key k -- true", "'--resume' cannot be used with option '--key"],
  ["-j 2 --concurrency db=1 -- true", "cannot be used with option '--concurrency"],
  ["--retries 3 -- true", "Use --attempts N."],
  ["-n1 -- true", "Each task gets one input."],
])("map %s is refused with a reason", async (flags, text) => {
  const { code, stderr } = await skein(`map --input 1..2 ${flags}`);
  expect([code, stderr.replaceAll(/\s+/g, " ")]).toEqual([2, expect.stringContaining(text)]);
});

test("GNU parallel's ::: is refused with its equivalent", async () => {
  for (const line of ["map echo ::: a b", "map -- echo ::: a b"])
    expect((await skein(line)).stderr).toContain("--grid");
});

test("--bash --here gives the paths of bash, in its order", async () => {
  const names = [
    "a/1.x",
    "a/B.x",
    "a/b c.y",
    "a/d.x/e",
    "a/d/f.x",
    "a/.h",
    "a-b/2.x",
    "../x/3",
    "../x/y/4",
  ];
  const at = await folderWith(Object.fromEntries(names.map((name) => [`w/${name}`, ""])));
  process.chdir(at("w"));
  await Promise.all([symlink("../x/y", "link"), symlink("none", "a/broken.x")]);
  const patterns =
    "./a/*.x ../x/* a/*/ */ */*.x a//*.y a/../a/?.x link/../* a/*.{y,x} a/{1,{B,z}}.x a/{*,1}.x **/*.x a/** a/**/ ** */d a/ ./a/1.x";
  for (const pattern of [...patterns.split(" "), at("x/*")]) {
    const script = `printf '%s\\n' ${pattern}`;
    const wanted = execFileSync("bash", ["--norc", "-O", "globstar", "-c", script], {
      env: envOf(),
    });
    const { stdout } = await skein(`map --dry-run --here --input ${pattern} --bash echo`);
    expect.soft(String(execFileSync("bash", { input: stdout })), pattern).toBe(String(wanted));
  }
});

test("tags, the job log and --resume use the spelled paths, and pages show the line", async () => {
  await writeFile("-a.x", "1\n");
  const line = "map --here --resume --tag --joblog log --input *.x --bash 'cat {} | sort'";
  await skein(line);
  await writeFile("b c.x", "2\n");
  const { stdout, stderr } = await skein(line);
  expect(stdout).toBe("./-a.x\t1\nb c.x\t2\n");
  expect(stderr).toContain("Skipped 1 of 2");
  expect(await readFile("log", "utf8")).toContain("\t./-a.x\t");
  const [job] = await newestJobs(1);
  for (const page of ["job list", `job get ${job?.id}`])
    expect((await skein(page)).stdout).toContain(" cat {} | sort");
  for (const page of ["task get", "why"])
    expect((await skein(`${page} ${job?.id}/1`)).stdout).toContain("cat 'b c.x' | sort\n");
});

test.each([`echo {} "{}" '{}' "a{}b" "\\"{}" $HOME{} "$HOME{}" {}>&1`, "echo {} # done"])(
  "a shell that reads the dry run of --bash `%s` prints what the tasks print",
  async (line) => {
    const output = async (...flags: string[]) => {
      const env = { ...envOf(), HOME: process.cwd() };
      const io = fakeIo({ env, stdin: '2\nit\'s\n{a  b}\n"$(echo x)" *\n' });
      expect(await runCli(["map", "--here", "--input", "-", ...flags, "--bash", line], io)).toBe(0);
      return io.text.stdout;
    };
    const shell = {
      input: await output("--dry-run"),
      env: { ...process.env, HOME: process.cwd() },
    };
    expect(String(execFileSync("bash", shell))).toBe(await output());
  },
);

test.each(["-- sh job.sh {} ran", "--bash 'sh job.sh {} ran'"])(
  "a chain of resumes of %s is refused while it has results of another version of the script",
  async (command) => {
    const resume = async (version: number, flags: string) => {
      await writeFile("job.sh", `${script} # ${version}`);
      const { code, stderr } = await skein(`map --here --resume ${flags} ${command}`);
      return code === 0 ? "resumed" : stderr.replaceAll(/\s+/g, " ");
    };
    const refusal = /because job\.sh has changed.*omit --resume.*add --allow-changes/;
    expect(await resume(1, "--input 1..2")).toBe("resumed");
    expect(await resume(1, "--input 1..3")).toBe("resumed");
    const firstJobs = await newestJobs(2);
    expect(await resume(2, "--input 1..3")).toMatch(refusal);
    expect(await resume(2, "--input 1..4")).toMatch(refusal);
    expect(await newestJobs(1)).toMatchObject([{ id: firstJobs[0]?.id }]);
    expect(await resume(2, "--input 1..4 --allow-changes")).toBe("resumed");
    for (const { id } of firstJobs) await cluster.skein.client.deleteJob(id);
    expect(await resume(2, "--input 1..5")).toMatch(refusal);
    expect(await resume(2, "--input 4..5")).toBe("resumed");
    expect(await ran()).toBe("1,2,3,4,5");
  },
);

test("the result of a manual retry is compared with the script that it ran", async () => {
  await writeFile("fail-2", "");
  await map("--input 1..2");
  await writeFile("job.sh", "echo fixed");
  const [job] = await newestJobs(1);
  const retry = await cluster.skein.client.retryJob(job?.id ?? "");
  await cluster.skein.job(retry.id).wait();
  expect((await map("--resume --input 1..2")).stderr).toContain("job.sh has changed");
  expect((await map("--resume --input 2..3")).stderr).toContain("Skipped 1 of 2");
});
