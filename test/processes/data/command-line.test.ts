// skein data, --in, --out, --dir and --scratch against a real cluster.

import { execFileSync } from "node:child_process";
import { chmod, readdir, readFile, stat, symlink, utimes, writeFile } from "node:fs/promises";
import { defineCommand } from "skein";
import { startTestCluster, type TestCluster } from "skein/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { folderWith } from "../../../src/files/folder.fixture.ts";

const long = "0123456789".repeat(20_000);
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startTestCluster();
});
afterAll(() => cluster[Symbol.asyncDispose]());

function attempt(line: string, stdin = "") {
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, SKEIN_COMPLETE_MS: "60000" };
  return run(line, { env, stdin });
}

async function skein(line: string, stdin = ""): Promise<string> {
  const { code, stdout, stderr } = await attempt(line, stdin);
  expect(code, `${line}\n${stderr}`).toBe(0);
  return stdout;
}

const textOf = (path: string) => readFile(path, "utf8");

test("a file is put, listed, fetched, replaced from stdin and removed", async () => {
  const name = "Zoë 100%?.txt";
  const at = await folderWith({ [name]: long });
  await skein(`data put '${at(name)}' --for 2h`);
  expect(await skein("data list")).toMatch(/Zoë 100%\?\.txt +file +195 KiB/);
  await skein(`data get '${name}' ${at("new")}/`);
  expect(await textOf(at(`new/${name}`))).toBe(long);
  expect((await attempt(`data put - --name '${name}'`, "cut")).stderr).toContain("--replace");
  expect(await skein(`data get '${name}' -`)).toBe(long);
  await skein(`data put - --name '${name}' --replace`, `${long}!`);
  expect(await skein(`data list '${name}'`)).toContain("worker-1");
  expect((await attempt(`data put - --name '${name}' --replace`)).stderr).toContain(
    "Stdin was empty",
  );
  await skein(`data rm --dry-run '${name}'`);
  expect(await skein(`data get '${name}' -`)).toBe(`${long}!`);
  await skein(`data rm '${name}'`);
  for (const verb of ["get", "list", "rm"])
    expect((await attempt(`data ${verb} '${name}'`)).code).toBe(3);
});

test.for([10, 1_000_000])("a command's %i bytes are stored only if it succeeds", async (size) => {
  const put = (letter: string, code: number) =>
    `data put --name dump -- node -e 'process.stdout.write("${letter}".repeat(${size})); process.exitCode = ${code}'`;
  await skein(put("a", 0));
  expect(await attempt(put("b", 3))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("exited with code 3"),
  });
  expect(await skein("data get dump -")).toBe("a".repeat(size));
  await skein("data rm dump");
});

test("a folder that is fetched twice lands in the same place", async () => {
  const at = await folderWith({ "photos/a/b": long, "photos/a/cache/c": "" });
  await symlink(at(), at("photos/a/cache/link"));
  expect((await attempt(`data put ${at("photos")}`)).stderr).toContain("--exclude");
  await skein(`data put ${at("photos")} --exclude cache`);
  for (let i = 0; i < 2; i++) await skein(`data get photos ${at("out")}`);
  expect(await readdir(at("out"), { recursive: true })).toEqual(["a", "a/b"]);
});

test("a value is saved as plain JSON, and its files keep apart", async () => {
  const at = await folderWith();
  await cluster.skein.keep("plain", new Set([1n]));
  await skein(`data get plain ${at()}`);
  expect(await textOf(at("plain.json"))).toBe('["1"]\n');
  const clips = ["a", "b", "a"].map((text) => cluster.skein.put(text, { name: "clip.mov" }));
  await cluster.skein.keep("clips", await Promise.all(clips));
  const paths: string[] = JSON.parse(await skein(`data get clips ${at()}`));
  expect(paths).toEqual([at("clip.mov"), at("clip-2.mov"), at("clip-3.mov")]);
  expect(await Promise.all(paths.map(textOf))).toEqual(["a", "b", "a"]);
});

test("TAB offers the names that a shell takes literally", async () => {
  for (const name of ["Report.pdf", "Report $(date)"]) await cluster.skein.keep(name, 1);
  expect(await skein("__complete -- data get Rep")).toMatch(/^Report\.pdf\t.*\n$/);
});

test("a command gets the files of --in and its stdin, and --out saves what it leaves", async () => {
  const at = await folderWith({
    "go.sh": '#!/bin/sh\ncat in/clip - > "$SKEIN_OUT/made"; echo "$1"',
    "in/clip": long,
  });
  await chmod(at("go.sh"), 0o755);
  const line = `run --in ${at("go.sh")} --in ${at("in")} --out ${at("out")} -- ./go.sh {}`;
  expect(await skein(line, "!")).toBe("{}\n");
  expect(await textOf(at("out/made"))).toBe(`${long}!`);
  expect(await skein(`map --in ${at("in/clip")} --input 1..2 -- head -c {} clip`)).toBe("001");
});

test("a map whose inputs come in several parts gives each task the files of --in", async () => {
  const at = await folderWith({ letter: "x" });
  const lines = `${"a".repeat(15_000)}\n`.repeat(20);
  expect(await skein(`map --in ${at("letter")} --input - -- sh -c 'cat letter'`, lines)).toBe(
    "x".repeat(20),
  );
});

test("each run with --dir has a fresh copy of the folder, without .git", async () => {
  const at = await folderWith({ a: "1", ".npmrc": "", ".git/HEAD": "" });
  for (let i = 0; i < 2; i++)
    expect(await skein(`run --dir ${at()} -- sh -c 'echo 2 >> a; cat a; LC_ALL=C ls -A'`)).toBe(
      "12\n.npmrc\na\n",
    );
});

test("the files of a scratch job have one copy, and can be fetched and freed", async () => {
  const at = await folderWith();
  const job = (await skein("run -d --scratch -- sh -c 'seq 50000 > $SKEIN_OUT/n'")).trim();
  await skein(`job get ${job} --wait`);
  const { files } = JSON.parse(await skein(`data get ${job}/0 ${at()} --json`));
  expect(await textOf(at("n"))).toMatch(/\n50000\n$/);
  expect(await cluster.skein.client.payloadCopies(files[0].hash)).toMatchObject({
    workers: ["worker-1"],
    masters: [],
  });
  await skein(`data rm ${job}`);
  await expect
    .poll(async () => (await attempt(`data get ${job} ${at()}`)).stderr)
    .toContain("no longer stored");
});

const build = `cd $SKEIN_OUT; umask 022; mkdir empty; mkdir -m 700 keys; ln -s lib.so.1 lib.so; ln -s keys k
  echo 1 > Makefile; echo 2 > makefile; echo 3 > lib.so.1; echo 4 > keys/id; echo "echo ran" > tool
  chmod 750 tool; chmod 600 keys/id; touch -t 200101010000 tool; ln -s /etc/passwd away; mkfifo pipe`;
const survey = `stat -c "%a %n" tool keys keys/id empty; cat Makefile makefile lib.so k/id
  if [ tool -ot Makefile ]; then echo older; fi`;
const built = "750 tool\n700 keys\n600 keys/id\n755 empty\n1\n2\n3\n4\nolder\n";
const surveyIn = (cwd: string) => execFileSync("sh", ["-c", survey], { cwd, encoding: "utf8" });
const shell = (name: string, script: string) =>
  defineCommand({ name, argv: ["sh", "-ec", script] });

test("--out brings modes, links, empty folders and names home, and names what it leaves out", async () => {
  const at = await folderWith();
  for (const folder of ["one", "one", "gang"]) {
    const gang = folder === "gang" ? "--gang 2 --needs cpu=0.1" : "";
    const { code, stderr } = await attempt(`run ${gang} --out ${at(folder)} -- sh -ec '${build}'`);
    expect([code, surveyIn(at(gang ? "gang/1" : folder))]).toEqual([0, built]);
    expect(stderr).toMatch(/away" was skipped, because it is a link to "\/etc\/passwd"/);
    expect(stderr).toMatch(/pipe" was skipped/);
  }
});

test("the same outputs reach skein data get, a program, and the next command", async () => {
  const at = await folderWith();
  const { skein: sdk } = cluster;
  const first = await sdk.submit(shell("build", build), null);
  const result = await first.result();
  await skein(`data get ${first.id} ${at("got")}`);
  const notes: string[] = [];
  await sdk.saveOutputs(result, at("saved"), { onNote: (text) => notes.push(text) });
  expect([surveyIn(at("got")), surveyIn(at("saved")), notes.length]).toEqual([built, built, 2]);
  // The files of an input are read-only.
  const readOnly = built.replace("750", "550").replace("600", "400");
  for (const input of [first.output, result])
    expect((await sdk.run(shell("look", survey), input)).stdout).toBe(readOnly);
  expect((await sdk.run(shell("run", "{}"), result.outputs["tool"])).stdout).toBe("ran\n");
});

test("a single file keeps its mode when it is put and fetched, or sent with --in", async () => {
  const at = await folderWith({ script: "" });
  await chmod(at("script"), 0o700);
  await skein(`data put ${at("script")}`);
  await skein(`data get script ${at("got")}`);
  await (await cluster.skein.put({ path: at("script") })).save(at("saved"));
  for (const name of ["got", "saved"]) expect((await stat(at(name))).mode & 0o777).toBe(0o700);
  expect(await skein(`run --in ${at("script")} -- sh -c 'stat -c %a script; ls -A'`)).toBe(
    "700\nscript\n",
  );
});

test("the order of times holds among all the files of --dir and --in", async () => {
  const order = ["dir/z", "src/b", "loose", "dir/a", "src/a", "alone"];
  const at = await folderWith(Object.fromEntries(order.map((name) => [name, ""])));
  for (const [n, name] of order.entries()) await utimes(at(name), 0, 1e9 - n);
  const sent = ["alone", "src", "loose"].map((name) => `--in ${at(name)}`).join(" ");
  expect(await skein(`run --dir ${at("dir")} ${sent} -- ls -t a alone loose src/a src/b z`)).toBe(
    "z\nsrc/b\nloose\na\nsrc/a\nalone\n",
  );
});

test.each(["run", "map --input 1..2"])(
  "a key of skein %s finds its job after a touch, and not after an edit",
  async (verb) => {
    const at = await folderWith({ "dir/a": "a", "dir/b": long, loose: "" });
    const sent = `--dir ${at("dir")} --in ${at("loose")}`;
    const line = `${verb} --detach --key '${verb}' ${sent} -- true`;
    const job = await skein(line);
    for (const [n, name] of ["dir/a", "dir/b", "loose"].entries()) {
      await utimes(at(name), 0, 1e9 - n);
      expect(await skein(line)).toBe(job);
    }
    expect((await attempt(`${line} more`)).stderr).toContain("different code");
    await writeFile(at("dir/a"), "A");
    expect((await attempt(line)).stderr).toContain("different files");
  },
);

test("a pipe that brings nothing replaces no value", async () => {
  const at = await folderWith();
  execFileSync("mkfifo", [at("pipe")]);
  const put = async (text: string) =>
    (
      await Promise.all([attempt(`data put ${at("pipe")} --replace`), writeFile(at("pipe"), text)])
    )[0].code;
  expect([await put(long), await put("")]).toEqual([0, 2]);
  expect(await skein("data get pipe -")).toBe(long);
});

test("a Python virtual environment is refused with a way that works", async () => {
  const at = await folderWith({ ".venv/pyvenv.cfg": "", ".venv/bin/activate": "" });
  await symlink("/usr/bin/python3", at(".venv/bin/python"));
  const { stderr } = await attempt(`run --dir ${at()} -- .venv/bin/python job.py`);
  expect(stderr.replace(/\s+/g, " ")).toMatch(/virtual environment.*uv run.*--exclude \.venv/);
});

test.each([
  "run -- sh -c 'cat package.json'",
  "run --gang 2 --needs cpu=0.1 -- cat package.json",
  "map --input - -- cat {.}.json",
])("a command that fails for want of a local file is told so once: %s", async (line) => {
  const { stderr } = await attempt(line, "package.a\npackage.b\n");
  expect(stderr.match(/empty directory.*package\.json/g)).toHaveLength(1);
});

test.each(["why", "task get"])("skein %s names the local file that was not sent", async (verb) => {
  const explain = async (flags: string) => {
    const job = (await skein(`run --detach ${flags} -- sh -c 'cat package.json; false'`)).trim();
    await attempt(`job get ${job} --wait`);
    return skein(`${verb} ${job}`);
  };
  expect(await explain("")).toMatch(/empty directory.*package\.json/);
  for (const flags of ["--in package.json", "--cwd ."])
    expect(await explain(flags)).not.toContain("empty directory");
});

test("an output that its owner may not read still comes home", async () => {
  const at = await folderWith();
  const script = "cd $SKEIN_OUT; mkdir d; echo x > d/f; chmod 0 d/f d";
  await skein(`run --out ${at()} -- sh -c '${script}'`);
  expect([await textOf(at("d/f")), (await stat(at("d/f"))).mode & 0o777]).toEqual(["x\n", 0o400]);
});
