// skein data, --in, --out, --dir and --scratch against a real cluster.

import { chmod, readdir, readFile, symlink } from "node:fs/promises";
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
  await skein(`data put - --name '${name}'`, `${long}!`);
  expect(await skein(`data list '${name}'`)).toContain("worker-1");
  expect((await attempt(`data put - --name '${name}'`)).stderr).toContain("Stdin was empty");
  await skein(`data rm --dry-run '${name}'`);
  expect(await skein(`data get '${name}' -`)).toBe(`${long}!`);
  await skein(`data rm '${name}'`);
  for (const verb of ["get", "list", "rm"])
    expect((await attempt(`data ${verb} '${name}'`)).code).toBe(3);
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
  expect(paths).toEqual([at("clip.mov"), at("clip-2.mov"), at("clip.mov")]);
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
  const at = await folderWith({ a: "1", ".env": "", ".git/HEAD": "" });
  for (let i = 0; i < 2; i++)
    expect(await skein(`run --dir ${at()} -- sh -c 'echo 2 >> a; cat a; LC_ALL=C ls -A'`)).toBe(
      "12\n.env\na\n",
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
