import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkProjectDir, type ProjectDir } from "./project-dir.ts";

function project(...paths: readonly string[]) {
  const dir = mkdtempSync(join(tmpdir(), "skein-project-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const path of paths) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), "KEY=secret");
  }
  const usual = { dir, exclude: [], named: [], skipFolder: () => false, caller: "cli" } as const;
  return { dir, check: (more?: Partial<ProjectDir>) => checkProjectDir({ ...usual, ...more }) };
}

test.for([
  ...[".env", ".env.local", ".env.production", ".env-staging", ".ENV", ".env~", ".envrc"],
  ...["prod.env", "prod.env.bak", "skein.env", "apps/api/.env", ".env/production.env"],
])("%s is refused unless it is named or excluded", (path) => {
  const { dir, check } = project(path);
  expect(() => check()).toThrow(join(dir, path));
  expect(check({ exclude: path.split("/").slice(0, 1) }).included).toEqual([]);
  const named = [`${dir}/./${path}`];
  expect(check({ named }).included).toEqual(named);
});

test.for([
  ...[".env.example", ".env.local.sample", "example.env", ".env.dist", "jest.env.js", "env"],
  ...[".environment", ".env/pyvenv.cfg", "node_modules/psl/.env", ".git/.env"],
])("%s is not refused", (path) => {
  expect(project(path).check().included).toEqual([]);
});

test("a link is an env file by its own name", () => {
  const { dir, check } = project("config/secrets");
  symlinkSync("config/secrets", join(dir, ".env"));
  expect(() => check()).toThrow("an env file");
});

test("a refusal spells both remedies for all files that are left", () => {
  const { dir, check } = project(".env", "a b/.env", "prod.env");
  const named = [join(dir, "prod.env")];
  const flags = `To leave them out, add \`--exclude .env\`\nTo send them, add \`--in ${dir}/.env --in '${dir}/a b/.env'\``;
  expect(() => check({ named })).toThrow(expect.objectContaining({ hint: flags }));
  const hint = expect.stringContaining('`exclude: [".env"]`');
  expect(() => check({ named, caller: "sdk" })).toThrow(expect.objectContaining({ hint }));
});
