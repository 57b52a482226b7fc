import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  closeSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { ChildProcess } from "node:child_process";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { freshCopy } from "../../../lib/fresh-copy.fixture.ts";
import { isLinux } from "../../../lib/platform.ts";
import type { Child } from "./posix-spawn.ts";
import { type Piped, RealPipes } from "./real-pipes.ts";

const pipes = RealPipes.reusing();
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
  pipes.close();
  rmSync(folder, { recursive: true, force: true });
});

interface Case {
  readonly argv: readonly string[];
  readonly env?: Record<string, string>;
  readonly cwd?: string;
  readonly stdin?: number;
}

const sh = (script: string): Case => ({ argv: ["sh", "-c", script] });
const onPath = (PATH: string): Case => ({ argv: ["tool"], env: { PATH } });

async function run(how: "spawn" | "spawnCommand", { argv, env, cwd = ".", stdin }: Case) {
  const [program = "", ...args] = argv;
  const place = { cwd: join(folder, cwd), env: env ?? { PATH: "/usr/bin:/bin" } };
  const options = { ...place, folder, stdin: stdin ?? ("ignore" as const) };
  let piped: Piped<Child>;
  try {
    piped =
      how === "spawn"
        ? pipes.spawn(program, args, { ...options, detached: true })
        : pipes.spawnCommand(program, args, options);
  } catch (error) {
    return { hasForked: true, seen: String(error) };
  }
  const { child, stdout, stderr } = piped;
  const ended = new Promise((resolve) => {
    child.on("exit", (code, signal) => resolve({ code, signal }));
    child.on("error", (error) => resolve(String(error)));
  });
  const printed = child.pid === undefined ? [] : [text(stdout), text(stderr)];
  return { hasForked: child instanceof ChildProcess, seen: await Promise.all([ended, ...printed]) };
}

describe.skipIf(!isLinux)("a command (only on Linux)", () => {
  test.for<[string, Case]>([
    ["arguments", { argv: ["printf", "[%s]", "", "a b", "é😀", "\ud800", "x".repeat(100_000)] }],
    ["variables", { argv: ["/usr/bin/env"], env: { A: "", B: "é=\n" } }],
    ["an empty environment", { argv: ["/usr/bin/env"], env: {} }],
    ["the working directory", { argv: ["./tool"], cwd: "first" }],
    ["both outputs", sh("echo out; echo err > /dev/stderr")],
    [
      "descriptors",
      sh("ls /proc/$$/fd; readlink /proc/$$/fd/0; grep -h flags /proc/$$/fdinfo/[012]"),
    ],
    ["its session and group", sh("set -- $(cat /proc/$$/stat); echo $(($5 - $$)) $(($6 - $$))")],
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
  ])("starts without a fork, and is the same as with Node in %s", async ([, one]) => {
    const { seen } = await run("spawn", one);
    expect(await run("spawnCommand", one)).toEqual({ hasForked: false, seen });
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
    expect(await run("spawnCommand", one)).toEqual(await run("spawn", one));
  });

  test("reads its input from a file", async () => {
    const stdin = openSync(join(folder, "plain"), "r");
    onTestFinished(() => closeSync(stdin));
    const { seen } = await run("spawnCommand", { argv: ["cat"], stdin });
    expect(seen).toEqual([{ code: 0, signal: null }, 'echo "$0" "$1"', ""]);
  });

  test.for<[string, Case]>([
    ["a program", sh("kill -40 $$")],
    ["a script without a shebang", { argv: ["killed/plain"] }],
    ["behind unusable files on the PATH", onPath("locked:folder:orphan:killed")],
    ["found without a PATH", { ...sh("kill -40 $$"), env: {} }],
  ])("that is %s fails if a real-time signal kills it", async ([, one]) => {
    const { seen } = await run("spawnCommand", one);
    expect(seen[0]).toEqual({ code: null, signal: "SIG40" });
  });

  test("is left to Node on a system with 32-bit pointers", async () => {
    vi.stubGlobal("process", Object.create(process, { arch: { value: "arm" } }));
    onTestFinished(() => void vi.unstubAllGlobals());
    const { posixSpawn } = await freshCopy<typeof import("./posix-spawn.ts")>(
      import.meta.resolve("./posix-spawn.ts"),
    );
    expect(posixSpawn("/bin/true", [], { cwd: folder, env: {} }, [])).toBeUndefined();
  });

  test("gets its own exit code among others, including Node's children", async () => {
    const codes = Array.from({ length: 20 }, (_, code) => code);
    const runs = codes.map((code) => run(code % 3 ? "spawnCommand" : "spawn", sh(`exit ${code}`)));
    const ends = (await Promise.all(runs)).map(({ seen }) => seen[0]);
    expect(ends).toEqual(codes.map((code) => ({ code, signal: null })));
  });
});
