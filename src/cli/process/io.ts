// The CLI's interface to its process (streams, environment, signals), so that tests can run commands in
// memory.

import { setMaxListeners, once } from "node:events";
import { fstatSync } from "node:fs";
import { isatty } from "node:tty";
import { exitCodes } from "./exit-codes.ts";
import type { StdinSource } from "./stdin-source.ts";

export interface Sink {
  readonly isTTY: boolean;
  /** The terminal's width, or undefined if the stream is not a terminal. */
  readonly columns: number | undefined;
  /** The terminal's height. */
  readonly rows?: number | undefined;
  /** False when the reader is behind: wait for `drained` before writing much more. */
  write(data: string | Uint8Array): boolean;
  drained(): Promise<void>;
}

export interface Io {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stdin: AsyncIterable<Uint8Array | string> & {
    readonly isTTY: boolean;
    /** Inspects where stdin comes from. Without this, stdin is assumed to be a pipe that will end. */
    readonly source?: () => Promise<StdinSource>;
  };
  readonly stdout: Sink;
  readonly stderr: Sink;
  /** Whether stdout and stderr are one file or pipe, as after `2>&1`. */
  sharesOutput?(): boolean;
  /** Milliseconds since 1970. */
  now(): number;
  /** Aborted when writing to stdout fails. If the reason is PipeClosed, the CLI exits silently. */
  readonly signal: AbortSignal;
  /** From now on, the first failure to write to stdout calls `listener` instead of ending the command. */
  outliveStdout?(listener: (error: Error) => void): void;
  /** Calls `listener` on Ctrl-C instead of exiting. Returns a function that removes the listener. */
  onInterrupt(listener: () => void): () => void;
  /** Like `onInterrupt`, for SIGTERM and a closed terminal (see hang-up.ts). */
  onTerminate(listener: () => void): () => void;
  /** Calls `listener` for each key pressed in a terminal. Returns a function that removes the listener. */
  onKey?(listener: (key: string) => void): () => void;
}

/** The abort reason of `Io.signal` when the reader of stdout is gone. */
export class PipeClosed extends Error {
  override readonly name = "PipeClosed";
}

/** How long a command may keep running after stdout has failed. */
const pipeGraceMs = 3_000;

export function processIo(): Io {
  const pipe = new AbortController();
  // Every request of a command listens to this signal, and `skein doctor` makes many at once.
  setMaxListeners(0, pipe.signal);
  /** Silences stderr after a closed pipe, but not after other errors, such as a full disk. */
  const left = new AbortController();
  const closed = (error: NodeJS.ErrnoException) => {
    if (pipe.signal.aborted) return;
    const isClosed = error.code === "EPIPE" || error.code === "ECONNRESET";
    if (isClosed) left.abort();
    // Any other error comes from a file that cannot be written.
    pipe.abort(isClosed ? new PipeClosed("stdout was closed") : named(error, "stdout"));
    const code = isClosed ? exitCodes.pipe : exitCodes.limit;
    setTimeout(() => process.exit(code), pipeGraceMs).unref();
  };
  // An empty listener keeps SIGHUP from ending the process.
  if (isUnderNohup()) process.on("SIGHUP", () => {});
  process.stdout.on("error", closed);
  // There is nowhere to report an error on stderr.
  process.stderr.on("error", () => {});
  return {
    env: process.env,
    stdin: {
      [Symbol.asyncIterator]: () => process.stdin[Symbol.asyncIterator](),
      get isTTY() {
        return process.stdin.isTTY === true;
      },
      source: async () => (await import("./stdin-source.ts")).stdinSource(),
    },
    stdout: sinkOf(process.stdout, pipe.signal),
    stderr: sinkOf(process.stderr, left.signal),
    sharesOutput: () => {
      const stdout = identityOf(1);
      return stdout !== undefined && stdout === identityOf(2);
    },
    now: () => Date.now(),
    signal: pipe.signal,
    outliveStdout: (listener) =>
      void process.stdout
        .off("error", closed)
        .once("error", listener)
        .on("error", () => {}),
    onInterrupt: (listener) => onSignals(["SIGINT"], listener),
    onTerminate: (listener) => {
      const stops = [
        // SIGBREAK is Ctrl-Break on Windows.
        onSignals(["SIGTERM", "SIGBREAK"], listener),
        onSignals(["SIGHUP"], hangUpEndsDaemon() ? listener : () => {}),
      ];
      return () => stops.forEach((stop) => stop());
    },
    onKey: (listener) => {
      if (!process.stdin.isTTY) return () => {};
      // Imported lazily: every command loads this file, but few read keys.
      const began = import("./keys.ts").then(({ onKeys }) => onKeys(process.stdin, listener));
      return () => void began.then((stop) => stop());
    },
  };
}

/** Undefined if the system does not say. On Windows, no pipe has an inode, and `fstat` rejects some handles. */
function identityOf(fd: number): string | undefined {
  try {
    const { dev, ino } = fstatSync(fd, { bigint: true });
    return ino === 0n ? undefined : `${dev}:${ino}`;
  } catch {
    return undefined;
  }
}

function named(error: NodeJS.ErrnoException, path: string): Error {
  return Object.assign(error, { path });
}

function sinkOf(stream: NodeJS.WriteStream, signal: AbortSignal): Sink {
  return {
    get isTTY() {
      return stream.isTTY === true;
    },
    get columns() {
      // A terminal that was never given a size reports 0.
      return stream.isTTY ? stream.columns || 80 : undefined;
    },
    get rows() {
      return stream.isTTY ? stream.rows : undefined;
    },
    write: (data) => signal.aborted || stream.write(data),
    drained: async () => {
      if (!stream.writableNeedDrain || signal.aborted) return;
      await once(stream, "drain", { signal });
    },
  };
}

function onSignals(names: readonly NodeJS.Signals[], listener: () => void): () => void {
  for (const name of names) process.on(name, listener);
  return () => {
    for (const name of names) process.off(name, listener);
  };
}

/** Flushes stdout and stderr, then exits. */
export async function endProcess(code: number): Promise<never> {
  const flushed = [process.stdout, process.stderr].map(
    (stream) => new Promise<void>((resolve) => stream.write("", () => resolve())),
  );
  const limit = new Promise<void>((resolve) => setTimeout(resolve, pipeGraceMs).unref());
  await Promise.race([Promise.all(flushed), limit]);
  process.exit(code);
}

// Decides whether SIGHUP, which means that the terminal closed, should stop this process.
//
// A process started by `nohup` inherits "ignore SIGHUP", but Node resets all signals before any program runs,
// so neither /proc nor `ps` shows it. Two other clues remain:
//
// - Shells put the command they start in the variable `_`, and `nohup` passes it on.
// - `nohup`, `setsid` and service managers start a daemon with no terminal on any stream. On macOS, `nohup`
//   leaves stdin attached, so only the first clue works there.

export function isUnderNohup(env = process.env): boolean {
  return /(^|\/)nohup$/.test(env["_"] ?? "");
}

/** Whether closing the terminal should stop a long-running command. */
function hangUpEndsDaemon(): boolean {
  return !isUnderNohup() && [0, 1, 2].some((descriptor) => isatty(descriptor));
}
