// Waits for the processes that a command leaves behind when it exits, and says what killing them would cut off (K15).
//
// A shell does not wait for a process substitution, so in `sort > >(gzip > out.gz)` the output is still being written
// after the exit. Other leftovers, such as a test's server, never end. Only their open files tell the two apart, so
// without Linux's /proc no process is known to be a writer.

import { constants, existsSync, readdirSync, readlinkSync, realpathSync } from "node:fs";
import type { Clock } from "../../../lib/clock.ts";
import { statFields } from "../../../lib/proc.ts";
import { limits } from "../../../protocol/limits.ts";
import { isCommandLeft } from "../common/descendants.ts";
import { cookieName, hasGroup, isOf, listPids, readProc } from "../common/process-tree.ts";
import { isRealPipe } from "../common/real-pipes.ts";

export interface Leftovers {
  /** The names of the processes that are still writing the command's output. */
  readonly writers: readonly string[];
  /** Whether any process remains in the command's session or has its stdout or stderr. A daemon gives up both. */
  readonly isAnyLeft: boolean;
}

export interface LeftoverWait {
  readonly clock: Clock;
  /** Returns undefined if no process is left, not even a daemon. */
  readonly find: () => Leftovers | undefined;
  /** Once the attempt is aborted: when its grace period ends. A wrapper shell exits before its children have cleaned up. */
  readonly killAt: () => number | undefined;
}

const lookMsMax = 100;
const tcpListen = "0A";

/** Calls `done` with what is left when the wait is over. That is immediately for most commands. */
export function awaitLeftovers(
  { clock, find, killAt }: LeftoverWait,
  done: (left: Leftovers | undefined) => void,
): void {
  const exitedAt = clock.now();
  const look = (pauseMs: number) => {
    const left = find();
    if (!left || clock.now() >= (killAt() ?? exitedAt + patienceMs(left))) done(left);
    else clock.after(pauseMs, () => look(Math.min(lookMsMax, 2 * pauseMs)));
  };
  look(2);
}

function patienceMs({ writers, isAnyLeft }: Leftovers): number {
  if (writers.length > 0) return limits.outputWritersMs;
  return isAnyLeft ? limits.leftoversMs : 0;
}

/** `leader` is the command's pid, `before` has the pids from before its start, and `folder` contains its $SKEIN_OUT. */
export function findLeftovers(
  leader: number,
  before: ReadonlySet<string>,
  folder: string,
): Leftovers | undefined {
  if (before.size === 0)
    return isCommandLeft(leader) ? { writers: [], isAnyLeft: true } : undefined;
  let processes = processesOfCommand(leader, before);
  // A scan misses the child of a process that forks and exits meanwhile.
  if (processes.length === 0 && hasGroup(leader)) processes = processesOfCommand(leader, before);
  if (processes.length === 0) return undefined;
  const files = processes.flatMap(({ pid }) => openFilesOf(pid));
  const printing = files.filter(({ path }) => isRealPipe(path));
  const members = processes.filter(({ isInSession }) => isInSession);
  const attached = new Set([...members, ...printing].map(({ pid }) => pid));
  return { writers: writersAmong(files, attached, folder), isAnyLeft: attached.size > 0 };
}

/** Whether a pid is in use by the command that `leader` has run. It may be that of a zombie or a thread. */
export function isOfCommand(pid: string, leader: number): boolean {
  // Most are gone, and a failed read costs an exception.
  if (!existsSync(`/proc/${pid}`)) return false;
  const session = statFields(pid)?.[3];
  return Number(session) === leader || isOf(pid, process.env[cookieName] ?? "0");
}

function processesOfCommand(leader: number, before: ReadonlySet<string>) {
  const cookie = process.env[cookieName] ?? "0";
  return listPids()
    .filter((pid) => !before.has(pid))
    .flatMap((pid) => {
      const [state = "Z", , , session] = statFields(pid) ?? [];
      const isInSession = Number(session) === leader;
      const isOwn = state !== "Z" && (isInSession || isOf(pid, cookie));
      return isOwn ? [{ pid: Number(pid), isInSession }] : [];
    });
}

function writersAmong(
  files: readonly OpenFile[],
  attached: ReadonlySet<number>,
  folder: string,
): string[] {
  const written = new Set(files.filter(({ isWritten }) => isWritten).map(({ path }) => path));
  const out = `${resolved(folder)}/out/`;
  const unfinished = files.filter(({ pid, fd, path, isWritten }) => {
    if (isWritten) return path.startsWith(out);
    // A filter whose input has ended is working through the rest of what the command gave it.
    return fd === "0" && path.startsWith("pipe:") && !written.has(path) && attached.has(pid);
  });
  if (unfinished.length === 0) return [];
  const endless = streamsOfServers(files);
  const writers = unfinished.filter(({ path }) => !endless.has(path));
  return [...new Set(writers.map(({ pid }) => readProc(`${pid}/comm`).trim()))];
}

/** A server never closes its standard streams, and neither does a launcher such as npm, which shares them. */
function streamsOfServers(files: readonly OpenFile[]): Set<string> {
  const sockets = files.filter(({ path }) => path.startsWith("socket:"));
  const listening = sockets.length > 0 ? listeningSockets() : [];
  const servers = sockets.filter(({ path }) => listening.includes(path)).map(({ pid }) => pid);
  const streams = files.filter(({ pid, fd }) => Number(fd) <= 2 && servers.includes(pid));
  return new Set(streams.map(({ path }) => path));
}

/** Named as in /proc/<pid>/fd. See proc_net(5). */
function listeningSockets(): string[] {
  return (readProc("net/tcp") + readProc("net/tcp6"))
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === tcpListen)
    .map((fields) => `socket:[${fields[9]}]`);
}

interface OpenFile {
  readonly pid: number;
  readonly fd: string;
  readonly path: string;
  readonly isWritten: boolean;
}

function openFilesOf(pid: number): OpenFile[] {
  return unlessGone(() => readdirSync(`/proc/${pid}/fd`), []).map((fd) => {
    const path = unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`), "");
    const flags = /^flags:\s+(\d+)/m.exec(readProc(`${pid}/fdinfo/${fd}`))?.[1] ?? "0";
    const isWritten = (Number.parseInt(flags, 8) & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
    return { pid, fd, path, isWritten };
  });
}

function resolved(folder: string): string {
  return unlessGone(() => realpathSync(folder), folder);
}

function unlessGone<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    // The process has exited, or has closed or removed the file.
    return otherwise;
  }
}
