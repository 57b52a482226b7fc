// Services whose replicas run in an environment.

import { mkdirSync, writeFileSync } from "node:fs";
import { chmod, mkdir, readFile, symlink, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect, type Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { folderWith } from "../../../src/files/folder.fixture.ts";
import { Terminal } from "../../tools/terminal.ts";

const terminal = await Terminal.open();
let skein: Skein;
afterAll(async () => {
  await using _ = terminal;
  await skein.close();
});
beforeAll(async () => {
  await terminal.write(
    "web.mjs",
    "export const fetch = () => new Response(`${process.env.WORD} ${process.env.OTHER}`);",
  );
  const { url } = await terminal.up();
  const token = (await readFile(join(terminal.project, ".skein/token"), "utf8")).trim();
  skein = await connect({ url, token });
});

test("a version keeps its environment, and serves on when the build of the next one fails", async () => {
  const gate = join(terminal.home, "gate");
  await terminal.write("words", '{ "WORD": "built", "OTHER": "built" }');
  const build = `until [ -e ${gate} ]; do sleep 0.1; done; cp words variables.json`;
  const line = `skein serve web.mjs --route / --prepare '${build}' --prepare-in words`;
  const serving = terminal.serve(line);
  const why = async () => (await terminal.type("skein why web")).stdout.replaceAll(/\s+/g, " ");
  await expect.poll(why).toContain("preparing its environment");
  await writeFile(gate, "");
  const url = await serving;
  const page = async () => (await fetch(url)).text();
  expect(await page()).toBe("built built");
  expect((await terminal.ok(line)).stderr).toContain("No changes");

  await terminal.ok("skein service set web --env OTHER=given");
  await expect.poll(page).toBe("built given");

  const failed = await terminal.type(
    "skein serve web.mjs --prepare 'echo no such package >&2; echo giving up >&2; exit 3'",
  );
  expect(failed.stderr.replaceAll(/\s+/g, " ")).toMatch(
    /v3 did not start: .*exit code 3.*no such package.*giving up.*v2 is still running/,
  );
  expect(await page()).toBe("built given");
  expect(await why()).toContain("no such package");
  const log = async () => {
    const { stdout, stderr } = await terminal.ok("skein logs web --version 3");
    return stdout + stderr;
  };
  // The worker pushes output in the background, so the last lines can arrive after the failure.
  await expect.poll(log).toContain("giving up");
});

test("--npm needs a package.json, and a .venv gets a hint", async () => {
  await mkdir(join(terminal.project, "ml", ".venv"), { recursive: true });
  const { stderr } = await terminal.type("skein serve --name ml --npm --dir ml -- true");
  expect(stderr).toMatch(/--python[^]*has a package\.json/);
  expect((await terminal.type("skein serve web.mjs --npm")).stderr).toContain("--npm requires");
});

test("each deploy of a program has the environment that it names, and the files as they are now", async () => {
  const at = await folderWith({
    "package.json": '{ "skein": { "files": ["page.txt"] } }',
    "page.txt": "old",
    "pages.mjs": `import fs from "node:fs";
      export const fetch = () => new Response(fs.readFileSync(new URL("page.txt", import.meta.url)) + " " + process.env.WORD);`,
  });
  const environment = { prepare: `echo '{"WORD": "built"}' > variables.json` };
  const { urls } = await skein.serve(at("pages.mjs"), { routes: ["/pages"], environment });
  const page = async () => (await fetch(urls[0] ?? "")).text();
  expect(await page()).toBe("old built");
  await writeFile(at("page.txt"), "new");
  expect(await skein.serve(at("pages.mjs"))).toMatchObject({ version: 2 });
  await expect.poll(page).toBe("new undefined");
  await terminal.ok("skein service remove pages");
});

test("a huge folder is deployed whole and only once, with a hint at the option that leaves out its packages", async () => {
  const server = `#!/usr/bin/env node
    const fs = require("node:fs");
    const facts = fs.existsSync("node_modules/big") && [fs.statSync("node_modules/big/addon").size, fs.readdirSync("node_modules/many", { recursive: true }).length];
    require("node:http").createServer((_, response) => response.end(String(facts))).listen(process.env.PORT, "127.0.0.1");`;
  const at = await folderWith({
    "package.json": '{ "scripts": { "start": "big" } }',
    "server.js": server,
    "node_modules/big/addon": "",
    "node_modules/big/cli.js": server,
    "node_modules/.bin/other": "",
  });
  await truncate(at("node_modules/big/addon"), 100e6);
  await chmod(at("node_modules/big/cli.js"), 0o755);
  await symlink("../big/cli.js", at("node_modules/.bin/big"));
  for (let i = 0; i < 30; i++) {
    const folder = at(`node_modules/many/${"long".repeat(30)}${i}`);
    mkdirSync(folder, { recursive: true });
    for (let k = 0; k < 99; k++) writeFileSync(join(folder, `${k}.js`), `${i} ${k}`);
  }
  const options = { name: "huge", routes: ["/huge"], dir: at() };
  const { urls, warnings } = await skein.serve(["npm", "start"], options);
  const page = async () => (await fetch(urls[0] ?? "")).text();
  expect(await page()).toBe("100000000,3000");
  expect(warnings).toEqual([expect.stringContaining("npm: true")]);
  expect(await skein.serve(["npm", "start"], options)).toMatchObject({ changed: false });

  const small = await skein.serve(["node", "server.js"], { ...options, npm: true });
  expect(small.warnings).toBeUndefined();
  await expect.poll(page).toBe("false");
});
