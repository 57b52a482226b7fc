import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import { FakeStore } from "../files-trial.fixture.ts";
import { LocalInputs } from "./local-inputs.ts";
import { killLeftovers } from "./slot-folder.ts";

function setUp() {
  const dataDir = mkdtempSync(join(tmpdir(), "skein-inputs-"));
  const clock = new HandClock();
  const inputs = new LocalInputs({ dataDir, isSandboxed: false, clock, log: silentLog });
  const store = new FakeStore();
  onTestFinished(async () => {
    await inputs.close();
    rmSync(dataDir, { recursive: true });
  });
  const open = (file: FileRef, files = store.open()) => inputs.open(file, files);
  return { dataDir, store, open, set: store.folder("set", { path: "a" }) };
}

test("tasks that run at the same time share a folder, but not a small file", async () => {
  const { store, open, set } = setUp();
  const small = store.file("small", "1");
  await Promise.all([open(set), open(set), open(small), open(small)]);
  expect(store.needs.toSorted()).toEqual(["set", "small", "small"]);
});

test("a task gets its folder although the task that began to fetch it is cancelled", async () => {
  const { store, open, set } = setUp();
  const go = store.shut();
  const cancelled = store.open();
  const [first, second] = [open(set, cancelled), open(set)];
  cancelled.release();
  await expect(first).rejects.toThrow("released");
  go();
  expect(existsSync(join((await second).path, "a"))).toBe(true);
});

test("a folder to which a task has added a file stays with that task alone", async () => {
  const { open, set } = setUp();
  const first = await open(set);
  writeFileSync(join(first.path, "index"), "");
  const both = [first, await open(set)];
  expect(both.map(({ path }) => existsSync(join(path, "index")))).toEqual([true, false]);
});

test("many small inputs do not push out a data set, but one that needs the room does", async () => {
  const { store, open, set } = setUp();
  const unpacked = await open(set);
  unpacked.release();
  for (let i = 0; i < 100; i++) (await open(store.file("small", `${i}`))).release();
  expect(existsSync(unpacked.path)).toBe(true);
  await open({ ...store.file("huge", ""), size: 2 ** 50 });
  expect(existsSync(unpacked.path)).toBe(false);
});

test("a full disk means that the input cannot be had for now", async () => {
  const { store, open, set } = setUp();
  const need = () => Promise.reject(Object.assign(new Error("full"), { code: "ENOSPC" }));
  const opening = open(set, { ...store.open(), need });
  await expect(opening).rejects.toMatchObject({ name: "NoInputError", hash: set.hash });
  expect(existsSync((await open(set)).path)).toBe(true);
});

test("the next worker removes the inputs of one that died", async () => {
  const { dataDir, open, set } = setUp();
  const { path } = await open(set);
  killLeftovers(dataDir, silentLog);
  expect(existsSync(path)).toBe(false);
});

test("a change of a folder concerns only the tasks that shared it", async () => {
  const { open, set } = setUp();
  const alone = await open(set);
  writeFileSync(join(alone.path, "index"), "");
  expect(alone.hasChangedWhileShared(false)).toBe(false);
  alone.release();
  const both = [await open(set), await open(set)] as const;
  expect(both[0].hasChangedWhileShared(false)).toBe(false);
  writeFileSync(join(both[1].path, "index"), "");
  expect(both.map((input) => input.hasChangedWhileShared(false))).toEqual([true, true]);
});
