// A launcher does not take another program for its master, whatever the record says.

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { takeFileLock } from "../../../src/lib/files/file-lock.ts";
import { birthOf } from "../../../src/lib/own-process.ts";
import { recordFile, runningLaunched, stopLaunched } from "../../../src/cli/launcher/launched.ts";

let dir: string;
let unrelated: ChildProcess;
let pid: number;

beforeEach(() => {
  dir = realpathSync(mkdtempSync(join(tmpdir(), "skein-launched-")));
  for (const name of ["launcher", "masters/m1"]) mkdirSync(join(dir, name), { recursive: true });
  unrelated = spawn("cat");
  pid = unrelated.pid ?? NaN;
});
afterEach(() => {
  unrelated.kill();
  rmSync(dir, { recursive: true });
});

function record(fields: object): void {
  writeFileSync(
    recordFile(dir),
    JSON.stringify({ pid, birth: "  ", dir, version: "0.8.0", ...fields }),
  );
}

function holdLock() {
  const lock = takeFileLock(join(dir, "masters/m1/lock"));
  if (!lock.taken) throw new Error("the lock is held");
  onTestFinished(() => lock.release());
  return lock;
}

test.each<[string, () => object]>([
  ["a blank birth", () => ({})],
  ["no birth", () => ({ birth: undefined })],
  ["the birth of another program", () => ({ birth: birthOf(pid) })],
  ["pid 0", () => ({ pid: 0 })],
  ["pid 1", () => ({ pid: 1 })],
  ["pid -1", () => ({ pid: -1 })],
  ["a string as its pid", () => ({ pid: String(pid) })],
])("a record with %s names no master, even while another process holds the lock", (_, fields) => {
  record(fields());
  expect(runningLaunched(dir)).toBeUndefined();
  holdLock();
  expect(runningLaunched(dir)).toBeUndefined();
});

test.each(["", "null", "7", "{"])("the record %j names no master", (text) => {
  writeFileSync(recordFile(dir), text);
  expect(runningLaunched(dir)).toBeUndefined();
});

test("a process that the record and the lock both name is asked to stop, but not signaled", async () => {
  const lock = holdLock();
  record({});
  writeFileSync(join(dir, "masters/m1/lock"), `${pid} ${hostname()}\n`);
  const stopped = stopLaunched(runningLaunched(dir) ?? expect.unreachable());
  const asked: unknown = JSON.parse(readFileSync(recordFile(dir), "utf8"));
  expect(asked).toEqual({ stop: pid, birth: "  ", dir, version: "0.8.0" });
  lock.release();
  unrelated.stdin?.end();
  expect(await once(unrelated, "exit")).toEqual([0, null]);
  await stopped;
});
