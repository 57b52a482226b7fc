// `skein up`, `run` and `map` with Node for Windows.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { hasWine, windowsCli, Wine, type WineProcess } from "../../tools/wine.ts";

/** A project whose task imports a package that is left out of its bundle. */
const projectWith = (setting: string) => ({
  [`${setting}/package.json`]: JSON.stringify({ type: "module", skein: { [setting]: ["left"] } }),
  [`${setting}/node_modules/left/package.json`]: '{ "version": "1.0.0" }',
  [`${setting}/node_modules/left/index.js`]: 'module.exports = "from a package";',
  [`${setting}/task.js`]: `import left from "left";
    import { defineTask } from "skein";
    export default defineTask({ name: "left", module: import.meta.url, run: () => left });`,
});
const files = {
  ...projectWith("install"),
  ...projectWith("external"),
  "bin/show.cjs": "console.log(JSON.stringify(process.argv.slice(2)));",
  "bin/show.cmd": '@node "%~dp0show.cjs" %*\r\n',
  // The daemon is detached and its parent exits, so no tree of pids leads to it.
  "daemon.cjs": `const [role, name] = process.argv.slice(2);
    const { spawn } = require("node:child_process");
    const fs = require("node:fs");
    const file = __dirname + "/" + name;
    if (role === "daemon") {
      const server = require("node:net").createServer((socket) => socket.on("error", () => {}));
      server.listen(0, "127.0.0.1", () => fs.writeFileSync(file, String(server.address().port)));
    } else {
      const next = role === "parent" ? "daemon" : "parent";
      spawn(process.execPath, [__filename, next, name], { detached: true, stdio: "ignore" }).unref();
      if (role === "command") setInterval(() => fs.existsSync(file + ".exit") && process.exit(), 50);
    }`,
  "upper.cjs": `const fs = require("node:fs");
    fs.writeFileSync(process.argv[3], process.argv[2] + " " + fs.readFileSync(process.argv[2], "utf8").toUpperCase());`,
  "in/a.txt": "one",
  "in/deep/b ü.txt": "two",
  "site/package.json": '{ "type": "module", "skein": { "files": ["task.js"] } }',
  "site/task.js": `import { defineTask } from "skein";
    export default defineTask({ name: "site", module: import.meta.url, run: () => import.meta.dirname });`,
  "script.sh": "#!/bin/sh\n",
  "tasks.ts": `import { defineTask } from "skein";
    export const square = defineTask({ name: "square", module: import.meta.url, run: (n: number) => n * n });
    export const crash = defineTask({ name: "crash", module: import.meta.url, run() {
      for (const word of ["first", "last"]) console.log(word.padEnd(5000, "."));
      process.kill(process.pid, "SIGKILL");
    } });
    export const spin = defineTask({ name: "spin", module: import.meta.url, run() { for (;;); } });`,
};
const daemon = String.raw`C:\my project\daemon.cjs`;
const patience = { timeout: 60_000, interval: 100 };

describe.skipIf(!hasWine)("on Windows (needs Wine)", { timeout: 120_000 }, () => {
  let wine: Wine;
  let up: WineProcess;
  const read = (path: string) => readFileSync(join(wine.project, path), "utf8");
  /** The line is split at its spaces. */
  const skein = (line: string, ...more: string[]) => wine.skein([...line.split(" "), ...more]);

  async function succeed(line: string, ...more: string[]): Promise<string> {
    const { code, stdout, stderr } = await skein(line, ...more);
    expect(code, stderr + up.output()).toBe(0);
    return stdout.trim();
  }

  /** Waits until the daemon runs. Its connection closes when it dies. */
  async function watch(name: string): Promise<{ died: Promise<unknown> }> {
    await vi.waitFor(() => expect(read(name)).not.toBe(""), patience);
    const socket = connect(Number(read(name)), "127.0.0.1").on("error", () => {});
    return { died: new Promise((resolve) => socket.resume().on("close", resolve)) };
  }

  beforeAll(async () => {
    wine = new Wine();
    wine.write(files);
    const env = { WINEPATH: String.raw`C:\node;C:\my project\bin`, Api_Key: "secret" };
    up = wine.start([windowsCli, ..."up --port 0 --app tasks.ts".split(" ")], { env });
    await vi.waitFor(() => expect(up.output()).toContain("First job"), patience);
  }, 600_000);
  afterAll(() => wine?.[Symbol.dispose]());

  test("a command has its output and exit code, and its variables ignore case", async () => {
    const script = `const { PATH, TEMP, APPDATA, API_KEY } = process.env;
      console.log(JSON.stringify({ PATH, TEMP, APPDATA, API_KEY })); process.exitCode = 7`;
    const { code, stdout, stderr } = await skein("run --env path=C:\\node -- node -e", script);
    expect(code, stderr).toBe(7);
    expect(JSON.parse(stdout)).toEqual({
      PATH: "C:\\node",
      TEMP: expect.stringMatching(/\\slots\\.*\\tmp$/),
      APPDATA: expect.stringContaining("Roaming"),
    });
  });

  test("a batch file is found on the PATH, and its arguments stay text", async () => {
    const words = ["a b", "", "x&echo hit", "a|b>c", "(^!)", "C:\\a b\\", '{"a":"b & c"}'];
    expect(JSON.parse(await succeed("run -- show", ...words))).toEqual(words);
    for (const word of ["a\nb", "%OS%"])
      expect((await skein("run -- show", word)).stderr).toContain("% or a line break");
  });

  test("the suggested first job runs, although Windows has no echo.exe", async () => {
    expect(await succeed("run -- echo", "-v", "a & ü", "5%")).toBe("-v a & ü 5%");
  });

  test("npm runs", async () => {
    expect(await succeed("run -- npm -v")).toMatch(/^\d+\.\d+\.\d+$/m);
  });

  test("a program that cannot start is explained", async () => {
    expect(await skein("run -- missing")).toMatchObject({
      code: 127,
      stderr: expect.stringContaining("not found"),
    });
    expect((await skein("run --cwd . -- .\\script.sh")).stderr).toContain("interpreter");
  });

  test("map sends the files of a pattern, and saves the outputs", async () => {
    const line = String.raw`map --input in\**\*.txt --in upper.cjs --out out -- node upper.cjs {} {out}/{/}`;
    const { code, stderr } = await skein(line);
    expect(code, stderr).toBe(0);
    expect(stderr).not.toMatch(/same name|left running/);
    expect([read("out/a.txt"), read("out/b ü.txt")]).toEqual([
      "in/a.txt ONE",
      "in/deep/b ü.txt TWO",
    ]);
  });

  test("map reads a CSV file from Excel, and restores outputs from the cache", async () => {
    wine.write({ "rows.csv": "\uFEFFname\r\nJörg M\r\n" });
    const script = "fs.writeFileSync(process.argv[1], crypto.randomUUID())";
    for (const out of ["first", "second"])
      await succeed(`map --rows rows.csv --cache --out ${out} -- node -e`, script, "{out}\\{name}");
    expect(read("second/Jörg M")).toBe(read("first/Jörg M"));
  });

  test("the worker warns that it does not enforce a memory limit", async () => {
    await succeed("run --needs memory=100MiB -- node -v");
    await vi.waitFor(() => expect(up.output()).toContain("needs.memory"), patience);
  });

  test("a pattern may name another drive", async () => {
    mkdirSync(join(wine.drive, "../drive_d"));
    symlinkSync("../drive_d", join(wine.drive, "../dosdevices/d:"));
    wine.write({ "../../drive_d/far/c.txt": "three" });
    expect(await succeed(String.raw`map --input D:\far\*.txt -- show {/.}`)).toContain('["c"]');
    expect(await succeed("map --send --input D:/*/*.txt -- show")).toContain('["far/c.txt"]');
  });

  test("a folder makes the round trip, also with outputs that are stored already", async () => {
    const script = `fs.cpSync("in", "../out", { recursive: true });
      for (const name of "xy") fs.writeFileSync("../out/" + name, Buffer.alloc(3e6, 1))`;
    for (let i = 0; i < 2; i++) await succeed("run --in in --out copy -- node -e", script);
    expect(readdirSync(join(wine.project, "copy"))).toEqual(["a.txt", "deep", "x", "y"]);
    expect(read("copy/deep/b ü.txt")).toBe("two");
    // A worker that cannot store an output only warns, and uploads it.
    expect(up.output()).not.toContain("failed to");
  });

  test("a name from another system cannot leave its folder or open a device", async () => {
    const names = ["..\\escaped", "C:escaped", "a:stream", "NUL", "a/com1.txt", "dot.", "a?"];
    wine.write({
      "names.js": `import { pathBelow } from "../node_modules/skein/dist/files/save.js";
        import { encodeHeader, entryType } from "../node_modules/skein/dist/lib/tar/format.js";
        import { unpackFolder } from "../node_modules/skein/dist/lib/tar/unpack.js";
        async function* archive(path) {
          yield encodeHeader({ type: entryType.file, path, size: 0, mode: 0o644, age: 0, target: "" });
          yield Buffer.alloc(1024);
        }
        for (const name of ${JSON.stringify(names)}) {
          await pathBelow("saved", name).catch(({ message }) => console.log(message));
          await unpackFolder(archive(name), "saved").catch(({ message }) => console.log(message));
        }`,
    });
    const { stdout, stderr } = await wine.node(["names.js"]);
    expect(stdout.match(/Windows/g), stderr).toHaveLength(2 * names.length);
    expect(existsSync(join(wine.project, "escaped"))).toBe(false);
  });

  test("the spool replaces its own file, and keeps the unrecorded reports", async () => {
    wine.write({
      "spool.js": `import { silentLog as log } from "../node_modules/skein/dist/lib/log.js";
        import { FileSpool, loadSpool } from "../node_modules/skein/dist/worker/reports/spool.js";
        const found = await loadSpool("spool", log);
        const spool = await FileSpool.open({ file: "spool", incarnation: "a", journalId: () => "j", position: () => null, found, log });
        for (let n = 1; n <= 20; n++)
          spool.append([{ kind: "report", n, blocks: [{ job: n, bytes: new Uint8Array(2 ** 20) }], returned: [] }]);
        await spool.flushed();
        spool.recorded(18);
        await spool.flushed();
        console.log((await loadSpool("spool", log)).reports.map(({ blocks }) => blocks[0].job).join());`,
    });
    expect(await wine.node(["spool.js"])).toMatchObject({ code: 0, stdout: "19,20\n" });
  });

  test("functions run from a bundle and from the app", async () => {
    expect(await succeed("map tasks.ts#square --input 11..12")).toMatch(/121[^]*144/);
    expect(await succeed("enqueue square 13 --wait")).toContain("169");
  });

  test("a bundle imports an external package", async () => {
    expect(await succeed("map external/task.js --input 1..1")).toContain("from a package");
  });

  test("a function's last output survives its crash, and one that blocks times out", async () => {
    const job = await succeed("map tasks.ts#crash --input 1..1 --attempts 1 --detach");
    expect((await skein("logs --follow", `${job}/0`)).stdout).toMatch(/first[^]*last\.{4996}/);
    expect(
      (await skein("map tasks.ts#spin --input 1..1 --attempts 1 --timeout 1s")).stderr,
    ).toMatch(/time(d )?out/);
  });

  test.each([
    ["run --conda ffmpeg -- ffmpeg", "--conda"],
    ["map site/task.js --input 1..1", "skein.files"],
    ["map install/task.js --input 1..1", "skein.install"],
    ["serve tasks.ts", "A service"],
    ["drill", "skein drill"],
    ["systemd worker", "skein systemd"],
    ["autoscale pool --add a --remove b --workers 0..1 --cpus 1 --memory 1GiB", "skein autoscale"],
  ])("skein %s is refused by name", async (line, name) => {
    const { code, stderr } = await skein(line);
    expect(code).not.toBe(0);
    expect(stderr).toMatch(new RegExp(`${name}.* is not available on Windows`));
  });

  test("a timeout ends a command and its descendants", async () => {
    const run = skein("run --timeout 15s -- node", daemon, "command", "timeout");
    const { died } = await watch("timeout");
    expect((await run).stderr).toMatch(/time(d )?out/);
    await died;
  });

  test("a cancel ends a command's descendants, and so does its own exit", async () => {
    const job = await succeed("run --detach -- node", daemon, "command", "cancel");
    const cancelled = await watch("cancel");
    await succeed("job cancel", job);
    await cancelled.died;
    const run = skein("run -- node", daemon, "command", "exit");
    const left = await watch("exit");
    wine.write({ "exit.exit": "" });
    expect(await run).toMatchObject({ code: 1, stderr: expect.stringContaining("left running") });
    await left.died;
  });

  test("a command's descendants die with a killed worker", async () => {
    await succeed("run --detach -- node", daemon, "command", "killed");
    const { died } = await watch("killed");
    up.kill();
    await died;
  });

  test("without the optional packages, functions run and commands are refused", async () => {
    for (const scope of ["@koromix", "@esbuild"])
      rmSync(join(wine.drive, "node_modules", scope), { recursive: true });
    wine.write({
      "plain.js": `import { defineTask } from "skein";
        export const double = defineTask({ name: "double", run: (n) => 2 * n });`,
    });
    up = wine.start([windowsCli, ..."up --port 0 --data bare --app plain.js".split(" ")]);
    await vi.waitFor(() => expect(up.output()).toContain("First job"), patience);
    expect(await succeed("enqueue double 617 --wait --data bare")).toContain("1234");
    expect(await skein("run --data bare -- node -v")).toMatchObject({
      code: 126,
      stderr: expect.stringContaining("optional dependencies"),
    });
  });
});
