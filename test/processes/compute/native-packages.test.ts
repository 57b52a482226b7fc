// Real packages on workers that have an empty home, and cannot see the submitter's projects.

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { maySandbox } from "../../tools/sandbox.ts";
import { linkSkein, registryEnv } from "../../tools/frameworks.ts";
import { registryToken, startRegistry } from "../../tools/npm-registry.ts";
import { skipBecause } from "../../tools/skips.ts";
import { Terminal } from "../../tools/terminal.ts";
import { endProcess } from "../tools.ts";

const mayHide =
  spawnSync("unshare", ["-rm", "true"]).status === 0 || skipBecause("unshare is refused");
/** The machine's registry, and one download cache for all. */
const shared = {
  npm_config_userconfig: process.env["npm_config_userconfig"] ?? join(homedir(), ".npmrc"),
  npm_config_cache: process.env["npm_config_cache"] ?? join(homedir(), ".npm"),
  npm_config_prefer_offline: "true",
};
const thumb = `import sharp from "sharp";
import { defineTask } from "skein";
export const thumb = defineTask({
  name: "thumb",
  run: async (photo, ctx) => {
    const small = await sharp(await photo.bytes()).resize(16).png().toBuffer();
    return ctx.put(small, { name: photo.name.replace(/^.*\\/|jpg$/g, "") + "png" });
  },
});`;
const photos = `import sharp from "sharp";
for (const background of ["red", "blue"])
  await sharp({ create: { width: 64, height: 32, channels: 3, background } }).toFile("photos/" + background + ".jpg");`;
const installers: [name: string, install: string][] = [
  ["pnpm", "npx --yes pnpm@10.34.10 install"],
  ["npm", "npm install --no-audit"],
];
const workers: [id: string, flags: string, layers: number][] = [
  ["sandboxed", "--sandbox", 1],
  ["near", "", 0],
];

let terminal: Terminal;
let url: string;
const at = (...path: string[]) => join(terminal.project, ...path);
const ok = (folder: string, line: string) =>
  terminal.ok(`env -C ${folder} ${line}`, { ...registryEnv, ...shared, SKEIN_URL: url });

function write(folder: string, files: Record<string, string | object>): void {
  for (const [name, one] of Object.entries(files)) {
    mkdirSync(dirname(at(folder, name)), { recursive: true });
    writeFileSync(at(folder, name), typeof one === "string" ? one : JSON.stringify(one));
  }
}

function startWorker(
  id: string,
  secrets: Record<string, string>,
  { isBlind = true, more = "" } = {},
) {
  const HOME = at("../homes", id);
  mkdirSync(HOME, { recursive: true });
  const hide = `unshare -rm sh -c 'cd && mount -t tmpfs none ${at()} && exec "$@"' -`;
  const flags = Object.keys(secrets).map((name) => `--prepare-env ${name}`);
  const SKEIN_TOKEN = readFileSync(at(".skein/token"), "utf8").trim();
  const env = {
    ...registryEnv,
    ...secrets,
    HOME,
    SKEIN_DATA: join(HOME, "data"),
    SKEIN_URL: url,
    SKEIN_TOKEN,
  };
  const { child } = terminal.start(
    `${isBlind ? hide : ""} skein worker --id ${id} ${more} ${flags.join(" ")}`,
    env,
  );
  const layers = join(HOME, "data/workers", id, "environments");
  return {
    layersWith: (path: string) =>
      readdirSync(layers).filter((name) => existsSync(join(layers, name, path))).length,
    [Symbol.asyncDispose]: () => endProcess(child, "SIGTERM"),
  };
}

describe.skipIf(!mayHide)("native packages (skipped without mount namespaces)", () => {
  beforeAll(async () => {
    terminal = await Terminal.open();
    ({ url } = await terminal.up("--workers 0"));
  });
  afterAll(() => terminal[Symbol.asyncDispose]());

  test.each(installers)(
    "sharp makes thumbnails from a project of %s without any setting",
    async (name, install) => {
      write(name, {
        "package.json": { type: "module", dependencies: { sharp: "0.34.5" } },
        "thumb.ts": thumb,
        "photos/make.js": photos,
      });
      await using worker = startWorker(name, shared);
      await ok(name, install);
      await ok(name, "node photos/make.js");
      const { stderr } = await ok(name, "skein map ./thumb.ts --input 'photos/*.jpg' --out thumbs");
      expect(stderr).toMatch(/"install":\s+\["sharp"\]/);
      for (const file of ["red.png", "blue.png"]) {
        const png = readFileSync(at(name, "thumbs", file));
        expect([png.readUInt32BE(16), png.readUInt32BE(20)]).toEqual([16, 8]);
      }
      expect(worker.layersWith("node_modules/sharp")).toBe(1);
    },
  );

  test("a program's load_error names the setting, with which a worker beside it installs nothing", async () => {
    const manifest = { type: "module", dependencies: { sharp: "0.34.5" } };
    write("program", {
      "package.json": manifest,
      "a.txt": "",
      "task.js": `import sharp from "sharp"; import { defineTask } from "skein";
        export const task = defineTask({ name: "version", module: import.meta.url, run: () => sharp.versions.sharp });`,
      "main.js": `import { connect } from "skein"; import { task } from "./task.js";
        const skein = await connect();
        console.log(await skein.run(task, null).catch((error) => error.message));
        await skein.close();`,
    });
    await using worker = startWorker("beside", {}, { isBlind: false });
    await ok("program", "npm install --no-audit");
    await linkSkein(at("program"));
    expect((await ok("program", "node main.js")).stdout).toMatch(
      /could not be loaded.*"install": \["sharp"\]/,
    );
    write("program", {
      "package.json": { ...manifest, skein: { install: ["sharp"], files: ["a.txt"] } },
    });
    expect((await ok("program", "node main.js")).stdout).toBe("0.34.5\n");
    expect(["skein-files", "node_modules"].map(worker.layersWith)).toEqual([1, 0]);
  });

  test.skipIf(!maySandbox).each(workers)(
    "children and served modules get sharp on a %s worker (needs bubblewrap)",
    async (id, more, layers) => {
      write("flow", {
        "package.json": {
          dependencies: { sharp: "0.34.5" },
          skein: { install: ["sharp"], files: ["a.txt"] },
        },
        "a.txt": "red",
        "flow.ts": `import fs from "node:fs"; import sharp from "sharp"; import { defineTask } from "skein";
        const create = { width: 1, height: 1, channels: 3, background: fs.readFileSync(__dirname + "/a.txt", "utf8") };
        const pixel = async () => (await sharp({ create }).raw().toBuffer()).toString("hex");
        const child = defineTask({ name: "child", run: pixel });
        export const parent = defineTask({
          name: "parent",
          run: (_, { skein }) => Promise.all([pixel(), skein.run(child, 1), skein.run(child, 2, { environment: {} })]),
        });`,
      });
      await using worker = startWorker(id, shared, { isBlind: false, more });
      if (!existsSync(at("flow/node_modules"))) await ok("flow", "npm install --no-audit");
      const pixels = async (line: string) => JSON.parse((await ok("flow", line)).stdout);
      const red = ["ff0000", "ff0000", "ff0000"];
      expect(await pixels("skein map ./flow.ts --input 1..1")).toEqual(red);
      await ok("flow", `skein serve flow.ts --name ${id}`);
      expect(await pixels(`skein call parent 1`)).toEqual(red);
      await ok("flow", `skein service remove ${id}`);
      expect(worker.layersWith("node_modules/sharp")).toBe(layers);
    },
  );

  test("a workspace gets its files, and its own versions from a private registry", async () => {
    using registry = await startRegistry(at("../registry"), [
      { name: "@own/pic", version: "1.0.0" },
      {
        name: "@own/pic",
        version: "2.0.0",
        dependencies: { "@own/old": "^1" },
        optionalDependencies: { "@own/here": "1" },
      },
      { name: "@own/old", version: "1.1.0", dependencies: { "@own/pic": "^1" } },
      { name: "@own/here", version: "1.0.0", os: [process.platform], cpu: [process.arch] },
    ]);
    write("mono", {
      ".npmrc": registry.npmrc(registryToken),
      "package.json": { workspaces: ["app"], dependencies: { "@own/pic": "^1", "@own/old": "^1" } },
      "app/package.json": {
        dependencies: { "@own/pic": "^2" },
        skein: { install: ["@own/pic"], files: ["texts"] },
      },
      "app/texts/a.txt": "hello",
      "app/texts/.npmrc": registryToken,
      "app/src/task.ts": `import fs from "node:fs"; import { createRequire } from "node:module"; import { defineTask } from "skein";
        const pic = createRequire(import.meta.url)("@own/pic");
        const text = fs.readFileSync(new URL("../texts/a.txt", import.meta.url), "utf8");
        export const t = defineTask({ name: "t", run: () => [pic, text, fs.readdirSync(__dirname + "/../texts"), "KEY" in process.env] });`,
    });
    write("../homes/private", { ".npmrc": registry.npmrc("${KEY}") });
    await using worker = startWorker("private", { KEY: registryToken });
    await ok("mono", "npm install --no-audit --cache ../cache");
    const { stdout } = await ok("mono", "skein map ./app/src/task.ts --input 1..1");
    expect(JSON.parse(stdout)).toEqual([
      ["2.0.0", ["1.1.0", ["1.0.0"]]],
      "hello",
      ["a.txt"],
      false,
    ]);
    const search = await terminal.type(`grep -rl ${registryToken} .skein ../homes`);
    expect(search.stdout).toBe("");

    // npm itself passes over an optional package that it cannot download.
    registry.served.delete("/@own/here/-/here-1.0.0.tgz");
    await expect(
      ok("mono", "skein map --revision 2 ./app/src/task.ts --input 1..1"),
    ).rejects.toThrow("left out node_modules/@own/here");
    expect(worker.layersWith("node_modules")).toBe(1);
  });
});
