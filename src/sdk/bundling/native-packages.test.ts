// Which packages and files leave a bundle, and what their layers hold.

import { symlinkSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import type { LayerPlan } from "../environments/layer-plan.ts";
import { npmLayer } from "../environments/npm.ts";
import { checkCacheable } from "../submit/task-code.ts";
import { bundleFile, bundleTask } from "./bundle.ts";
import { loadTasks } from "./load-tasks.ts";

type Files = Record<string, string | object>;

const dependencies = { pic: "^1" };
const setting = (skein: object) => ({ "package.json": { dependencies, skein } });
const listed = setting({ install: ["pic"] });
const locked = (pic: object, more = {}) => ({
  "package-lock.json": {
    packages: { "": { dependencies }, "node_modules/pic": { version: "1.0.0", ...pic }, ...more },
  },
});
const gyp = { "node_modules/pic/binding.gyp": "" };
const failsInBundle = {
  "node_modules/pic/index.js": 'require("fs").statSync(__dirname + "/index.js");',
};

function project(files: Files) {
  const all = Object.entries({
    ...setting({}),
    "main.ts":
      'import "pic"; import { defineTask } from "skein"; export const t = defineTask({ name: "t", run: () => 1 });',
    "node_modules/pic/package.json": { version: "1.0.0" },
    "node_modules/pic/index.js": "exports.a = 1;",
    ...files,
  });
  return folderWith(
    Object.fromEntries(
      all.map(([name, one]) => [name, typeof one === "string" ? one : JSON.stringify(one)]),
    ),
  );
}

const bundleOf = async (files: Files) => bundleFile((await project(files))("main.ts"));
const loaded = async (files: Files) =>
  Promise.all([...(await loadTasks((await project(files))("main.ts"))).values()].map(bundleTask));
const sent = (layer?: LayerPlan) =>
  layer?.files.map((file) =>
    "source" in file && typeof file.source === "string" ? JSON.parse(file.source) : file,
  );

test("a native package that works in a bundle stays there, and unused settings change no byte", async () => {
  const files = {
    ...gyp,
    "main.ts": 'export { a } from "pic";',
    "node_modules/pic/index.js": "exports.a = __dirname;",
  };
  // The bundler gave this hash before it knew layers.
  const before = {
    hash: "5b56c60463947e5bbf0990a3392c62d0e62bdf14a973234bd74398e76e89f735",
    layers: [],
  };
  expect(await bundleOf(files)).toMatchObject(before);
  expect(
    await bundleOf({ ...files, ...setting({ install: ["other"], files: ["main.ts"] }) }),
  ).toMatchObject(before);
  expect(await loaded(gyp)).toMatchObject([{ layers: [] }]);
});

test.each<[string, Files]>([
  ["binding.gyp", gyp],
  ["an addon", { "node_modules/pic/build/a.node": "" }],
  [
    "platforms",
    {
      "node_modules/pic/package.json": {
        version: "1.0.0",
        optionalDependencies: { "pic-linux-x64": "1" },
      },
    },
  ],
  [
    "code that cannot be bundled",
    { ...gyp, "node_modules/pic/index.js": 'exports.f = () => require("absent");' },
  ],
])(
  "the second try gives the bundle of the setting that it prints, for a package with %s",
  async (_, files) => {
    using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    const { hash } = await bundleOf(listed);
    expect(await loaded({ ...failsInBundle, ...files })).toMatchObject([
      { hash, layers: [{ name: "npm" }] },
    ]);
    expect(warn.mock.calls[0]?.[0]).toContain('"skein": { "install": ["pic"] }');
  },
);

test("the first error stands if the second try fails too, or is refused", async () => {
  const message = expect.stringContaining("ENOENT");
  const files = { ...gyp, ...failsInBundle };
  await expect(
    loaded({ ...files, "main.ts": 'import "pic"; throw new Error("second");' }),
  ).rejects.toMatchObject({ message });
  await expect(loaded({ ...files, ...locked({ version: "1.1.0" }) })).rejects.toMatchObject({
    message,
    hint: expect.stringContaining("is out of sync"),
  });
});

test("a project that Windows has saved gives the same layers, and so does a patch of another package", async () => {
  const files = { ...listed, ...locked({}) };
  const saved = Object.entries(files).map(([name, one]) => [
    name,
    `\ufeff${JSON.stringify(one, null, 2).replaceAll("\n", "\r\n")}`,
  ]);
  const { layers } = await bundleOf({
    ...Object.fromEntries(saved),
    "patches/epic+1.0.0.patch": "",
  });
  expect(layers.map(sent)).toEqual((await bundleOf(files)).layers.map(sent));
});

test("a script that begins with #! finds its packages and files", async () => {
  const bundles = await loaded({
    ...setting({ install: ["pic"], files: ["main.ts"] }),
    "main.ts": `#!/usr/bin/env node
      import "pic"; import fs from "node:fs"; import { defineTask } from "skein";
      fs.statSync(__dirname + "/main.ts");
      export const t = defineTask({ name: "t", run: () => 1 });`,
  });
  expect(bundles).toMatchObject([{ layers: [{ name: "npm" }, { name: "files" }] }]);
});

const withFiles = (path: string) => ({
  ...setting({ files: [path] }),
  "main.ts": "export default __dirname;",
});
const address = "https://me:sesame@registry.invalid/pic.tgz";
const asking = (pic: string) => ({
  "package.json": { ...listed["package.json"], dependencies: { pic } },
});
test.each<[string, Files]>([
  ["it has pic 1.1.0, but 1.0.0 is installed", locked({ version: "1.1.0" })],
  ["requires a different version of pic", { ...locked({}), ...asking("^2") }],
  ["it lacks gone", locked({ dependencies: { gone: "1" } })],
  ["is not valid JSON", { "package-lock.json": "<<< sesame" }],
  ["package.json is not valid JSON", { "package.json": "<<< sesame" }],
  ["local patch", { "patches/pic+1.0.0.patch": "" }],
  ["local patch", { ...locked({}), "patches/wrap++pic+1.0.0+001+fix.patch": "" }],
  ["local path", locked({ link: true })],
  ["local path", locked({ resolved: "file:pic.tgz" })],
  ["local path", asking("workspace:*")],
  ["password", locked({ resolved: address })],
  ["password", asking(address)],
  ["lists pci, which is not installed", setting({ install: ["pic", "pci"] })],
  ["not a list of packages", setting({ install: ["../pic"] })],
  ["skein.install and skein.external", setting({ install: ["pic"], external: ["pic"] })],
  [
    "imports pic 1.0.0 and 2.0.0",
    {
      "main.ts": 'import "pic"; import "wrap";',
      "node_modules/wrap/index.js": 'require("pic");',
      "node_modules/wrap/node_modules/pic/package.json": { version: "2.0.0" },
    },
  ],
  ["does not exist", withFiles("absent")],
  ["not inside the project", withFiles("..")],
  ["is a glob pattern", withFiles("*.html")],
  ["never sent", withFiles(".npmrc")],
])("a project is refused before any upload: %s", async (text, files) => {
  const bundle = bundleOf({ ...listed, ...files });
  await expect(bundle).rejects.toMatchObject({
    code: "invalid",
    message: expect.stringContaining(text),
  });
  await expect(bundle).rejects.not.toThrow("sesame");
});

test("the cut lockfile keeps other platforms, and nothing else of the project", async () => {
  const lock = locked(
    { dev: true, optionalDependencies: { mac: "^2" } },
    {
      "node_modules/mac": { version: "2.1.0", os: ["darwin"], integrity: "sha512-a" },
      "node_modules/other": { resolved: address },
    },
  );
  const files = sent(npmLayer((await project({ ...lock, ".npmrc": "sesame" }))()));
  const root = { dependencies: { pic: "1.0.0" }, optionalDependencies: {} };
  const packages = {
    "": root,
    "node_modules/pic": {
      version: "1.0.0",
      dependencies: {},
      optionalDependencies: { mac: "2.1.0" },
    },
    "node_modules/mac": expect.objectContaining({ optional: true, integrity: "sha512-a" }),
  };
  expect(files).toEqual([root, { lockfileVersion: 3, packages }]);
});

test("under pnpm, a package that only another one imports is pinned with all that it needs", async () => {
  const store = "node_modules/.pnpm/wrap@1/node_modules";
  const at = await project({
    ...setting({ install: ["deep"] }),
    "main.ts": 'import "wrap";',
    [`${store}/wrap/index.js`]: 'require("deep");',
    [`${store}/wrap/package.json`]: {},
    [`${store}/deep/package.json`]: { name: "real", version: "3.0.0", dependencies },
  });
  symlinkSync(at(`${store}/wrap`), at("node_modules/wrap"));
  expect(sent((await bundleFile(at("main.ts"))).layers[0])).toMatchObject([
    { dependencies: { deep: "npm:real@3.0.0" }, overrides: { pic: "1.0.0" } },
  ]);
});

test("an update of an external package, or of its dependency, changes the bundle's hash", async () => {
  const at = await project({
    ...setting({ external: ["pic"] }),
    "node_modules/pic/package.json": { version: "1.0.0", dependencies: { zip: "*" } },
    "node_modules/zip/package.json": { version: "1.0.0" },
  });
  const hashes = new Set<string>();
  for (const [i, [file, text]] of [
    ["unrelated", ""],
    ["zip/package.json", '{"version": "1.0.1"}'],
    ["pic/package.json", '{"version": "2.0.0"}'],
    ["pic/index.js", "exports.a = 2;"],
  ].entries()) {
    writeFileSync(at(`node_modules/${file}`), text ?? "");
    const bundle = await bundleFile(at("main.ts"));
    expect(bundle.untracked).toEqual({ linked: [], absent: [] });
    expect(hashes.add(bundle.hash).size).toBe(i + 1);
  }
});

test("an external package that is linked or missing is untracked, and the cache refuses the former", async () => {
  const at = await project({
    ...setting({ external: ["own", "absent"] }),
    "main.ts": 'import "own"; import "absent";',
    "packages/own/index.js": "",
  });
  symlinkSync(at("packages/own"), at("node_modules/own"));
  const { untracked } = await bundleFile(at("main.ts"));
  expect(untracked).toEqual({ linked: ["own"], absent: ["absent"] });
  const code = { code: undefined, bundle: new Map(), untracked };
  expect(() => checkCacheable(code)).toThrow("linked package: own");
});

const settings = (more: object) => ({ "package.json": { dependencies, ...more } });
test.each<[string, Files, object | undefined, boolean]>([
  ["nothing", {}, { pic: true }, true],
  ["npm", settings({ allowScripts: { zip: true } }), undefined, false],
  ["pnpm", settings({ pnpm: { onlyBuiltDependencies: ["zip@1.0.0"] } }), { zip: true }, false],
  ["Bun", settings({ trustedDependencies: ["zip"] }), { zip: true }, false],
  ["Yarn", settings({ dependenciesMeta: { zip: { built: true } } }), { zip: true }, false],
  [
    "a list in YAML",
    {
      "pnpm-workspace.yaml":
        "onlyBuiltDependencies:\r\n  # ours\r\n- 'zip'\r\npackages:\r\n  - pic",
    },
    { zip: true },
    false,
  ],
  [
    "a map in YAML",
    { "pnpm-workspace.yaml": 'allowBuilds:\n  pic: false\n\n  "zip": true # ours\n' },
    { zip: true },
    false,
  ],
])(
  "the install scripts that are approved by %s reach the worker's npm",
  async (_, files, approved, warns) => {
    const at = await project({
      "node_modules/pic/package.json": {
        version: "1.0.0",
        dependencies: { zip: "1" },
        scripts: { install: "make" },
      },
      "node_modules/zip/package.json": { version: "1.0.0" },
      "node_modules/zip/binding.gyp": "",
      ...files,
    });
    const layer = npmLayer(at(), ["pic"]);
    expect(sent(layer)?.[1]).toEqual(approved);
    expect(layer.prepare?.[2]?.includes("skips the install scripts of zip.")).toBe(warns);
  },
);
