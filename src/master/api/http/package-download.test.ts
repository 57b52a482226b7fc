import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { createLog } from "../../../lib/log.ts";
import { PackageDownload } from "./package-download.ts";

const repository = new URL("../../../../", import.meta.url);
const { files } = JSON.parse(readFileSync(new URL("package.json", repository), "utf8"));
const exports = { ".": { types: "./dist/sdk/index.d.ts" } };
const manifest = { name: "skein", version: "1.0.0", files, exports };
const ws = { version: "8.0.0", integrity: "sha512-ws" };
const packages = {
  "": { ...manifest, workspaces: ["dashboard"], devDependencies: { tsx: "4" } },
  dashboard: {},
  "node_modules/dashboard": { resolved: "dashboard", link: true },
  "node_modules/tsx": { version: "4.0.0", dev: true },
  "node_modules/ws": { ...ws, resolved: "https://mirror.invalid/ws.tgz" },
};
const shipped = [
  "README.md",
  "deploy/prometheus/scrape.yml",
  "dist/cli/main.js",
  "dist/cli/thread.js",
  "dist/dashboard/index.html",
  "dist/sdk/index.d.ts",
  "dist/sdk/task.d.ts",
  "docs/scripts.md",
  "docs/reference/limits.md",
  "scripts/prepare.mjs",
];
const ofNpm = ["dist/package-contents.json", "npm-shrinkwrap.json", "package.json"];

/** A small checkout after its build. `strays` were there before it, and git does not know them. */
function checkout(strays: readonly string[] = []) {
  const root = mkdtempSync(join(tmpdir(), "skein-package-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text = "a secret") => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  for (const path of shipped) write(path, path);
  write("dist/cli/main.js", 'new URL("./thread.ts", import.meta.url);');
  write("dist/sdk/index.d.ts", 'export * from "./task.ts";');
  write("package.json", JSON.stringify({ ...manifest, scripts: { prepare: "false" } }));
  write("package-lock.json", JSON.stringify({ lockfileVersion: 3, packages }));
  spawnSync("sh", ["-c", "git init -q && git add ."], { cwd: root });
  for (const path of strays) write(path);
  const script = "scripts/list-package.mjs";
  cpSync(new URL(script, repository), join(root, script));
  symlinkSync(new URL("node_modules", repository), join(root, "node_modules"));
  execFileSync(process.execPath, [script], { cwd: root });
  return { root, write };
}

async function serving(root: string, version = "1.0.0") {
  const [clock, warnings] = [new HandClock(), [] as string[]];
  const log = createLog({ level: "warn", write: (line) => void warnings.push(line) });
  const download = new PackageDownload({ root, version, clock, log });
  const server = createServer((request, response) => {
    if (!download.serve(request, response)) response.writeHead(401).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const get = (path = "/skein.tgz", method = "GET") =>
    fetch(`http://127.0.0.1:${port}${path}`, { method });
  const bytes = async () => Buffer.from(await (await get()).arrayBuffer());
  return { get, bytes, clock, warnings, server };
}

const tar = (input: Buffer, ...words: string[]) =>
  execFileSync("tar", [...words.slice(0, 1), "-", ...words.slice(1)], { input, encoding: "utf8" });
const namesIn = (input: Buffer) =>
  tar(input, "tzf")
    .replaceAll(/^package\//gm, "")
    .trim()
    .split("\n")
    .toSorted();

test("the package has the files of the build, and none that came there before or after it", async () => {
  const strays = [".env", ".npmrc", "docs/notes.md", "deploy/etcd/a/client.key", "dist/dump.json"];
  const unreached = ["dist/cli/main.d.ts", "dist/cli/unused.js"];
  const { root, write } = checkout([...strays, "src/keys.ts", ...unreached]);
  write("dist/dashboard/token");
  const bytes = await (await serving(root)).bytes();
  expect(namesIn(bytes)).toEqual([...shipped, ...ofNpm].toSorted());
  expect(tar(bytes, "xzOf")).not.toContain("a secret");
});

test("it pins what users need, names no registry, and has no script", async () => {
  const bytes = await (await serving(checkout().root)).bytes();
  const json = (name: string) => JSON.parse(tar(bytes, "xzOf", `package/${name}`));
  const dependencies = { ws: "8.0.0" };
  expect(json("package.json")).toEqual({ ...manifest, dependencies });
  expect(json("npm-shrinkwrap.json").packages).toEqual({
    "": { name: "skein", version: "1.0.0", dependencies },
    "node_modules/ws": ws,
  });
});

test("an installation that came from a master serves the same bytes", async () => {
  const { root } = checkout();
  const bytes = await (await serving(root)).bytes();
  tar(bytes, "xzf", "-C", root);
  expect(await (await serving(join(root, "package"))).bytes()).toEqual(bytes);
});

test("an example that was edited since the build is left out, and the log says so", async () => {
  const { root, write } = checkout();
  write("deploy/prometheus/scrape.yml", "credentials: a secret");
  const { bytes, warnings } = await serving(root);
  expect(tar(await bytes(), "xzOf")).not.toContain("a secret");
  expect(warnings).toEqual([expect.stringContaining("deploy/prometheus/scrape.yml")]);
});

test("changed code is not served, and requests do not make the master pack again and again", async () => {
  const { root, write } = checkout();
  const code = readFileSync(join(root, "dist/cli/main.js"), "utf8");
  write("dist/cli/main.js");
  const { get, clock, warnings } = await serving(root);
  const statuses = () => Promise.all([1, 2, 3].map(async () => (await get()).status));
  expect([...(await statuses()), ...(await statuses())]).toEqual(Array(6).fill(503));
  expect(warnings).toEqual([expect.stringContaining("dist/cli/main.js has changed")]);
  write("dist/cli/main.js", code);
  clock.pass(10_000);
  expect(await statuses()).toEqual([200, 200, 200]);
  rmSync(join(root, "dist"), { recursive: true });
  clock.pass(60_000);
  expect(await statuses()).toEqual([200, 200, 200]);
});

test("a master does not serve a version that was installed over its own", async () => {
  const { get, warnings } = await serving(checkout().root, "0.9.0");
  expect((await get()).status).toBe(503);
  expect(warnings[0]).toContain("version 1.0.0 is installed, but this master is running 0.9.0");
});

test("a reader that leaves while the package is packed gets nothing, and the next one gets it", async () => {
  const { get, server } = await serving(checkout().root);
  let left: ServerResponse | undefined;
  server.once("request", (_, response) => (left = response.destroy()));
  await expect(get()).rejects.toThrow("fetch failed");
  expect([(await get()).status, left?.headersSent]).toEqual([200, false]);
});

test("only GET and HEAD of the exact path need no token", async () => {
  const { get } = await serving(checkout().root);
  const asked = [get("/skein.tgz", "HEAD"), get("/skein.tgz", "PUT"), get("/skein.tgz/x")];
  expect((await Promise.all(asked)).map(({ status }) => status)).toEqual([200, 401, 401]);
});
