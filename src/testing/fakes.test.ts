import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { StoredFile, type Skein } from "../sdk/index.ts";
import { fakeCommandResult, fakeTaskContext } from "./index.ts";

test("a fake context takes the members that it is given, and has the others", async () => {
  const ctx = fakeTaskContext({ attempt: 2, setup: { model: "small" } });
  expect({ ...ctx }).toMatchObject({ attempt: 2, task: 0, setup: { model: "small" } });
  expect([ctx.gang.size, ctx.signal.aborted, await ctx.kept("a")]).toEqual([1, false, undefined]);
  expect(() => ctx.skein).toThrow("has no cluster");
  const skein = {} as Skein;
  expect(fakeTaskContext({ skein }).skein).toBe(skein);
});

test("a fake context stores files and saves, and a save is a copy", async () => {
  const { put, checkpoint, lastCheckpoint } = fakeTaskContext();
  expect(await lastCheckpoint()).toBeUndefined();
  const value = { seen: new Set([1]), file: await put("hello", { name: "a.txt" }) };
  await checkpoint(3, value);
  value.seen.add(2);
  const found = await lastCheckpoint<typeof value>();
  expect(found).toMatchObject({ step: 3, value: { seen: new Set([1]) } });
  expect(await found?.value.file.slice(1, 3).text()).toBe("el");
  expect(await readFile(await value.file.path(), "utf8")).toBe("hello");
  await expect(checkpoint(4, { page: Promise.resolve() })).rejects.toThrow("it is a Promise");
});

test("the outputs of a fake command are stored files", async () => {
  const { outputs, ...rest } = fakeCommandResult({ stdout: "ok", outputs: { "a.txt": "hi" } });
  expect(rest).toEqual({ exitCode: 0, stdout: "ok" });
  expect(outputs["a.txt"]).toBeInstanceOf(StoredFile);
  expect(outputs["a.txt"]).toMatchObject({ name: "a.txt", size: 2, encoding: "bytes" });
  expect(await outputs["a.txt"]?.text()).toBe("hi");
});
