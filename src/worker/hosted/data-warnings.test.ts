import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { dataWarnings, type Application } from "./data-warnings.ts";

const dir = realpathSync(mkdtempSync(join(tmpdir(), "skein-warnings-")));
afterAll(() => rmSync(dir, { recursive: true }));

const warnings = (dataDir: string, app: Partial<Application>) =>
  dataWarnings(dataDir, {
    env: {},
    isTest: false,
    script: undefined,
    cwd: "/",
    volatileName: () => undefined,
    ...app,
  }).join();

test("production is told of a folder inside its release", () => {
  const [inside, outside] = [join(dir, "1/.skein"), join(dir, "1-shared")];
  for (const folder of [inside, outside]) mkdirSync(folder, { recursive: true });
  writeFileSync(join(dir, "1/package.json"), "{}");
  symlinkSync(join(dir, "1"), join(dir, "current"));
  const env = { NODE_ENV: "production" };
  for (const app of [
    { cwd: join(dir, "current") },
    { script: join(dir, "current/dist/server.js") },
    { script: join(dir, "1/node_modules/next/bin.js"), cwd: dir },
  ]) {
    expect(warnings(inside, { ...app, env })).toContain(`inside the release ${join(dir, "1")}.`);
    expect(warnings(outside, { ...app, env })).toBe("");
    expect(warnings(inside, app)).toBe("");
  }
});

test.each(["tmpfs", "overlayfs"])("%s is reported, except in development and tests", (name) => {
  const told = (app: Partial<Application>) => warnings(dir, { ...app, volatileName: () => name });
  expect(told({})).toMatch(new RegExp(`${name}.*you can ignore this`));
  expect(told({ env: { NODE_ENV: "production" } })).toMatch(/volume( there)?\.$/);
  expect(told({ isTest: true })).toBe("");
  expect(told({ env: { NODE_ENV: "development" } })).toBe("");
});

test("a cluster's name is reported as unused", () => {
  const told = (name: string) => warnings(dir, { isTest: true, env: { SKEIN_CLUSTER: name } });
  expect(told("production")).toContain("SKEIN_CLUSTER is set");
  expect(told(" ")).toBe("");
});

test("a journal in the environment is reported as unused, without its password", () => {
  const text = warnings(dir, { isTest: true, env: { SKEIN_JOURNAL: "postgres://a:secret@db" } });
  expect(text).toContain("SKEIN_JOURNAL is set");
  expect(text).not.toContain("secret");
});
