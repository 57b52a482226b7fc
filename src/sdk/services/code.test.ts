// What is sent as the code of a version, and what never is.

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rm, truncate, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { openSource } from "../../files/source.ts";
import { checkFolder, commandCode, moduleCode } from "./code.ts";

async function project(files: Readonly<Record<string, string>>): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), "skein-code-"));
  onTestFinished(() => rm(dir, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(dir, path)), { recursive: true });
    await writeFile(join(dir, path), text);
  }
  return dir;
}

async function packed(dir: string, npm = false, include: string[] = []) {
  const packing = await checkFolder(dir, { npm, include, caller: "sdk" });
  let text = "";
  const { code } = await commandCode(
    ["npm", "start"],
    { dir, npm },
    async (path, options) => {
      const bytes = await buffer((await openSource(path, options)).read());
      text = bytes.toString();
      const hash = createHash("sha256").update(bytes).digest("hex");
      return { hash, size: bytes.length, encoding: "tar", name: "any" };
    },
    packing,
  );
  return { code, text };
}

test("a folder is sent with its packages, and without any folder that holds a cluster's tokens", async () => {
  const dir = await project({
    "node_modules/express/index.js": "KEPT-1",
    "src/token": "KEPT-2",
    "src/workers/mail.js": "KEPT-3",
    ".git/config": "SECRET",
    ".skein/token": "SECRET",
    "deep/state/token": "SECRET",
    "deep/state/masters/m1/address": "SECRET",
    "of-a-worker/joined": "SECRET",
    "of-a-worker/workers/w1/spool.skein": "SECRET",
    "config/skein/film": "SECRET",
  });
  vi.stubEnv("XDG_CONFIG_HOME", join(dir, "config"));
  onTestFinished(() => void vi.unstubAllEnvs());
  const { text } = await packed(dir);
  expect(text.match(/KEPT-\d|SECRET/g)).toEqual(["KEPT-1", "KEPT-2", "KEPT-3"]);
  await expect(packed(join(dir, "deep/state"))).rejects.toThrow(/contains cluster tokens/);
});

test("the same files give the same code, wherever and whenever they were written", async () => {
  const one = await project({ "a.js": "1", ".skein/journal.db": "early" });
  const other = await project({ "a.js": "1", ".skein/journal.db": "late" });
  await utimes(join(other, "a.js"), 1, 1);
  const { code } = await packed(one);
  expect((await packed(other)).code).toEqual(code);
  await writeFile(join(other, "a.js"), "2");
  expect((await packed(other)).code).not.toEqual(code);
});

test("an env file is sent only if it is included", async () => {
  const dir = await project({ "api/.env": "KEPT", "a.js": "" });
  await expect(packed(dir)).rejects.toThrow("contains an env file");
  const include = [join(dir, "api/.env")];
  expect((await packed(dir, false, include)).text).toContain("KEPT");
  await expect(packed(dir, false, [...include, "a.js"])).rejects.toThrow("not an env file");
});

test("a module is bundled but not run, even if it exports nothing", async () => {
  const dir = await project({});
  const mark = join(dir, "ran");
  const file = join(dir, "server.ts");
  await writeFile(file, `require("node:fs").writeFileSync(${JSON.stringify(mark)}, "");`);
  expect((await moduleCode(file)).code.kind).toBe("function");
  expect(existsSync(mark)).toBe(false);
});

test("with npm, a folder is sent without its packages and its .npmrc", async () => {
  const files = { "node_modules/a/a.js": "LEFT", ".npmrc": "LEFT", ".next/node_modules/b": "KEPT" };
  const { text } = await packed(await project(files), true);
  expect(text.match(/KEPT|LEFT/g)).toEqual(["KEPT"]);
});

test.each([
  ["node_modules/a/large", expect.stringContaining("--npm")],
  ["film.mp4", undefined],
])("only a large node_modules gets the hint at --npm: %s", async (path, hint) => {
  const dir = await project({ "package.json": "{}", "node_modules/a/a.js": "", [path]: "" });
  await truncate(join(dir, path), 60e6);
  const put = async () => ({ hash: "", size: 60e6, encoding: "tar", name: "." }) as const;
  expect((await commandCode(["npm"], { dir }, put, {})).hint).toEqual(hint);
});
