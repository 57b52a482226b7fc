// Starts a laptop cluster: `skein up` as a child process, by default in a temporary directory. `close` stops
// it with a signal. If this process dies instead, the cluster exits because its stdin closes.
//
// A temporary cluster reports the work that it discards by writing directly to this process's stderr. That works however
// this process ends, and needs no signal handler, which would change how the process exits.

import { spawn, type ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { isWindows } from "../lib/platform.ts";
import { SkeinError } from "../protocol/errors.ts";
import { checkNotCompiled } from "./own-runtime.ts";
import { withoutSecrets } from "./secret-names.ts";

export interface LaptopOptions {
  /** Defaults to 1. */
  readonly workers?: number | undefined;
  /** Defaults to 1. */
  readonly masters?: number | undefined;
  /** This directory is kept. By default, a temporary one is used and removed. */
  readonly dataDir?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The path of the CLI script. Defaults to this package's. */
  readonly cli?: string | undefined;
  /** How long the cluster may take to exit before it is killed. */
  readonly endMs?: number | undefined;
}

export interface Laptop {
  /** Addresses of its masters. */
  readonly urls: readonly string[];
  readonly token: string;
  /** The process ids of the masters and workers, as reported by `skein up`. */
  readonly pids: Readonly<Record<string, unknown>>;
  /** How the cluster exited, or undefined while it is running. */
  readonly ended: () => string | undefined;
  readonly close: () => Promise<void>;
}

/** Generous, because a busy machine starts processes slowly. A failed start exits and is noticed immediately. */
const readyMs = 120_000;
const endMsDefault = 8_000;
const stderrFd = 2;
const stderrCharsMax = 8_192;

/** One listener serves all clusters, because Node warns of more than ten. */
const atExits = new Set<() => void>();
const runAtExits = () => atExits.forEach((run) => run());

/** Starts a cluster and waits until it is ready. @throws SkeinError `unreachable` with what it printed. */
export async function startLaptop(options: LaptopOptions = {}): Promise<Laptop> {
  options.signal?.throwIfAborted();
  checkNotCompiled("A laptop cluster");
  const cli = options.cli ?? cliFile();
  const dataDir = options.dataDir ?? (await mkdtemp(resolve(tmpdir(), "skein-")));
  const child = spawnUp(cli, dataDir, options);
  const { exited, stderr, code } = watch(child);
  const atExit = () => code() === undefined && stopNow(child, dataDir);
  if (options.dataDir === undefined) {
    if (!process.listeners("exit").includes(runAtExits)) process.on("exit", runAtExits);
    atExits.add(atExit);
  }
  const close = async () => {
    if (code() === undefined) askToStop(child);
    const late = setTimeout(() => child.kill("SIGKILL"), options.endMs ?? endMsDefault);
    await exited;
    clearTimeout(late);
    atExits.delete(atExit);
    if (options.dataDir === undefined) await rm(dataDir, { recursive: true, force: true });
  };
  try {
    const ready = await readyLine(child, exited, options.signal);
    for (const stream of [child.stdin, child.stdout, child.stderr]) {
      if (stream instanceof Socket) stream.unref();
    }
    child.unref();
    const ended = () => (code() === undefined ? undefined : `${code()}${stderr()}`);
    return { ...ready, ended, close };
  } catch (cause) {
    await close();
    if (options.signal?.aborted) throw cause;
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new SkeinError("unreachable", `The laptop cluster did not start: ${why}${stderr()}`, {
      cause,
      hint: "Run `skein up` manually, or set SKEIN_URL to use a running cluster.",
    });
  }
}

/** On Windows a signal would kill the cluster before it has cleaned up. */
function askToStop(child: ChildProcess): void {
  if (isWindows) child.stdin?.destroy();
  else child.kill("SIGTERM");
}

/** Waits synchronously. In a container, the exit of this process would kill the cluster before it could report anything. */
function stopNow(child: ChildProcess, dataDir: string): void {
  askToStop(child);
  const never = new Int32Array(new SharedArrayBuffer(4));
  const endAt = performance.now() + endMsDefault;
  while (existsSync(dataDir) && performance.now() < endAt) Atomics.wait(never, 0, 0, 10);
}

function spawnUp(cli: string, dataDir: string, options: LaptopOptions): ChildProcess {
  const { masters = 1, workers = 1 } = options;
  const { SKEIN_URL: _url, SKEIN_DATA: _data, ...env } = withoutSecrets(process.env);
  const counts = ["--masters", String(masters), "--workers", String(workers)];
  const args = ["--data", dataDir, "--port", "0", ...counts];
  // The cluster removes its own data, so that its token is not left behind if this process is killed.
  const isTemporary = options.dataDir === undefined;
  const temporary = isTemporary ? ["--remove-data", "--loss-fd", "3"] : [];
  return spawn(
    process.execPath,
    [cli, "up", ...args, "--json", "--exit-with-stdin", ...temporary],
    {
      stdio: ["pipe", "pipe", "pipe", isTemporary ? stderrFd : "ignore"],
      env,
      // Ctrl-C in a terminal should reach the cluster too. But Windows kills an attached child with its parent.
      detached: isWindows,
      windowsHide: true,
    },
  );
}

/** The compiled CLI, beside this file or, when this runs from source, in dist. */
function cliFile(): string {
  const candidates = ["../cli/main.js", "../../dist/cli/main.js"];
  const files = candidates.map((path) => fileURLToPath(new URL(path, import.meta.url)));
  const file = files.find((candidate) => existsSync(candidate));
  if (file !== undefined) return file;
  throw new SkeinError("unreachable", `The skein CLI was not found at ${files.join(" or ")}.`, {
    hint: "Set SKEIN_URL to use a running cluster, or keep skein out of your application's bundle. In a checkout, run `npm run build`.",
  });
}

function watch(child: ChildProcess) {
  let text = "";
  let how: string | undefined;
  child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
    text = (text + chunk).slice(-stderrCharsMax);
  });
  // Nothing is written to stdin, but its closing may still raise an error.
  child.stdin?.on("error", () => {});
  const exited = new Promise<void>((resolve) => {
    child.once("error", (error) => {
      how ??= error.message;
      resolve();
    });
    child.once("exit", (code, signal) => {
      how ??= signal ? `killed by ${signal}` : `exit code ${code}`;
      resolve();
    });
  });
  return {
    exited,
    code: () => how,
    stderr: () => (text.trim() === "" ? "" : `\n${text.trim()}`),
  };
}

type Ready = Pick<Laptop, "urls" | "token" | "pids">;

async function readyLine(
  child: ChildProcess,
  exited: Promise<void>,
  signal: AbortSignal | undefined,
): Promise<Ready> {
  signal?.throwIfAborted();
  if (!child.stdout) throw new Error("its output could not be parsed");
  const limit = AbortSignal.timeout(readyMs);
  const over = signal ? AbortSignal.any([signal, limit]) : limit;
  const lines = createInterface({ input: child.stdout, signal: over });
  const found = Promise.withResolvers<Ready>();
  lines.on("line", (line) => {
    const ready = parseReady(line);
    if (ready) found.resolve(ready);
  });
  over.addEventListener("abort", () => {
    found.reject(signal?.aborted ? signal.reason : new Error(`not ready after ${readyMs} ms`));
  });
  void exited.then(() => found.reject(new Error("it exited before it was ready")));
  try {
    return await found.promise;
  } finally {
    lines.close();
    // Discard later output so that it does not fill the pipe.
    child.stdout.resume();
  }
}

/** The line that `skein up --json` prints when it is ready. */
interface ReadyLine {
  readonly ready: boolean;
  readonly token: string;
  readonly masters: readonly { readonly id: string; readonly url: string; readonly pid: number }[];
  readonly pids: Laptop["pids"];
}

function parseReady(line: string): Ready | undefined {
  try {
    const said = JSON.parse(line) as Partial<ReadyLine>;
    if (!said.ready || said.masters === undefined || typeof said.token !== "string") return;
    const pids = { ...said.pids, masters: said.masters.map(({ id, pid }) => ({ id, pid })) };
    return { urls: said.masters.map(({ url }) => url), token: said.token, pids };
  } catch {
    // Some other line.
    return undefined;
  }
}
