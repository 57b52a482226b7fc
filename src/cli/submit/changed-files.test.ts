// The tests play the worker, and the tasks and the user who change files.

import { appendFileSync, chmodSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { fileRecorder } from "../../files/named/record-files.ts";
import { wrapLine } from "../../text/shell/strict-bash.ts";
import { ChangedFiles } from "./changed-files.ts";

const names = ["fit.py", "1.in", "2.in", "ref", "my ref", "log", "sub/data", "bin/tool"];

/** A string is a line, in which $_1 is the input. */
async function mapOf(command: string | string[], env = {}) {
  const at = await folderWith(Object.fromEntries(names.map((name) => [name, "old"])));
  writeFileSync(at("bin/tool"), "#!/bin/sh");
  chmodSync(at("bin/tool"), 0o755);
  const argv = typeof command === "string" ? wrapLine(command, { known: [""] }) : command;
  const code = { argv, env, cwd: at() };
  const variables = { PATH: at("bin"), HOME: at(), DATA: at("sub") };
  const record = fileRecorder(code);
  const check = new ChangedFiles(code, variables);
  const succeed = (input: number, work = () => {}) => {
    const ended = record(String(input), variables);
    work();
    const named = ended();
    if (!named) throw new Error("the task has no record");
    check.addResult(named);
    return named;
  };
  return { at, succeed, check };
}

test.each<[string | string[], string, string?]>([
  [["python", "fit.py"], "fit.py"],
  [["cat", "{}.in"], "1.in"],
  [["x", "--ref=my ref"], "my ref"],
  [["x", "-1", "ref,{}.in"], "1.in"],
  [["sh", "-c", "wc <'my ref'|sort"], "my ref"],
  [["tool"], "bin/tool", "tool"],
  ['echo "$(cat "$_1".in)"', "1.in"],
  ["wc<my\\ ref", "my ref"],
  ["cd sub && cat data", "sub/data"],
  ["cat ~/ref", "ref", "~/ref"],
  ['cat "$DATA/data"', "sub/data", "$DATA/data"],
])("%j names %s", async (command, file, shown = file) => {
  const { at, succeed, check } = await mapOf(command);
  expect(JSON.stringify(succeed(1))).not.toContain(at());
  expect(check.names()).toEqual([]);
  appendFileSync(at(file), " new");
  expect(check.names()).toEqual([shown]);
});

test("a value of --env names a file", async () => {
  const { at, succeed, check } = await mapOf(["x"], { REF: "ref" });
  succeed(1);
  rmSync(at("ref"));
  expect(check.names()).toEqual(["ref"]);
});

test("a touch is no change, but an edit that keeps the size and the time is", async () => {
  const { at, succeed, check } = await mapOf(["cat", "ref"]);
  utimesSync(at("ref"), 1, 1);
  const { ctimeMs } = statSync(at("ref"));
  succeed(1);
  utimesSync(at("ref"), 2, 2);
  expect(check.names()).toEqual([]);
  writeFileSync(at("ref"), "new");
  do utimesSync(at("ref"), 1, 1);
  while (statSync(at("ref")).ctimeMs === ctimeMs);
  expect(check.names()).toEqual(["ref"]);
});

test("a task may change, create and delete its own files, but the user may not undo that", async () => {
  const { at, succeed, check } = await mapOf(["x", "{}.in", "{}.out"]);
  succeed(1, () => writeFileSync(at("1.in"), "edited"));
  succeed(2, () => {
    rmSync(at("2.in"));
    writeFileSync(at("2.out"), "");
  });
  expect(check.names()).toEqual([]);
  for (const name of ["1.in", "2.in"]) writeFileSync(at(name), "old");
  rmSync(at("2.out"));
  expect(check.names()).toEqual(["1.in", "2.in", "2.out"]);
});

test.each([
  ["x >> log", ""],
  ["x --log log", "first"],
])("any task of `%s` may write the log until the job ends", async (line, first) => {
  const { at, succeed, check } = await mapOf(line);
  succeed(1, () => void (first && appendFileSync(at("log"), first)));
  succeed(2, () => appendFileSync(at("log"), "second"));
  appendFileSync(at("log"), "from a task that failed");
  check.addJob(0);
  expect(check.names()).toEqual(["log"]);
  check.addJob(null);
  expect(check.names()).toEqual([]);
  rmSync(at("log"));
  expect(check.names()).toEqual(["log"]);
});

test("an edit during a task is the user's if the file is a script, or if another task only read it", async () => {
  const { at, succeed, check } = await mapOf(["python", "fit.py", "ref"]);
  check.addJob(null);
  succeed(1, () => ["fit.py", "ref"].forEach((name) => appendFileSync(at(name), " new")));
  expect(check.names()).toEqual(["fit.py"]);
  succeed(2);
  appendFileSync(at("ref"), " newer");
  expect(check.names()).toEqual(["fit.py", "ref"]);
});

test("a result without a record is stale if its files are newer", async () => {
  const { check } = await mapOf('python fit.py "$_1".in >> log');
  const later = Date.now() + 60_000;
  check.addJob(null);
  check.addUnrecorded("1", [later, later]);
  expect(check.names()).toEqual([]);
  check.addUnrecorded("1", [0, later]);
  expect(check.names()).toEqual(["fit.py"]);
  check.addUnrecorded("2", [0, 0]);
  expect(check.names()).toEqual(["fit.py", "2.in"]);
});
