// Starts a command with `posix_spawn`, which shares this process's memory until the exec.
//
// On Linux, Node forks. That copies the page tables, and every page that this process writes afterwards faults again,
// which costs more than a short command. Delete this file when Node's libuv uses `posix_spawn` there too.
//
// Every command that can start does so here, because Node reports a child that a real-time signal has killed as one that
// has exited with 0. That false success remains only where FFI or real pipes are unavailable. After a failed start nothing
// has run, so the caller repeats it with Node, which reports the error.

import { EventEmitter } from "node:events";
import { constants, existsSync } from "node:fs";
import { constants as system, devNull } from "node:os";
import { withoutWarning } from "../../../lib/experimental.ts";
import { isLinux } from "../../../lib/platform.ts";

/** The part of a `ChildProcess` that a command needs. */
export interface Child {
  readonly pid?: number | undefined;
  on(event: "error", listener: (error: Error) => void): unknown;
  on(event: "exit", listener: (code: number | null, signal: string | null) => void): unknown;
}

export interface Place {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
}

/** These values are the same in glibc and musl. */
const flags = { signalDefaults: 0x04, signalMask: 0x08, session: 0x80, noHang: 1 };
/** The structures are opaque. On 64-bit systems, they take 80, 336 and 128 bytes. */
const structureBytes = 512;
/** `execvp` uses this if there is no PATH. */
const defaultPath = "/bin:/usr/bin";
const shell = "/bin/sh";
const { EACCES, ENOENT, ENOEXEC, ENOTDIR } = system.errno;
/** After these errors, `execvp` tries the next folder of the PATH. */
const skippedErrors = new Set([EACCES, ENOENT, ENOTDIR]);

type Libc = ReturnType<typeof declareLibc>;

/** Null if this system must fork. */
let libc: Libc | null | undefined;
const running = new Map<number, EventEmitter>();

/**
 * Starts a program in a new session, as `detached` does. Returns undefined if it has not started.
 * Unlike a `ChildProcess`, the child does not keep this process alive.
 */
export function posixSpawn(
  program: string,
  args: readonly string[],
  { cwd, env }: Place,
  stdio: readonly ("ignore" | number)[],
): Child | undefined {
  if (libc === undefined) libc = load();
  if (!libc) return undefined;
  const argv = [program, ...args];
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  if ([cwd, ...argv, ...variables].some((text) => text.includes("\0"))) return undefined;
  for (const file of program.includes("/") ? [program] : filesOnPath(program, { cwd, env })) {
    let { pid, error } = libc.spawn(file, argv, variables, cwd, stdio);
    // As in `execvp`, a script without a shebang goes to the shell.
    if (error === ENOEXEC)
      ({ pid, error } = libc.spawn(shell, [shell, file, ...args], variables, cwd, stdio));
    if (skippedErrors.has(error)) continue;
    if (error) return undefined;
    const child = Object.assign(new EventEmitter(), { pid });
    running.set(pid, child);
    return child;
  }
  return undefined;
}

function load(): Libc | null {
  // With 32-bit pointers, the lists from `listOf` would end after their first string.
  if (!isLinux || !/64|s390x/.test(process.arch)) return null;
  let loaded: Libc;
  try {
    loaded = declareLibc();
  } catch {
    // This Node has no FFI or forbids it, or glibc is older than 2.29.
    return null;
  }
  // Under an emulator such as QEMU, a failed exec looks like a program that exits with 127.
  const probe = loaded.spawn("/", ["/"], [], "/", []);
  if (!probe.error) {
    loaded.wait(probe.pid, 0);
    return null;
  }
  process.on("SIGCHLD", () => reap(loaded));
  return loaded;
}

/** `posix_spawnp` would search this process's PATH instead of the command's. */
function filesOnPath(program: string, { cwd, env }: Place): Iterable<string> {
  return (env["PATH"] ?? defaultPath)
    .split(":")
    .values()
    .map((folder) => (folder === "" ? program : `${folder}/${program}`))
    .filter((file) => existsSync(file.startsWith("/") ? file : `${cwd}/${file}`));
}

/** libuv waits only for its own children, and this only for the others. */
function reap({ wait }: Libc): void {
  for (const [pid, child] of running) {
    const status = wait(pid, flags.noHang);
    if (status === undefined) continue;
    running.delete(pid);
    const signal = status & 0x7f;
    if (signal === 0) child.emit("exit", status >> 8, null);
    else child.emit("exit", null, signalName(signal));
  }
}

/** Real-time signals have no names. */
function signalName(signal: number): string {
  return Object.entries(system.signals).find(([, one]) => one === signal)?.[0] ?? `SIG${signal}`;
}

function declareLibc() {
  const ffi = withoutWarning(() => process.getBuiltinModule("node:ffi"));
  const library = new ffi.DynamicLibrary(null);
  const [int, pointer] = ["int32", "pointer"] as const;
  const declare = (name: string, ...types: ("int16" | "int32" | "pointer")[]) =>
    library.getFunction(name, { arguments: types, return: int });
  const ofActions = "posix_spawn_file_actions";
  const begin = declare(`${ofActions}_init`, pointer);
  const open = declare(`${ofActions}_addopen`, pointer, int, pointer, int, int);
  const duplicate = declare(`${ofActions}_adddup2`, pointer, int, int);
  const enter = declare(`${ofActions}_addchdir_np`, pointer, pointer);
  const end = declare(`${ofActions}_destroy`, pointer);
  const spawn = declare("posix_spawn", pointer, pointer, pointer, pointer, pointer, pointer);
  const waitpid = declare("waitpid", int, pointer, int);

  // As with Node, no signal is blocked or ignored. `sigfillset` would omit two, which glibc would leave ignored.
  const [actions, attributes] = [Buffer.alloc(structureBytes), Buffer.alloc(structureBytes)];
  const allSignals = Buffer.alloc(structureBytes, 0xff);
  const wanted = flags.signalDefaults | flags.signalMask | flags.session;
  const failure =
    declare("posix_spawnattr_init", pointer)(attributes) ||
    declare("posix_spawnattr_setsigdefault", pointer, pointer)(attributes, allSignals) ||
    declare("posix_spawnattr_setflags", pointer, "int16")(attributes, wanted);
  if (failure) throw new Error(`posix_spawn refuses its attributes with error ${failure}`);

  const result = new Int32Array(new ArrayBuffer(4));
  /** Returns a C array of strings. They are stored behind it, so they live as long as it does. */
  const listOf = (texts: readonly string[]): Buffer => {
    const joined = `${texts.join("\0")}\0`;
    let at = 8 * (texts.length + 1);
    const list = Buffer.allocUnsafe(at + Buffer.byteLength(joined)).fill(0, 0, at);
    list.write(joined, at);
    const address = ffi.getRawPointer(list);
    const pointers = new BigUint64Array(list.buffer, list.byteOffset, texts.length);
    for (let i = 0; i < texts.length; i++, at = list.indexOf(0, at) + 1)
      pointers[i] = address + BigInt(at);
    return list;
  };
  return {
    /** The pid is valid only if the error number is 0. */
    spawn(
      file: string,
      argv: readonly string[],
      variables: readonly string[],
      cwd: string,
      stdio: readonly ("ignore" | number)[],
    ): { pid: number; error: number } {
      const redirect = (from: "ignore" | number, to: number) =>
        from === "ignore"
          ? open(actions, to, devNull, constants.O_RDONLY, 0)
          : duplicate(actions, from, to);
      const notBegun = begin(actions);
      if (notBegun) return { pid: 0, error: notBegun };
      const error =
        stdio.map(redirect).find(Boolean) ||
        enter(actions, cwd) ||
        spawn(result, file, actions, attributes, listOf(argv), listOf(variables));
      end(actions);
      return { pid: result[0] ?? 0, error };
    },
    /** Returns the status of a child that has ended. */
    wait: (pid: number, how: number) => (waitpid(pid, result, how) === pid ? result[0] : undefined),
  };
}
