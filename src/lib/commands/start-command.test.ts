import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  closeSync,
  constants,
  rmSync,
  writeFileSync,
} from "node:fs";
import { ChildProcess, execFileSync, spawn } from "node:child_process";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { freshCopy } from "../fresh-copy.fixture.ts";
import { isLinux } from "../platform.ts";
import { type Child, startCommand } from "./start-command.ts";

type Start = typeof startCommand;

const withNode: Start = (program, args, options) =>
  spawn(program, args, { ...options, stdio: [...options.stdio] });
const url = import.meta.resolve("./start-command.ts");
let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "skein-spawn-"));
  const put = (name: string, content: string, mode = 0o755) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
    chmodSync(join(folder, name), mode);
  };
  for (const name of ["tool", "first/tool", "second/tool"]) put(name, '#!/bin/sh\necho "$0"');
  put("locked/tool", "", 0o644);
  put("folder/tool/file", "");
  put("orphan/tool", "#!/no/such/interpreter");
  put("plain", 'echo "$0" "$1"');
  put("killed/plain", "kill -40 $$");
  put("killed/tool", "#!/bin/sh\nkill -40 $$");
});
afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

interface Case {
  readonly argv: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  readonly stdin?: number;
  readonly detached?: boolean;
}

const sh = (script: string): Case => ({ argv: ["sh", "-c", script] });
const onPath = (PATH: string): Case => ({ argv: ["tool"], env: { PATH } });

async function run(start: Start, { argv, env, cwd = ".", stdin, detached = true }: Case) {
  const [program = "", ...args] = argv;
  const place = { cwd: join(folder, cwd), env: env ?? { PATH: "/usr/bin:/bin" } };
  let child: Child;
  try {
    child = start(program, args, {
      ...place,
      detached,
      stdio: [stdin ?? "ignore", "pipe", "pipe"],
    });
  } catch (error) {
    return { isOfNode: true, seen: String(error) };
  }
  const streams = child.pid === undefined ? [] : [child.stdout, child.stderr];
  const seen = await Promise.all([endOf(child), ...streams.map((one) => one && text(one))]);
  return { isOfNode: child instanceof ChildProcess, seen };
}

function endOf(child: Child): Promise<unknown> {
  return new Promise((resolve) => {
    child.on("exit", (code, signal) => resolve({ code, signal }));
    child.on("error", (error) => resolve(String(error)));
  });
}

/** A system with 32-bit pointers does not use FFI. */
async function withoutFfi(): Promise<Start> {
  const copy = await freshCopy<typeof import("./start-command.ts")>(url);
  const arch = vi.spyOn(process, "arch", "get").mockReturnValue("arm");
  await run(copy.startCommand, sh(":"));
  arch.mockRestore();
  return copy.startCommand;
}

describe.skipIf(!isLinux).each(["with", "without"])("%s FFI, a command (only on Linux)", (ffi) => {
  let start = startCommand;
  beforeAll(async () => {
    if (ffi === "without") start = await withoutFfi();
  });

  test.for<[string, Case]>([
    ["arguments", { argv: ["printf", "[%s]", "", "a b", "é😀", "\ud800", "x".repeat(100_000)] }],
    ["variables", { argv: ["/usr/bin/env"], env: { A: "", B: "é=\n", C: undefined } }],
    ["an empty environment", { argv: ["/usr/bin/env"], env: {} }],
    ["the working directory", { argv: ["./tool"], cwd: "first" }],
    ["both outputs", sh("echo out; echo err >&2")],
    ["descriptors", sh("ls /proc/$$/fd; readlink /proc/$$/fd/0; grep flags /proc/$$/fdinfo/0")],
    ["its session and group", sh("set -- $(cat /proc/$$/stat); echo $(($5 - $$)) $(($6 - $$))")],
    ["a shared session", { ...sh("cut -d ' ' -f 5,6 /proc/$$/stat"), detached: false }],
    ["signals and their mask", { argv: ["grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"] }],
    ["limits and the umask", sh("cat /proc/$$/limits; umask")],
    ["an exit code", sh("exit 255")],
    ["the exit code 127", sh("exit 127")],
    ["a fatal signal", sh("kill -TERM $$")],
    ["a signal with two names", sh("ulimit -c 0; kill -ABRT $$")],
    ["the order of the PATH", onPath("/none:plain:second:first")],
    ["an empty entry of the PATH", onPath("/none::first")],
    ["a script without a shebang", { argv: ["./plain", "word"] }],
    ["unusable files on the PATH", onPath("locked:folder:orphan:second")],
    ["no PATH", { argv: ["echo", "hi"], env: {} }],
    ["a script without a shebang on the PATH", { argv: ["plain", "word"], env: { PATH: "." } }],
  ])("is the same as with Node in %s", async ([, one]) => {
    const { seen } = await run(withNode, one);
    expect(await run(start, one)).toEqual({ isOfNode: false, seen });
  });

  test.for<[string, Case]>([
    ["a missing program", { argv: ["none"] }],
    ["an empty name", { argv: [""] }],
    ["a missing interpreter", onPath("orphan")],
    ["a missing directory", { argv: ["/bin/true"], cwd: "none" }],
    ["a file that is not executable", onPath("locked")],
    ["an argument that is too long", { argv: ["true", "x".repeat(3_000_000)] }],
    ["a zero byte in an argument", { argv: ["echo", "a\0b"] }],
    ["a zero byte in a variable", { argv: ["/bin/true"], env: { A: "a\0b" } }],
  ])("is left to Node if it has %s", async ([, one]) => {
    expect(await run(start, one)).toEqual(await run(withNode, one));
  });

  test("reads its input from a file", async () => {
    const stdin = openSync(join(folder, "plain"), "r");
    onTestFinished(() => closeSync(stdin));
    const { seen } = await run(start, { argv: ["cat"], stdin });
    expect(seen).toEqual([{ code: 0, signal: null }, 'echo "$0" "$1"', ""]);
  });

  test.for<[string, Case]>([
    ["a program", sh("kill -40 $$")],
    ["a script without a shebang", { argv: ["killed/plain"] }],
    ["behind unusable files on the PATH", onPath("locked:folder:orphan:killed")],
    ["found without a PATH", { ...sh("kill -40 $$"), env: {} }],
  ])("that is %s fails if a real-time signal kills it", async ([, one]) => {
    const { seen } = await run(start, one);
    expect(seen[0]).toEqual({ code: null, signal: "SIG40" });
  });

  test("can open its outputs by name", async () => {
    const { seen } = await run(start, sh("echo out > /dev/stdout; echo err > /dev/stderr"));
    expect(seen.slice(1)).toEqual(["out\n", "err\n"]);
  });

  test("has outputs that block", async () => {
    const { seen } = await run(start, sh("grep -h flags /proc/$$/fdinfo/[12]"));
    const flags = typeof seen[1] === "string" ? (seen[1].match(/\d+/g) ?? []) : [];
    expect(flags.map((one) => parseInt(one, 8) & constants.O_NONBLOCK)).toEqual([0, 0]);
  });

  test("waits for what is written to another pipe, until it is killed", async () => {
    const script = "echo ready; read line <&3; echo $line; read line <&3";
    const stdio = ["ignore", "pipe", "ignore", "pipe"] as const;
    const child = start("/bin/sh", ["-c", script], { cwd: folder, env: {}, stdio });
    const [ended, lines] = [endOf(child), child.stdout?.setEncoding("utf8").iterator()];
    onTestFinished(() => void child.stdio[3]?.destroy());
    await lines?.next();
    // Its direction follows from its number.
    (child.stdio[3] as Writable).write("hi\n");
    expect((await lines?.next())?.value).toBe("hi\n");
    child.kill();
    expect(await ended).toEqual({ code: null, signal: "SIGTERM" });
  });

  test("inherits blocking streams, and keeps a program alive that has nothing else to do", () => {
    const script = `
      import { startCommand } from ${JSON.stringify(url)};
      process.stdin.pause();
      const line = "sleep 0.1; grep flags /proc/$$/fdinfo/0; kill -64 $$";
      const options = { cwd: ".", env: process.env, stdio: ["inherit", "inherit", "inherit"] };
      startCommand("sh", ["-c", line], options).on("exit", (_, signal) => console.log(signal));`;
    const flags = ffi === "with" ? [] : ["--no-experimental-ffi"];
    const args = [...flags, "--input-type=module", "--eval", script];
    expect(execFileSync(process.execPath, args, { encoding: "utf8" })).toBe("flags:\t02\nSIG64\n");
  });

  test("gets its own exit code among others, including Node's children", async () => {
    const codes = Array.from({ length: 20 }, (_, code) => code);
    const runs = codes.map((code) => run(code % 3 ? start : withNode, sh(`exit ${code}`)));
    const ends = (await Promise.all(runs)).map(({ seen }) => seen[0]);
    expect(ends).toEqual(codes.map((code) => ({ code, signal: null })));
  });
});
