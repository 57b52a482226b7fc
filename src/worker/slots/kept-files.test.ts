// What becomes of the files that a command writes.

import { mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, expect, test } from "vitest";
import { unpackFolder } from "../../lib/tar/unpack.ts";
import { excludeVariable, keptLevel, outMark } from "../../protocol/data/kept-files.ts";
import type { CommandCode } from "../../protocol/model.ts";
import type { HeldFiles } from "./executor.ts";
import { FakeStore, filesTrial } from "./files-trial.fixture.ts";

const store = new FakeStore();
const command = { argv: ["true"], env: {}, stdin: "none" } as const;
const trial = filesTrial(store, { command });
afterAll(() => trial[Symbol.asyncDispose]());

let jobs = 0;
function run(
  script: string,
  {
    input = null as unknown,
    featureLevel = keptLevel,
    code: more = {} as Partial<CommandCode>,
  } = {},
) {
  const code = { kind: "command", ...command, argv: ["sh", "-ec", script], ...more } as const;
  trial.job = { ...trial.job, id: String(++jobs).padStart(16, "0"), code, featureLevel };
  return trial.one(input);
}

async function filesOf(archive: { readonly hash: string } | undefined): Promise<string[]> {
  const folder = mkdtempSync(join(trial.dataDir, "unpacked-"));
  await unpackFolder(Readable.from([trial.payloads.get(archive?.hash ?? "")]), folder);
  return filesIn(folder);
}

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map(({ parentPath, name }) => join(parentPath, name).slice(folder.length + 1))
    .sort();
}

test("without files in $SKEIN_OUT, the created and changed files are the outputs", async () => {
  const set = store.folder("set", { path: "1", text: "a" }, { path: "2", text: "b" });
  const input = [set, store.file("moved", "c"), store.file("same", "d")];
  const script = "sed -i s/a/x/ set/1; touch set/3; mv moved old; touch locked; chmod 0 locked";
  const { value } = await run(script, { input });
  expect(Object.keys(value.outputs)).toEqual(["locked", "old", "set/1", "set/3"]);
  expect((await run("cat set/1 moved", { input })).value).toEqual({
    exitCode: 0,
    stdout: "ac",
    outputs: {},
  });
});

test("beside files in $SKEIN_OUT, the others are kept, but are not passed to the next command", async () => {
  const { value } = await run("touch $SKEIN_OUT/a sum; mkfifo pipe; ln -s /etc etc; ln -s sum in");
  expect(Object.keys(value.outputs)).toEqual(["a"]);
  expect(await filesOf(value.kept)).toEqual(["skipped.txt", "work/in", "work/sum"]);
  expect((await run("ls -A", { input: { ...value, outputs: {} } })).value.stdout).toBe("");
});

test("directories of tools are kept without being outputs, and scratch files are dropped", async () => {
  const script =
    "mkdir node_modules env __pycache__; touch a junk $TMPDIR/t node_modules/b env/pyvenv.cfg __pycache__/c";
  const { value } = await run(script, { code: { env: { [excludeVariable]: "other/junk" } } });
  expect(Object.keys(value.outputs)).toEqual(["a"]);
  expect(await filesOf(value.kept)).toEqual(["work/env/pyvenv.cfg", "work/node_modules/b"]);
});

test("a failure reports all its files beside its outcome", async () => {
  const { value, facts, payloads } = await run("touch a $SKEIN_OUT/a; exit 3");
  expect(value).toMatchObject({ message: "exit code 3", exitCode: 3 });
  expect(await filesOf(facts?.kept)).toEqual(["out/a", "work/a"]);
  expect(payloads).toEqual([facts?.kept?.hash]);
});

test("below the feature level for that, they stay on the worker, and the error says where", async () => {
  const { value, facts } = await run("echo precious > a; exit 3", { featureLevel: 11 });
  const [, place = ""] = /Its files are in (.*) on worker/.exec(value.message) ?? [];
  expect(readFileSync(join(place, "files.tar"), "utf8")).toContain("precious");
  expect(facts?.kept).toBeUndefined();
});

test("the files of a command that kills its slot stay on the worker", async () => {
  const { value } = await run("echo precious > a; kill -9 $PPID; sleep 5");
  const [, place = ""] = /Its files are in (.*) on worker/.exec(value.message) ?? [];
  expect(readFileSync(join(place, "work", "a"), "utf8")).toBe("precious\n");
});

test("those do not include its unchanged inputs or its scratch files", async () => {
  const set = store.folder("set", { path: "1", text: "a" }, { path: "2", text: "b" });
  const input = [set, store.file("same", "c")];
  const argv = ["sh", "-c", "sed -i s/a/x/ set/1; touch $TMPDIR/t; kill -9 $PPID; sleep 5"];
  await using own = filesTrial(store, { command: { ...command, argv } });
  const { value } = await own.one(input);
  const [, place = ""] = /Its files are in (.*) on worker/.exec(value.message) ?? [];
  expect(filesIn(place)).toEqual(["input.json", "work/set/1"]);
});

test("stored files stay on the worker until their outcome is recorded, and can then be kept", async () => {
  await using own = filesTrial(store, { command: { ...command, argv: ["touch", "a"] } });
  const held: HeldFiles[] = [];
  own.onFiles = (files) => void held.push(files);
  await own.one(null);
  await own.one(null);
  const taken = () =>
    readdirSync(join(own.dataDir, "slots")).filter((one) => one.startsWith("taken"));
  expect(taken()).toHaveLength(2);
  held[0]?.remove();
  held[1]?.keep();
  expect(taken()).toEqual([]);
  expect(filesIn(join(own.dataDir, "kept"))).toEqual([`${own.job.id}-1-1/out/a`]);
});

test("{out} leads to $SKEIN_OUT from a command's own directory", async () => {
  await using own = filesTrial(store, {
    command: { ...command, argv: ["touch", `${outMark}/a`], cwd: trial.dataDir },
  });
  expect(Object.keys((await own.one(null)).value.outputs)).toEqual(["a"]);
});
