// Tests that need the compiled CLI: `skein up`, which spawns it, and the modules that it loads at startup.

import { execFile, spawnSync } from "node:child_process";
import { closeSync, existsSync, openSync } from "node:fs";
import {
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  realpath,
  rm,
  utimes,
  writeFile,
} from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { exitCodes } from "./process/exit-codes.ts";
import { fakeCluster, page, type FakeCluster } from "./fakes.fixture.ts";
import { fakeStatus } from "./doctor/cluster.fixture.ts";
import { compiledCases } from "./golden/cases.fixture.ts";
import { checkGolden } from "./golden/golden-file.fixture.ts";
import type { Run } from "./golden/transcript.fixture.ts";
import { idOfHost } from "./daemon/worker-offer.ts";

const compiled = (file: string) =>
  fileURLToPath(new URL(`../../dist/cli/${file}`, import.meta.url));

let folder = "";
beforeAll(async () => {
  folder = await realpath(await mkdtemp(join(tmpdir(), "skein-compiled-")));
});
afterAll(() => rm(folder, { recursive: true, force: true, maxRetries: 3 }));

test("an older Node gets one message, before any module is loaded", () => {
  const older = `Object.defineProperty(process.versions, "node", { value: "25.9.0" });
    Object.defineProperty(process, "version", { value: "v25.9.0" });
    delete process.getBuiltinModule;`;
  const argv = [
    "--import",
    `data:text/javascript,${encodeURIComponent(older)}`,
    compiled("main.js"),
  ];
  expect(spawnSync(process.execPath, [...argv, "doctor"], { encoding: "utf8" })).toMatchObject({
    status: 1,
    stdout: "",
    stderr: `Skein needs Node 26 or later, but ${process.execPath} provides v25.9.0. Upgrade it.\n`,
  });
});

describe("a command that starts processes, as it is seen in a terminal, a pipe and by programs", () => {
  test.each(Object.entries(compiledCases))("skein %s", async (command, lines) => {
    const { runCli } = (await import(compiled("program.js"))) as { readonly runCli: Run };
    const run: Run = async (argv, io) => {
      const cwd = await mkdtemp(join(folder, "run-"));
      const back = process.cwd();
      process.chdir(cwd);
      try {
        return await runCli(argv, {
          ...io,
          env: { PATH: process.env["PATH"], ...io.env, HOME: cwd },
        });
      } finally {
        process.chdir(back);
      }
    };
    const scrub = (text: string) =>
      text
        .replace(new RegExp(`${folder}/run-\\w{6}`, "g"), "/here")
        .replaceAll(idOfHost(), "laptop")
        .replace(/(worker laptop {3}).*/g, "$18 cpus, 12 GiB")
        .replace(/"token":"[^"]+"/g, '"token":"…"')
        .replace(/"master":\d+/g, '"master":4711');
    await checkGolden({ command, lines, hasJson: true, runOf: () => run, scrub });
  });
});

test.skipIf(!existsSync("/dev/full"))("output into a full disk is an error that says so", () => {
  const full = openSync("/dev/full", "w");
  const ran = spawnSync(process.execPath, [compiled("main.js"), "explain"], {
    stdio: ["ignore", full, "pipe"],
    encoding: "utf8",
  });
  closeSync(full);
  expect(ran.status).toBe(exitCodes.limit);
  expect(ran.stderr).toMatch(/^error: stdout: no space left on device\.\n/);
});

describe("a bundled command", () => {
  function skein(main: string, ...args: readonly string[]) {
    const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args]);
    return { status, stdout: String(stdout), stderr: String(stderr) };
  }

  test("prints the same help as the modules", async () => {
    const files = await readdir(compiled("bundles"));
    expect(files).toContain("skein-run.cjs");
    for (const file of files) {
      const args = [...(/^skein-(.*)\.cjs$/.exec(file)?.slice(1) ?? []), "--help"];
      const { stdout } = skein(compiled("main.js"), "--no-color", ...args);
      expect(skein(compiled("main.js"), ...args)).toEqual({ status: 0, stdout, stderr: "" });
    }
  }, 120_000);

  test("gives way to modules that were compiled later", async () => {
    const program = (name: string) =>
      `{ runCli: () => console.log("${name}"), processIo() {}, endProcess() {} }`;
    const put = async (path: string, text: string) => {
      await mkdir(dirname(join(folder, "dist", path)), { recursive: true });
      await writeFile(join(folder, "dist", path), text);
      return join(folder, "dist", path);
    };
    await put("package.json", '{ "type": "module" }');
    await put("cli/process/io.js", "");
    await put(
      "cli/program.js",
      `export const { runCli, processIo, endProcess } = ${program("modules")}`,
    );
    const bundle = await put("cli/bundles/skein-run.cjs", `module.exports = ${program("bundle")}`);
    const main = await put("cli/main.js", await readFile(compiled("main.js"), "utf8"));
    await utimes(bundle, 1, 1);
    expect(skein(main, "run").stdout).toBe("bundle\n");
    await put("client/tsconfig.tsbuildinfo", "");
    expect(skein(main, "run").stdout).toBe("modules\n");
  });
});

/**
 * Keeps `skein --help` and simple queries fast. Each slow module costs more than everything else they load.
 */
describe("a start loads little:", () => {
  const slow = /esbuild|fastify|sqlite|undici|zod|msgpack|opentelemetry|\/ws\//;
  let cluster: FakeCluster;
  beforeAll(async () => {
    cluster = await fakeCluster({
      "GET /v1/status": () => fakeStatus(),
      "GET /v1/jobs": () => page([]),
    });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  // These caps catch an accidental import. They may grow with the modules, because a usual start loads a bundle.
  test.each([
    ["--help", 16],
    ["job --help", 35],
    ["status", 56],
    ["job list", 66],
  ])("skein %s: at most %d files", async (line, filesMax) => {
    // A flag before the command makes the CLI load the modules, which are also what a bundle runs.
    const loaded = await loadedBy(["--ascii", ...line.split(" ")]);
    expect(loaded.filter((name) => slow.test(name))).toEqual([]);
    // A package counts once, because the hook sees its inner files only if they are ES modules.
    const names = loaded.map((name) =>
      name.replace(/(.*\/node_modules\/(@[^/]+\/)?[^/]+).*/, "$1"),
    );
    const files = [...new Set(names.filter((name) => name.startsWith("file:")))];
    expect(files.length, files.join("\n")).toBeLessThanOrEqual(filesMax);
  });

  const frequent = "run map enqueue version app schedule why logs limit topic queue".split(" ");
  test.each(["--help", "status", "job list", ...frequent.map((name) => `${name} --help`)])(
    "skein %s: no module besides its bundle (needs `npm run build`)",
    async (line) => {
      const loaded = await loadedBy(line.split(" "));
      const modules = loaded.filter((name) => /^file:.*\.m?js$/.test(name));
      expect(modules.map((url) => fileURLToPath(url))).toEqual([compiled("main.js")]);
    },
  );

  /** Returns the URLs of the loaded modules and the names of the loaded built-ins. */
  async function loadedBy(args: readonly string[]): Promise<string[]> {
    const hook =
      "export async function load(url, context, next) {" +
      " process._rawDebug(`loaded ${url}`); return next(url, context); }";
    const start =
      `import { register } from "node:module"; register(${JSON.stringify(dataUrl(hook))});` +
      'process.on("exit", () => process.moduleLoadList' +
      '.forEach((name) => process._rawDebug(`loaded ${name.split(" ").at(-1)}`)));';
    // A user who has joined clusters loads the code that chooses among them.
    const unjoined = { ...process.env, XDG_CONFIG_HOME: compiled("no-config") };
    const env = { ...unjoined, SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
    const argv = ["--import", dataUrl(start), compiled("main.js"), ...args];
    const { stderr } = await promisify(execFile)(process.execPath, argv, { env });
    return stderr.split("\n").flatMap((text) => /^loaded (.*)/.exec(text)?.[1] ?? []);
  }

  function dataUrl(code: string): string {
    return `data:text/javascript,${encodeURIComponent(code)}`;
  }
});
