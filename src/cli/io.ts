// The process as the CLI sees it: a port, so that tests run commands without a process.

import { once } from "node:events";
import { exitCodes } from "./exit-codes.ts";
import { hangUpEndsDaemon, isUnderNohup } from "./hang-up.ts";
import type { Machine } from "./doctor/machine.ts";
import type { StdinSource } from "./stdin-source.ts";

export interface Sink {
  readonly isTTY: boolean;
  /** Of the terminal; undefined when it is none. */
  readonly columns: number | undefined;
  /** Lines of the terminal. */
  readonly rows?: number | undefined;
  /** False when the reader is behind: wait for `drained` before writing much more. */
  write(data: string | Uint8Array): boolean;
  drained(): Promise<void>;
}

export interface Io {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stdin: AsyncIterable<Uint8Array | string> & {
    readonly isTTY: boolean;
    /** Where it comes from; left out, it is a pipe that ends. */
    readonly source?: () => Promise<StdinSource>;
  };
  readonly stdout: Sink;
  readonly stderr: Sink;
  /** Milliseconds since 1970. */
  now(): number;
  /** What `skein doctor` is told of this machine; it measures by itself unless this is set. */
  readonly machine?: Machine;
  /** Aborted when stdout takes no more: with PipeClosed when nobody reads it, and the CLI then ends without a word. */
  readonly signal: AbortSignal;
  /**
   * Calls `listener` on Ctrl-C, which then no longer ends the process. Returns a function that
   * stops it.
   */
  onInterrupt(listener: () => void): () => void;
  /** The same for a polite request to end: SIGTERM, and a closed terminal (hang-up.ts). */
  onTerminate(listener: () => void): () => void;
  /** Calls `listener` for each key at a terminal, until the function that it returns is called. */
  onKey?(listener: (key: string) => void): () => void;
}

/** What `signal` is aborted with. */
export class PipeClosed extends Error {
  override readonly name = "PipeClosed";
}

/** A command that does not notice the closed pipe is not waited for longer than this. */
const pipeGraceMs = 3_000;
export const pipeExit = 141;

export function processIo(): Io {
  const pipe = new AbortController();
  /** Who reads no more is told no more; who has a full disk is. */
  const left = new AbortController();
  const closed = (error: NodeJS.ErrnoException) => {
    if (pipe.signal.aborted) return;
    const isClosed = error.code === "EPIPE" || error.code === "ECONNRESET";
    if (isClosed) left.abort();
    // Else it is a file that takes no more.
    pipe.abort(isClosed ? new PipeClosed("nobody reads stdout") : named(error, "stdout"));
    const code = isClosed ? pipeExit : exitCodes.limit;
    setTimeout(() => process.exit(code), pipeGraceMs).unref();
  };
  // A process that listens to SIGHUP does not end by it.
  if (isUnderNohup()) process.on("SIGHUP", () => {});
  process.stdout.on("error", closed);
  // Nobody is left to be told.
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
    now: () => Date.now(),
    signal: pipe.signal,
    onInterrupt: (listener) => onSignals(["SIGINT"], listener),
    onTerminate: (listener) => {
      const stops = [
        onSignals(["SIGTERM"], listener),
        onSignals(["SIGHUP"], hangUpEndsDaemon() ? listener : () => {}),
      ];
      return () => stops.forEach((stop) => stop());
    },
    onKey: (listener) => {
      if (!process.stdin.isTTY) return () => {};
      // Loaded here, since few commands need it and all start with this file.
      const began = import("./keys.ts").then(({ onKeys }) => onKeys(process.stdin, listener));
      return () => void began.then((stop) => stop());
    },
  };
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
      return stream.isTTY ? stream.columns : undefined;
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

/** Everything written reaches its reader before the process ends. */
export async function endProcess(code: number): Promise<never> {
  const flushed = [process.stdout, process.stderr].map(
    (stream) => new Promise<void>((resolve) => stream.write("", () => resolve())),
  );
  const limit = new Promise<void>((resolve) => setTimeout(resolve, pipeGraceMs).unref());
  await Promise.race([Promise.all(flushed), limit]);
  process.exit(code);
}
