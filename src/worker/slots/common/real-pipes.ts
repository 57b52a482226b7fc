// Starts processes whose stdout and stderr are real pipes, as in a shell pipeline.
//
// Node's "pipe" is a socket pair, which cannot be opened by name, so `echo hi > /dev/stdout` fails. Node
// cannot create real pipes, so `mkfifo` creates named ones in batches. Each is opened at both ends and
// unlinked immediately. No other process can then open it, and a tool that copies the folder cannot block on
// it.
//
// Only Linux needs them. On macOS and the BSDs, opening /dev/stdout duplicates the descriptor, which works for a
// socket. Named pipes would also be slow on macOS, where kqueue does not report that the last writer has gone.

import { type ChildProcess, execFileSync, spawn, type SpawnOptions } from "node:child_process";
import { closeSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";
import {
  type Child,
  type CommandOptions,
  openPipe,
  type Pipe,
  startCommand,
} from "../../../lib/commands/start-command.ts";
import { platform } from "../../../lib/platform.ts";
import { ownGroup } from "../../../lib/platform/programs.ts";
import { openFilesLimit } from "../../../lib/proc.ts";

/** Running `mkfifo` costs as much as a short command, so each run creates many pipes. */
const batchMax = 32;
/** A batch takes at most a sixteenth of the limit on open files, because each pipe has two ends. */
const filesPerPipeMin = 32;
const sockets = ["pipe", "pipe"] as const;

export interface Piped<Process = ChildProcess> {
  readonly child: Process;
  /** Both streams exist if the process started. */
  readonly stdout: Readable;
  readonly stderr: Readable;
}

export interface PipedOptions extends Omit<SpawnOptions, "stdio"> {
  /** The folder in which the named pipes briefly exist. */
  readonly folder: string;
  readonly stdin: "ignore" | number;
  /** Descriptors from 3 on. */
  readonly more?: readonly ("pipe" | "overlapped" | number)[];
}

type PipedCommand = Omit<CommandOptions, "stdio"> & Pick<PipedOptions, "folder" | "stdin">;

export class RealPipes {
  readonly #onMissing: (error: Error) => void;
  #ready: Pipe[] = [];
  #made = 0;
  #canMake: boolean;
  #reuses = false;

  /** `onMissing` is called with the error when processes fall back to sockets. */
  constructor(onMissing: (error: Error) => void = () => {}, system: NodeJS.Platform = platform) {
    this.#canMake = system === "linux";
    this.#onMissing = onMissing;
  }

  /** For processes that run one at a time in the same sandbox. They share two pipes for as long as each ends cleanly. */
  static reusing(): RealPipes {
    const pipes = new RealPipes();
    pipes.#reuses = true;
    return pipes;
  }

  spawn(program: string, args: readonly string[], options: PipedOptions): Piped {
    const { folder, stdin, more = [], ...rest } = options;
    return this.#start(folder, (outputs) =>
      spawn(program, args, { ...rest, stdio: [stdin, ...(outputs ?? sockets), ...more] }),
    );
  }

  /** Starts a command in its own process group. */
  spawnCommand(program: string, args: readonly string[], options: PipedCommand): Piped<Child> {
    const { folder, stdin, ...rest } = options;
    return this.#start(folder, (outputs) =>
      startCommand(program, args, {
        ...rest,
        ...ownGroup,
        stdio: [stdin, ...(outputs ?? sockets)],
      }),
    );
  }

  /** `start` gets the write ends, if there are real pipes. */
  #start<Process extends Child>(
    folder: string,
    start: (outputs?: readonly number[]) => Process,
  ): Piped<Process> {
    const pipes = this.#take(folder);
    let started = false;
    try {
      const child = start(pipes?.map(({ write }) => write));
      started = child.pid !== undefined;
      const [stdout, stderr] =
        pipes && started ? pipes.map((pipe) => this.#streamOf(pipe)) : [child.stdout, child.stderr];
      return { child, stdout: stdout as Readable, stderr: stderr as Readable };
    } finally {
      for (const pipe of pipes ?? []) {
        // A pipe ends when its last writer closes it, so this process must not keep the write end.
        if (started) closeSync(pipe.write);
        else this.#ready.push(pipe);
      }
    }
  }

  /** Closes the unused pipes. */
  close(): void {
    this.#reuses = false;
    for (const { read, write } of this.#ready.splice(0)) {
      closeSync(read);
      closeSync(write);
    }
  }

  #streamOf({ read }: Pipe): Readable {
    const stream = new Socket({ fd: read, readable: true, writable: false });
    // The data read so far is still valid, and `close` signals the end.
    stream.on("error", () => {});
    // At its end, a pipe is empty and has no writer, so nothing of this process can reach the next one's output.
    stream.on("end", () => {
      if (this.#reuses && !stream.destroyed) this.#reopen(read);
    });
    return stream;
  }

  /** Unlike duplicates, the new descriptors do not have the flags that the last process has set. */
  #reopen(fd: number): void {
    try {
      this.#ready.push(openPipe(`/proc/self/fd/${fd}`));
    } catch {
      // The process has changed the pipe's mode, or there is no /proc. A new pipe takes its place.
    }
  }

  /** Returns two pipes, or undefined if they cannot be created. */
  #take(folder: string): Pipe[] | undefined {
    if (this.#ready.length < 2 && this.#canMake) this.#make(folder);
    return this.#ready.length < 2 ? undefined : this.#ready.splice(0, 2);
  }

  #make(folder: string): void {
    // If the first pair was not enough, this system may be unable to reopen pipes.
    const length = this.#reuses && this.#made === 0 ? 2 : batchSize();
    const names = Array.from({ length }, () => join(folder, `pipe-${this.#made++}`));
    try {
      execFileSync("mkfifo", ["-m", "600", ...names], { stdio: ["ignore", "ignore", "pipe"] });
      for (const name of names) this.#ready.push(openPipe(name));
    } catch (error) {
      // A missing `mkfifo` is permanent. A full disk or too many open files may be temporary.
      this.#canMake = (error as NodeJS.ErrnoException).code !== "ENOENT";
      this.#onMissing(error as Error);
    } finally {
      for (const name of names) rmSync(name, { force: true });
    }
  }
}

function batchSize(): number {
  const affordable = Math.floor((openFilesLimit() ?? Infinity) / filesPerPipeMin);
  return Math.max(2, Math.min(batchMax, affordable));
}

/** Whether a link in /proc/<pid>/fd with this target is one of these pipes. */
export function isRealPipe(target: string): boolean {
  return /\/pipe-\d+ \(deleted\)$/.test(target);
}

/** How long to wait on a silent pipe, which an unkillable process may be holding open. */
const silentMs = 500;

/** Calls `done` when all that was printed has been read, however long its reader pauses. */
export function onceAllRead(streams: readonly Readable[], done: () => void): void {
  const unfinished = streams.filter((stream) => !stream.closed);
  let open = unfinished.length;
  if (open === 0) return done();
  for (const stream of unfinished) {
    let lastCheck: NodeJS.Immediate | undefined;
    const closed = () => {
      clearTimeout(timer);
      clearImmediate(lastCheck);
      if (--open === 0) done();
    };
    const giveUp = () => {
      if (stream.isPaused()) timer.refresh();
      else stream.destroy();
    };
    // After a stall of this process, timers fire before pipes are read.
    const timer = setTimeout(() => (lastCheck = setImmediate(giveUp)), silentMs);
    const restart = () => {
      clearImmediate(lastCheck);
      timer.refresh();
    };
    stream.on("data", restart).on("resume", restart).once("close", closed);
  }
}
