// Installs Skein in an empty project, and runs the first job of its README through a kill and a restart.
//
//     npm run try-package               # packs this checkout
//     npm run try-package -- PACKAGE    # a tarball, a git URL, or anything else that npm installs
//
// This also runs on macOS and Windows, so it cannot use the tests' Terminal, which needs bash and /proc.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { freePorts } from "../src/lib/port/free-ports.fixture.ts";
import { stateDirOf } from "../src/locations/project-data.ts";
import { endProcess, hasEnded, until } from "./processes/tools.ts";
import { programsIn } from "./tools/document-programs.ts";

// On Windows, `npm` is a batch file, which only a shell can run.
const npmCli = process.env["npm_execpath"] ?? assert.fail("Start this with `npm run try-package`.");
// These variables could direct the commands to a real cluster.
for (const name of Object.keys(process.env))
  if (name.startsWith("SKEIN_")) delete process.env[name];

const project = mkdtempSync(join(tmpdir(), "skein first job "));
const state = mkdtempSync(join(tmpdir(), "skein state "));
process.env["XDG_STATE_HOME"] = state;
console.log(`The project is in ${project}, and is kept after a failure.`);
install(process.argv[2] ?? pack());
try {
  await runFirstJob();
} catch (error) {
  console.error(error);
  printMasterLog();
  process.exitCode = 1;
}
skein("master", "stop");
if (!process.exitCode) {
  for (const dir of [project, state]) await rm(dir, { recursive: true, maxRetries: 10 });
  console.log("The first job survived a kill, and did not repeat its step.");
}

function pack(): string {
  npm(["pack", "--loglevel=warn", "--pack-destination", project], join(import.meta.dirname, ".."));
  return join(project, ...readdirSync(project));
}

function install(source: string): void {
  writeFileSync(join(project, "package.json"), '{ "name": "shop", "private": true }');
  const spec = existsSync(source) ? resolve(source) : source;
  npm(["install", "--no-audit", "--no-fund", spec, "express@5", "tsx"]);
}

async function runFirstJob(): Promise<void> {
  const [port] = await freePorts(1);
  const readme = readFileSync(join(project, "node_modules/skein/README.md"), "utf8");
  const program = programsIn(readme).get("server.ts") ?? "";
  assert.match(program, /listen\(3000/, "The README has no server.ts that listens on port 3000.");
  const onLoopback = program.replace("listen(3000", `listen(${port}, "127.0.0.1"`);
  writeFileSync(join(project, "server.ts"), onLoopback);

  await using first = startServer();
  await first.prints("Listening");
  const response = await fetch(`http://127.0.0.1:${port}/signup/Ada`, { method: "POST" });
  assert.equal(response.status, 200);
  const { jobId } = await response.json();
  // A step that is killed before it is recorded may be repeated.
  await until(() => skein("why", jobId).includes('suspended in step "pause"'));
  await first.kill();

  await using second = startServer();
  await second.prints("on board");
  // Unlike the other commands, this one tests the link that npm has installed.
  await until(() => /succeeded +welcome/.test(npm(["exec", "--call", "skein job list"])));
  await second.kill();
  assert.deepEqual(first.jobLines(), ["Hello, Ada"]);
  assert.deepEqual(second.jobLines(), ["Ada is on board"]);
}

function startServer() {
  console.log("$ node --import tsx server.ts");
  const child = spawn(process.execPath, ["--import", "tsx", "server.ts"], { cwd: project });
  let output = "";
  child.stdout.on("data", (bytes) => (output += bytes)).pipe(process.stdout);
  child.stderr.pipe(process.stderr);
  const kill = () => endProcess(child, "SIGKILL");
  return {
    kill,
    jobLines: () => output.split("\n").filter((line) => line.includes("Ada")),
    async prints(text: string): Promise<void> {
      await until(() => output.includes(text) || hasEnded(child));
      assert.ok(output.includes(text), `The server exited before it printed "${text}".`);
    },
    [Symbol.asyncDispose]: kill,
  };
}

function printMasterLog(): void {
  const log = join(stateDirOf(project, process.env) ?? state, "master.log");
  if (existsSync(log)) console.error(readFileSync(log, "utf8"));
}

function skein(...args: string[]): string {
  return node(["node_modules/skein/dist/cli/main.js", ...args], project);
}

function npm(args: readonly string[], cwd = project): string {
  return node([npmCli, ...args], cwd);
}

function node(args: readonly string[], cwd: string): string {
  console.log(`$ node ${args.join(" ")}`);
  const output = execFileSync(process.execPath, args, { cwd, encoding: "utf8", timeout: 900_000 });
  process.stdout.write(output);
  return output;
}
