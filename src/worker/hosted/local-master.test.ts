import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { findCli } from "./local-master.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "skein-bundled-"))));
afterEach(() => rmSync(dir, { recursive: true }));

function install(path: string, name: string): string {
  mkdirSync(join(dir, path, "dist/cli"), { recursive: true });
  writeFileSync(join(dir, path, "package.json"), JSON.stringify({ name }));
  writeFileSync(join(dir, path, "dist/cli/main.js"), "");
  return join(dir, path, "dist/cli/main.js");
}

test("a bundle finds the package above it, and not the application's own CLI", () => {
  const cli = install("node_modules/skein", "skein");
  install("apps/web", "web");
  expect(findCli([undefined, join(dir, "apps/web/.next/server/chunks/1.js")])).toBe(cli);
});

test("the package that contains the caller is preferred, under whatever name it is installed", () => {
  install("node_modules/skein", "skein");
  const cli = install("node_modules/jobs", "skein");
  expect(findCli([join(dir, "node_modules/jobs/dist/worker/index.js"), dir])).toBe(cli);
});

test("a build that has copied only a part of the package is told what to install", () => {
  rmSync(install("node_modules/skein", "skein"));
  expect(() => findCli([dir])).toThrow(
    expect.objectContaining({
      code: "invalid",
      message: expect.stringContaining(dir),
      hint: expect.stringContaining("Install the package"),
    }),
  );
});
