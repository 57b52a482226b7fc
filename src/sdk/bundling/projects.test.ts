// What becomes of a project's packages, files and settings in its bundle.

import { execFileSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { withFoundPackages } from "../../files/bundle-packages.ts";
import { folderWith } from "../../files/folder.fixture.ts";
import { bundleHint } from "../../files/bundle-hint.ts";
import { bundleFile } from "./bundle.ts";

type At = (name?: string) => string;

const listing = (...names: string[]) =>
  JSON.stringify({ type: "module", skein: { external: names } });

/** Bundles app/main.ts now. The returned function loads it as a worker does, and gives its default export. */
async function bundled(at: At): Promise<() => unknown> {
  const { bytes, hash } = await bundleFile(at("app/main.ts"));
  writeFileSync(at(`${hash}.mjs`), bytes);
  return () => {
    const file = withFoundPackages(at(`${hash}.mjs`), at("slot"));
    const script = `console.log(JSON.stringify((await import(${JSON.stringify(file)})).default))`;
    return JSON.parse(
      execFileSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" }),
    );
  };
}

async function warningsOf(files: Readonly<Record<string, string>>): Promise<string> {
  const at = await folderWith(files);
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  await bundleFile(at("main.ts"));
  return warn.mock.calls.map(([text]) => String(text).replace(`${at()}/`, "")).join("\n");
}

test("an edit of an imported file gives a new bundle", async () => {
  const at = await folderWith({
    "main.ts": 'export * from "./a.ts";',
    "a.ts": "export const a = 1;",
  });
  const first = await bundleFile(at("main.ts"));
  writeFileSync(at("a.ts"), "export const a = 2;");
  expect((await bundleFile(at("main.ts"))).hash).not.toBe(first.hash);
});

test("an external package is found by its name after an update, and in a project elsewhere", async () => {
  const store = (version: number) => `app/node_modules/.pnpm/pic@${version}/node_modules/pic`;
  const version = (n: number) => ({
    [`${store(n)}/package.json`]: `{ "exports": { ".": { "import": "./${n}.mjs" }, "./sub": "./${n}.cjs" } }`,
    [`${store(n)}/${n}.mjs`]: `export const main = ${n};`,
    [`${store(n)}/${n}.cjs`]: `module.exports = ${n};`,
  });
  const at = await folderWith({
    ...version(1),
    ...version(2),
    "app/package.json": listing("pic"),
    "app/main.ts": 'import { main } from "pic"; export default [main, require("pic/sub")];',
  });
  symlinkSync(at(store(1)), at("app/node_modules/pic"));
  const load = await bundled(at);
  expect(load()).toEqual([1, 1]);
  rmSync(at(store(1)), { recursive: true });
  rmSync(at("app/node_modules/pic"));
  symlinkSync(".pnpm/pic@2/node_modules/pic", at("app/node_modules/pic"));
  expect(load()).toEqual([2, 2]);
  renameSync(at("app"), at("elsewhere"));
  vi.stubEnv("PWD", at("elsewhere"));
  expect(load()).toEqual([2, 2]);
  vi.unstubAllEnvs();
});

test("an optional external package need not be installed, and is used where it is", async () => {
  const at = await folderWith({
    "app/package.json": "{}",
    "app/node_modules/driver/index.js":
      'exports.open = (wanted) => wanted ? require("oracle") : "pg";',
  });
  writeFileSync(
    at("app/main.ts"),
    `import { open } from "driver"; import { existsSync } from "node:fs";
    export default open(existsSync(${JSON.stringify(at("app/node_modules/oracle"))}));`,
  );
  await expect(bundled(at)).rejects.toMatchObject({
    hint: expect.stringMatching(/skein.external.*oracle/),
  });
  writeFileSync(at("app/package.json"), listing("oracle"));
  const load = await bundled(at);
  expect(load()).toBe("pg");
  mkdirSync(at("app/node_modules/oracle"));
  writeFileSync(at("app/node_modules/oracle/index.js"), 'module.exports = "oracle";');
  expect(load()).toBe("oracle");
});

test("a .wasm file is imported as its bytes, and a listed package can be loaded with createRequire", async () => {
  const at = await folderWith({
    "app/package.json": listing("tiny"),
    "app/add.wasm": "\0asm\x01\0\0\0",
    "app/node_modules/tiny/index.js": "module.exports = 42;",
    "app/main.ts": `import bytes from "./add.wasm"; import { createRequire } from "node:module";
      export default [WebAssembly.validate(bytes), createRequire(import.meta.url)("tiny")];`,
  });
  expect((await bundled(at))()).toEqual([true, 42]);
});

const withRequire =
  'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';
test.each([
  ['export default new URL("./a.txt", import.meta.url);', /^main.ts reads a file .*a\.txt/],
  ["export default `${import.meta.dirname}/a.txt`;", /^main.ts reads a file/],
  ["export default `${__dirname}/a.txt`;", /__dirname/],
  [`${withRequire} export default require("./a.json");`, /reads a file .*a\.json/],
  [`${withRequire} export default require("tiny");`, /loads "tiny" with createRequire/],
  [`${withRequire} export default [require("fs"), import.meta.url];`, /^$/],
])("code that would fail on a worker gets a warning: %s", async (code, warning) => {
  expect(await warningsOf({ "main.ts": code })).toMatch(warning);
});

test("decorators are refused if they should have metadata, which a bundle would lack", async () => {
  const filesWith = (option: string) => ({
    "base.json": `{ "compilerOptions": { ${option}\n "experimentalDecorators": true } }`,
    "tsconfig.json": '{ "extends": "./base" }',
    "main.ts": "const mark = (c: unknown) => {}; @mark export class A {}",
  });
  const option = '"emitDecoratorMetadata": true,';
  await expect(warningsOf(filesWith(option))).rejects.toThrow(/sets emitDecoratorMetadata/);
  expect(await warningsOf(filesWith(`// ${option}`))).toBe("");
  const overridden =
    '{ "extends": "./base", "compilerOptions": { "emitDecoratorMetadata": false } }';
  expect(await warningsOf({ ...filesWith(option), "tsconfig.json": overridden })).toBe("");
});

const frame = (place: string) => `\n    at ${place}:1:1)`;
const inPackage = (name: string) =>
  frame(`f (/w/bundles/node_modules/.pnpm/x/node_modules/${name}/index.js`);
const inTask = frame("run (/w/bundles/tasks.ts");
test.each([
  ["no luck", "", inPackage("@a/pic") + frame("__require (file:///w/bundles/b.mjs"), '["@a/pic"]'],
  ["no bindings file", "", inPackage("bindings") + inPackage("db") + inTask, '["db"]'],
  ["open '/w/bundles/a.txt'", "ENOENT", inTask, "Files next to a module"],
  ["Cannot find module 'a'", "MODULE_NOT_FOUND", inTask, '"external"'],
  ["open '/data/a.txt'", "ENOENT", inPackage("fs-extra") + inTask, undefined],
  ["wrong input", "", inPackage("zod") + inTask, undefined],
  ["connection refused", "", inPackage("pg"), undefined],
])("an error gets a hint only if bundling has caused it: %s", (message, code, stack, hint) => {
  const error = Object.assign(new Error(message), { code, stack });
  expect(bundleHint(error, "/w/bundles/b.mjs")).toEqual(hint && expect.stringContaining(hint));
});
