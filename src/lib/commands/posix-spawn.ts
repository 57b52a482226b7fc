// Starts a command with `posix_spawn`, which shares this process's memory until the exec.
//
// On Linux, Node forks. That copies the page tables, and every page that this process writes afterwards faults again,
// which costs more than a short command.

import { constants, existsSync } from "node:fs";
import { constants as system, devNull } from "node:os";
import { withoutWarning } from "../experimental.ts";
import { exitOf, type Launch, type Launcher, type OnExit } from "./launch.ts";

/** These values are the same in glibc and musl. */
const flags = { signalDefaults: 0x04, signalMask: 0x08, session: 0x80, noHang: 1 };
const files = { getFlags: 3, setFlags: 4, closeOnExec: 0o2000000 };
/** The structures are opaque. On 64-bit systems, they take 80, 336 and 128 bytes. */
const structureBytes = 512;
/** `execvp` uses this if there is no PATH. */
const defaultPath = "/bin:/usr/bin";
const shell = "/bin/sh";
const { EACCES, ENOENT, ENOEXEC, ENOTDIR } = system.errno;
/** After these errors, `execvp` tries the next folder of the PATH. */
const skippedErrors = new Set([EACCES, ENOENT, ENOTDIR]);

type Libc = ReturnType<typeof declareLibc>;

/** Each is null if this system lacks it. */
let libc: Libc | null | undefined;
let launcher: Launcher | null | undefined;

/** Returns null if this system must fork. */
export function posixLauncher(): Launcher | null {
  if (launcher !== undefined) return launcher;
  const loaded = load();
  return (launcher = loaded && reportsFailedExec(loaded) ? createLauncher(loaded) : null);
}

/** Returns the two ends of a new pipe, or undefined if there is no FFI or no free descriptor. */
export function libcPipe(): ReturnType<Libc["pipe"]> {
  return load()?.pipe();
}

function load(): Libc | null {
  if (libc !== undefined) return libc;
  try {
    // With 32-bit pointers, the lists from `listOf` would end after their first string.
    return (libc = /64|s390x/.test(process.arch) ? declareLibc() : null);
  } catch {
    // This Node has no FFI or forbids it, or glibc is older than 2.29.
    return (libc = null);
  }
}

/** Under an emulator such as QEMU, a failed exec looks like a program that exits with 127. */
function reportsFailedExec({ spawn, wait }: Libc): boolean {
  const { pid, error } = spawn("/", ["/"], [], { cwd: "/", detached: false, stdio: [] });
  if (!error) wait(pid, 0);
  return error !== 0;
}

function createLauncher(loaded: Libc): Launcher {
  const running = new Map<number, OnExit>();
  // libuv reaps only the children that it has started, and this function reaps only those from `posix_spawn`.
  const reap = () => {
    for (const [pid, onExit] of running) {
      const status = loaded.wait(pid, flags.noHang);
      if (status === undefined) continue;
      running.delete(pid);
      if (running.size === 0) keepAlive.unref();
      onExit(...exitOf(status));
    }
  };
  // A listener for a signal does not keep the event loop running.
  const keepAlive = setInterval(() => {}, 2 ** 30).unref();
  process.on("SIGCHLD", reap);
  return (launch, onExit) => {
    const pid = execute(loaded, launch);
    if (pid === undefined) return undefined;
    running.set(pid, onExit);
    keepAlive.ref();
    return pid;
  };
}

function execute({ spawn }: Libc, launch: Launch): number | undefined {
  const { program, args, cwd, env } = launch;
  const argv = [program, ...args];
  const variables = Object.entries(env)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${value}`);
  if ([cwd, ...argv, ...variables].some((text) => text.includes("\0"))) return undefined;
  for (const file of program.includes("/") ? [program] : filesOnPath(launch)) {
    let { pid, error } = spawn(file, argv, variables, launch);
    // As in `execvp`, a script without a shebang goes to the shell.
    if (error === ENOEXEC)
      ({ pid, error } = spawn(shell, [shell, file, ...args], variables, launch));
    if (!skippedErrors.has(error)) return error ? undefined : pid;
  }
  return undefined;
}

/** `posix_spawnp` would search this process's PATH instead of the command's. */
function filesOnPath({ program, cwd, env }: Launch): Iterable<string> {
  return (env["PATH"] ?? defaultPath)
    .split(":")
    .values()
    .map((folder) => (folder === "" ? program : `${folder}/${program}`))
    .filter((file) => existsSync(file.startsWith("/") ? file : `${cwd}/${file}`));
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
  const pipe = declare("pipe2", pointer, int);
  const fcntl = declare("fcntl", int, int, int);

  const createAttributes = (more: number) => {
    // As with Node, no signal is blocked or ignored. `sigfillset` would omit two, which glibc would leave ignored.
    const [attributes, allSignals] = [
      Buffer.alloc(structureBytes),
      Buffer.alloc(structureBytes, 0xff),
    ];
    const wanted = flags.signalDefaults | flags.signalMask | more;
    const failure =
      declare("posix_spawnattr_init", pointer)(attributes) ||
      declare("posix_spawnattr_setsigdefault", pointer, pointer)(attributes, allSignals) ||
      declare("posix_spawnattr_setflags", pointer, "int16")(attributes, wanted);
    if (failure) throw new Error(`posix_spawn refuses its attributes with error ${failure}`);
    return attributes;
  };
  const [inOwnSession, inThisSession] = [createAttributes(flags.session), createAttributes(0)];
  const [actions, result] = [Buffer.alloc(structureBytes), new Int32Array(new ArrayBuffer(8))];
  const redirect = (from: Launch["stdio"][number], to: number) => {
    if (from === "ignore") return open(actions, to, devNull, constants.O_RDONLY, 0);
    if (from !== "inherit") return duplicate(actions, from, to);
    // Node makes its own streams nonblocking, which few programs expect. Its `spawn` undoes that too.
    fcntl(to, files.setFlags, fcntl(to, files.getFlags, 0) & ~constants.O_NONBLOCK);
    return duplicate(actions, to, to);
  };
  const list = (texts: readonly string[]) => listOf(texts, (bytes) => ffi.getRawPointer(bytes));
  return {
    /** The pid is valid only if the error number is 0. */
    spawn: (
      file: string,
      argv: readonly string[],
      variables: readonly string[],
      { cwd, detached, stdio }: Pick<Launch, "cwd" | "detached" | "stdio">,
    ): { pid: number; error: number } => {
      const attributes = detached ? inOwnSession : inThisSession;
      const notBegun = begin(actions);
      if (notBegun) return { pid: 0, error: notBegun };
      const error =
        stdio.map(redirect).find(Boolean) ||
        enter(actions, cwd) ||
        spawn(result, file, actions, attributes, list(argv), list(variables));
      end(actions);
      return { pid: result[0] ?? 0, error };
    },
    /** Returns the status of a child that has ended. */
    wait: (pid: number, how: number) => (waitpid(pid, result, how) === pid ? result[0] : undefined),
    pipe: () =>
      pipe(result, files.closeOnExec) ? undefined : { read: result[0] ?? 0, write: result[1] ?? 0 },
  };
}

/** Returns a C array of strings. They are stored behind it, so they live as long as it does. */
function listOf(texts: readonly string[], addressOf: (list: Buffer) => bigint): Buffer {
  const joined = `${texts.join("\0")}\0`;
  let at = 8 * (texts.length + 1);
  const list = Buffer.allocUnsafe(at + Buffer.byteLength(joined)).fill(0, 0, at);
  list.write(joined, at);
  const address = addressOf(list);
  const pointers = new BigUint64Array(list.buffer, list.byteOffset, texts.length);
  for (let i = 0; i < texts.length; i++, at = list.indexOf(0, at) + 1)
    pointers[i] = address + BigInt(at);
  return list;
}
