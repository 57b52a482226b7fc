// Starts processes whose stdout and stderr are pipes, as behind `|` in a shell.
//
// What Node calls a pipe is a pair of sockets, and a socket cannot be opened by name: `echo hi > /dev/stdout`
// fails there. Node cannot make a pipe by itself, so `mkfifo` makes named ones, many at once. Both ends are opened
// and the name is removed at once: nobody else can open it, and no tool that copies the folder waits for it.

import { type ChildProcess, execFileSync, spawn, type SpawnOptions } from "node:child_process";
import { closeSync, constants, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";

/** One `mkfifo` takes as long as a short command, so it is to serve several. */
const batch = 32;

interface Pipe {
  readonly read: number;
  readonly write: number;
}

export interface Piped {
  readonly child: ChildProcess;
  /** Both are there if the process could be started. */
  readonly stdout: Readable;
  readonly stderr: Readable;
}

export interface PipedOptions extends Omit<SpawnOptions, "stdio"> {
  /** Where the names of pipes are for a moment. */
  readonly folder: string;
  readonly stdin: "ignore" | number;
  /** Descriptors from 3 on. */
  readonly more?: readonly "pipe"[];
}

export class RealPipes {
  readonly #onMissing: (error: Error) => void;
  #ready: Pipe[] = [];
  #made = 0;
  #canMake = true;

  /** `onMissing` learns why processes get sockets after all. */
  constructor(onMissing: (error: Error) => void = () => {}) {
    this.#onMissing = onMissing;
  }

  spawn(program: string, args: readonly string[], options: PipedOptions): Piped {
    const { folder, stdin, more = [], ...rest } = options;
    const pipes = this.#take(folder);
    const outputs = pipes?.map(({ write }) => write) ?? (["pipe", "pipe"] as const);
    let started = false;
    try {
      const child: ChildProcess = spawn(program, args, {
        ...rest,
        stdio: [stdin, ...outputs, ...more],
      });
      started = child.pid !== undefined;
      const [stdout, stderr] =
        pipes && started ? pipes.map(streamOf) : [child.stdout, child.stderr];
      return { child, stdout: stdout as Readable, stderr: stderr as Readable };
    } finally {
      // Its last writer closes a pipe, and that must not be this process.
      for (const { read, write } of pipes ?? []) {
        closeSync(write);
        if (!started) closeSync(read);
      }
    }
  }

  /** Closes those that nobody took. */
  close(): void {
    for (const { read, write } of this.#ready.splice(0)) {
      closeSync(read);
      closeSync(write);
    }
  }

  /** Two; undefined where none can be made. */
  #take(folder: string): Pipe[] | undefined {
    if (this.#ready.length < 2 && this.#canMake) this.#make(folder);
    return this.#ready.length < 2 ? undefined : this.#ready.splice(0, 2);
  }

  #make(folder: string): void {
    const names = Array.from({ length: batch }, () => join(folder, `pipe-${this.#made++}`));
    try {
      execFileSync("mkfifo", ["-m", "600", ...names], { stdio: ["ignore", "ignore", "pipe"] });
      for (const name of names) this.#ready.push(openBoth(name));
    } catch (error) {
      // Without the program there never will be one; a full disk, or too many open files, may pass.
      this.#canMake = (error as NodeJS.ErrnoException).code !== "ENOENT";
      this.#onMissing(error as Error);
    } finally {
      for (const name of names) rmSync(name, { force: true });
    }
  }
}

/** The reader first: a writer would wait for one. Only the reader's own end does not block. */
function openBoth(name: string): Pipe {
  const read = openSync(name, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return { read, write: openSync(name, constants.O_WRONLY) };
  } catch (error) {
    closeSync(read);
    throw error;
  }
}

function streamOf({ read }: Pipe): Readable {
  const stream = new Socket({ fd: read, readable: true, writable: false });
  // What was read is there; that no more comes is told by `close`.
  stream.on("error", () => {});
  return stream;
}

/** A process that nobody could end may keep a pipe open: it is not waited for longer than this. */
const silentMs = 500;

/** Calls `done` when all that was printed has been read, however long its reader pauses. */
export function onceAllRead(streams: readonly Readable[], done: () => void): void {
  let open = streams.length;
  for (const stream of streams) {
    const closed = () => {
      clearTimeout(timer);
      if (--open === 0) done();
    };
    const giveUp = () => {
      if (stream.isPaused()) timer.refresh();
      else stream.destroy();
    };
    const timer = setTimeout(giveUp, silentMs);
    stream.on("data", () => timer.refresh());
    if (stream.closed) closed();
    else stream.once("close", closed);
  }
}
