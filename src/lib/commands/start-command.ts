// Starts a user's command. Use this instead of `spawn` wherever the exit code 0 means that work is done.
//
// Node reports a child that a real-time signal has killed exactly as one that has exited with 0. So on Linux, the status
// comes from the kernel. After a failed start nothing has run, so Node repeats it and reports the error.

import { execFileSync, spawn, type SpawnOptions } from "node:child_process";
import { EventEmitter } from "node:events";
import { closeSync, constants, mkdtempSync, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { signalChild } from "../own-process.ts";
import { isLinux } from "../platform.ts";
import type { Launch, Launcher, OnExit } from "./launch.ts";
import { libcPipe, posixLauncher } from "./posix-spawn.ts";
import { threadSpawn } from "./thread-spawn.ts";

/** The part of a `ChildProcess` that a command needs. */
export interface Child {
  readonly pid?: number | undefined;
  readonly stdout: Readable | null;
  readonly stderr: Readable | null;
  readonly stdio: readonly (Readable | Writable | null | undefined)[];
  kill(): unknown;
  on(event: "error", listener: (error: Error) => void): unknown;
  on(event: "exit", listener: OnExit): unknown;
}

export interface CommandOptions extends Pick<
  SpawnOptions,
  "detached" | "windowsHide" | "windowsVerbatimArguments"
> {
  readonly cwd: string;
  readonly env: Launch["env"];
  /** The command can write to a pipe that is its stdout or stderr, and read from any other. */
  readonly stdio: readonly (Launch["stdio"][number] | "pipe")[];
}

export interface Pipe {
  readonly read: number;
  readonly write: number;
}

export function startCommand(
  program: string,
  args: readonly string[],
  options: CommandOptions,
): Child {
  const child = isLinux && launch(posixLauncher() ?? threadSpawn, program, args, options);
  return child || spawn(program, args, { ...options, stdio: [...options.stdio] });
}

function launch(
  launcher: Launcher,
  program: string,
  args: readonly string[],
  { cwd, env, detached = false, stdio: wanted }: CommandOptions,
): Child | undefined {
  const streams: (Socket | null)[] = wanted.map(() => null);
  const childEnds: number[] = [];
  const events = new EventEmitter();
  let pid: number | undefined;
  let hasExited = false;
  try {
    const stdio = wanted.map((kind, fd) => {
      if (kind !== "pipe") return kind;
      const { read, write } = libcPipe() ?? namedPipe();
      const isOutput = fd === 1 || fd === 2;
      const [own, other] = isOutput ? [read, write] : [write, read];
      childEnds.push(other);
      streams[fd] = new Socket({ fd: own, readable: isOutput, writable: !isOutput });
      return other;
    });
    pid = launcher({ program, args, cwd, env, detached, stdio }, (code, signal) => {
      hasExited = true;
      events.emit("exit", code, signal);
    });
  } finally {
    for (const fd of childEnds) closeSync(fd);
    if (pid === undefined) for (const stream of streams) stream?.destroy();
  }
  if (pid === undefined) return undefined;
  const [, stdout = null, stderr = null] = streams;
  const kill = () => !hasExited && signalChild(pid, "SIGTERM");
  return Object.assign(events, { pid, stdout, stderr, stdio: streams, kill });
}

function namedPipe(): Pipe {
  const folder = mkdtempSync(join(tmpdir(), "skein-pipe-"));
  try {
    const name = join(folder, "pipe");
    execFileSync("mkfifo", [name], { stdio: "pipe" });
    const { read, write } = openPipe(name);
    try {
      // The command may get this end, and expects it to block.
      return { read: openSync(name, constants.O_RDONLY), write };
    } finally {
      closeSync(read);
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Opens the nonblocking read end first, because opening the write end blocks until there is a reader. */
export function openPipe(name: string): Pipe {
  const read = openSync(name, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return { read, write: openSync(name, constants.O_WRONLY) };
  } catch (error) {
    closeSync(read);
    throw error;
  }
}
