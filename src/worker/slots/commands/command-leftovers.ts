// Waits for the processes that a command leaves behind when it exits, and says what killing them would cut off (K15).
//
// A shell does not wait for a process substitution, so in `sort > >(gzip > out.gz)` the output is still being written
// after the exit. Other leftovers, such as a test's server, never end. Only their open files tell the two apart, so
// without Linux's /proc no process is known to be a writer.

import { constants, readdirSync, readlinkSync, realpathSync } from "node:fs";
import type { Clock } from "../../../lib/clock.ts";
import { statFields } from "../../../lib/proc.ts";
import { limits } from "../../../protocol/limits.ts";
import { cookieName, listPids, processesOf, readProc, tryKill } from "../common/process-tree.ts";

export interface Leftovers {
  /** The names of the processes that are still writing the command's output. */
  readonly writers: readonly string[];
  /** Whether any process remains in the command's session. A daemon leaves that session, and is not waited for. */
  readonly isAnyLeft: boolean;
}

export interface LeftoverWait {
  readonly clock: Clock;
  readonly find: () => Leftovers;
  /** Whether the attempt has been aborted. */
  readonly isOver: () => boolean;
}

const lookMsMax = 100;

/** Calls `done` with what is left when the wait is over. That is immediately for most commands. */
export function awaitLeftovers(
  { clock, find, isOver }: LeftoverWait,
  done: (left: Leftovers) => void,
): void {
  const exitedAt = clock.now();
  const look = (pauseMs: number) => {
    const left = find();
    if (isOver() || clock.now() - exitedAt >= patienceMs(left)) done(left);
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
): Leftovers {
  if (before.size === 0) return { writers: [], isAnyLeft: tryKill(-leader, 0) };
  const members = listPids()
    .filter((pid) => !before.has(pid) && livesIn(leader, pid))
    .map(Number);
  const marked = processesOf(process.env[cookieName] ?? "0", before);
  const files = [...new Set([...members, ...marked])].flatMap(openFilesOf);
  const written = new Set(files.filter(({ isWritten }) => isWritten).map(({ path }) => path));
  const out = files.length > 0 ? `${resolved(folder)}/out/` : "";
  const isOfWriter = ({ pid, fd, path, isWritten }: OpenFile) => {
    if (isWritten) return path.startsWith(out);
    // A filter whose input has ended is working through the rest of what the command gave it.
    return fd === "0" && path.startsWith("pipe:") && !written.has(path) && members.includes(pid);
  };
  const writers = files.filter(isOfWriter).map(({ pid }) => readProc(`${pid}/comm`).trim());
  return { writers: [...new Set(writers)], isAnyLeft: members.length > 0 };
}

function livesIn(session: number, pid: string): boolean {
  const [state, , , own] = statFields(pid) ?? [];
  return state !== "Z" && Number(own) === session;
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
