import { execFileSync } from "node:child_process";
import { chmod, readdir, readFile, stat, symlink } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { packFolder } from "../lib/tar/pack.ts";
import { folderWith } from "./folder.fixture.ts";
import { pathBelow, saveFile } from "./save.ts";

async function* chunks(content: string | Uint8Array, error?: Error) {
  yield Buffer.from(content);
  if (error) throw error;
}

test("a file is replaced only by a complete one, and keeps its mode", async () => {
  const at = await folderWith({ a: "old" });
  await chmod(at("a"), 0o600);
  await expect(saveFile(chunks("ne", new Error("cut")), at("a"), false)).rejects.toThrow("cut");
  expect([await readdir(at()), await readFile(at("a"), "utf8")]).toEqual([["a"], "old"]);
  await saveFile(chunks("new"), at("a"), false);
  expect([await readdir(at()), await readFile(at("a"), "utf8")]).toEqual([["a"], "new"]);
  expect((await stat(at("a"))).mode & 0o777).toBe(0o600);
});

test("a pipe is written to, not replaced", async () => {
  const at = await folderWith();
  execFileSync("mkfifo", [at("pipe")]);
  const read = readFile(at("pipe"), "utf8");
  await saveFile(chunks("through"), at("pipe"), false);
  expect([(await stat(at("pipe"))).isFIFO(), await read]).toEqual([true, "through"]);
});

test("a folder is merged into an existing one, unless its archive is broken", async () => {
  const at = await folderWith({
    "from/d/a": "new",
    "from/z": "z".repeat(9_000),
    "to/d/a": "old",
    "to/d/b": "",
  });
  const archive = await buffer(packFolder(at("from")));
  await expect(saveFile(chunks(archive.subarray(0, 5_000)), at("to"), true)).rejects.toMatchObject({
    code: "invalid",
  });
  expect([await readdir(at("to")), await readFile(at("to/d/a"), "utf8")]).toEqual([["d"], "old"]);
  await saveFile(chunks(archive), at("to"), true);
  expect((await readdir(at("to"), { recursive: true })).sort()).toEqual(["d", "d/a", "d/b", "z"]);
  expect(await readFile(at("to/d/a"), "utf8")).toBe("new");
});

test("no link in the destination leads a write outside it", async () => {
  const at = await folderWith({
    "from/a": "new",
    "from/d/x": "new",
    "to/a": "old",
    "outside/x": "old",
  });
  await symlink(at("outside"), at("to/d"));
  await symlink(at("outside/x"), at("to/x"));
  await expect(saveFile(packFolder(at("from")), at("to"), true)).rejects.toThrow("is a link");
  await expect(pathBelow(at("to"), "d/x")).rejects.toThrow("is a link");
  await saveFile(chunks("new"), await pathBelow(at("to"), "x"), false);
  for (const name of ["outside/x", "to/a"]) expect(await readFile(at(name), "utf8")).toBe("old");
});

test("a name that leaves its folder or that no disk takes is refused", async () => {
  for (const name of ["../a", "a/../../b", "/a", "", ".", "a/", "a\0", "x".repeat(300)])
    await expect(pathBelow("out", name)).rejects.toThrow("is not a valid file name");
});
