import {
  existsSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  cpSync,
  writeFileSync,
} from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { openCacheFolder } from "./cache-folder.ts";

const url = "postgres://db.invalid/app";
let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "skein-caches-"));
  for (const name of ["TMPDIR", "TEMP"]) vi.stubEnv(name, root);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

/** A killed master leaves its files, but no lock. */
function leaveBehind(given: string | undefined, name: string): string {
  using folder = openCacheFolder(given, url);
  cpSync(folder.data, join(root, name), { recursive: true });
  return join(root, name);
}

test("a start removes the temporary folder of a killed master, but not that of a running one", () => {
  using running = openCacheFolder(undefined, url);
  const killed = leaveBehind(undefined, "skein-master-cache-killed");
  using _next = openCacheFolder(undefined, url);
  expect([running.data, killed].map(existsSync)).toEqual([true, false]);
});

test("a directory that was given is never removed, whatever its name", () => {
  const given = leaveBehind(join(root, "given"), "skein-master-cache-1");
  using _next = openCacheFolder(undefined, url);
  expect(existsSync(given)).toBe(true);
});

test("a link is not followed", () => {
  const link = join(root, "skein-master-cache-link");
  symlinkSync(leaveBehind(undefined, "target"), link, "junction");
  const files = readdirSync(link);
  using _next = openCacheFolder(undefined, url);
  expect(readdirSync(link)).toEqual(files);
});

test.each([
  ["names a pid that is in use again", `${process.pid} ${hostname()}\n`],
  ["is empty", ""],
])("a folder from before a reboot is removed although its owner's file %s", (_, text) => {
  const left = leaveBehind(undefined, "skein-master-cache-rebooted");
  writeFileSync(join(left, "temporary"), text);
  openCacheFolder(undefined, url)[Symbol.dispose]();
  expect(readdirSync(root)).toEqual([]);
});

test("masters that share a directory get different ids, and a successor gets a free one", () => {
  const first = openCacheFolder(root, url);
  using second = openCacheFolder(root, url);
  first[Symbol.dispose]();
  using successor = openCacheFolder(root, url);
  expect([second.id, successor.id]).toEqual([`${first.id}-2`, first.id]);
});
