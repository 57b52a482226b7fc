// Waits for the processes that a command leaves behind when it exits (K15).
//
// A shell waits neither for `work &` nor for a process substitution, as in `sort > >(gzip > out.gz)`, and such work
// cannot be distinguished from a server that never exits. So all leftover processes get the same time. Only daemons are
// ignored, because Gradle and ssh start one implicitly. A daemon has left the command's session, and has none of its
// outputs open.

import { existsSync, readdirSync, readlinkSync, realpathSync } from "node:fs";
import type { Clock } from "../../../lib/clock.ts";
import { statFields } from "../../../lib/proc.ts";
import { limits } from "../../../protocol/limits.ts";
import { duration, listed } from "../../../text/format.ts";
import { isCommandLeft } from "../common/descendants.ts";
import { cookieName, hasGroup, isOf, listPids, readProc } from "../common/process-tree.ts";
import { isRealPipe } from "../common/real-pipes.ts";

export interface Leftovers {
  /** The names of the processes that are not daemons. */
  readonly names: readonly string[];
}

export interface LeftoverWait {
  readonly clock: Clock;
  readonly hasSucceeded: boolean;
  /** Returns undefined if no process is left, not even a daemon. */
  readonly find: () => Leftovers | undefined;
  /** Once the attempt is aborted: when its grace period ends. A wrapper shell exits before its children have cleaned up. */
  readonly killAt: () => number | undefined;
  /** Called once if the wait is long enough to need an explanation. */
  readonly say: (notice: string) => void;
}

const pollMsMax = 100;
/** A command that has failed waits only this long, for the last lines of its log. */
const briefMs = 1_000;

/** Calls `done` with what is left when the wait is over. That is immediately for most commands. */
export function awaitLeftovers(
  { clock, hasSucceeded, find, killAt, say }: LeftoverWait,
  done: (left: Leftovers | undefined) => void,
): void {
  const exitedAt = clock.now();
  const graceMs = hasSucceeded ? limits.leftoversMs : briefMs;
  let isSaid = false;
  const poll = (pauseMs: number) => {
    const left = find();
    if (!left) return done(left);
    const endAt = killAt() ?? exitedAt + (left.names.length > 0 ? graceMs : 0);
    if (clock.now() >= endAt) return done(left);
    if (!isSaid && killAt() === undefined && clock.now() >= exitedAt + briefMs) {
      isSaid = true;
      say(
        `The command has exited. Waiting up to ${duration(graceMs)} for what it left running: ${listed(left.names)}.`,
      );
    }
    clock.after(pauseMs, () => poll(Math.min(pollMsMax, 2 * pauseMs)));
  };
  poll(2);
}

/** The error of a command that has exited with 0, but whose processes had to be killed. */
export function leftoversText({ names }: Leftovers): string {
  return `it left ${listed(names)} running in the background for more than ${duration(limits.leftoversMs)}, so its work may be incomplete. End the command with \`wait\`, or kill such a process before the command exits`;
}

/** `leader` is the command's pid, `before` has the pids from before its start, and `folder` contains its $SKEIN_OUT. */
export function findLeftovers(
  leader: number,
  before: ReadonlySet<string>,
  folder: string,
): Leftovers | undefined {
  // Without Linux's /proc, the processes cannot be listed.
  if (before.size === 0) return isCommandLeft(leader) ? { names: ["a process"] } : undefined;
  const left = scan(leader, before, folder);
  // A scan misses the child of a process that forks and exits meanwhile.
  return !left?.names.length && hasGroup(leader) ? scan(leader, before, folder) : left;
}

function scan(leader: number, before: ReadonlySet<string>, folder: string): Leftovers | undefined {
  const processes = processesOfCommand(leader, before);
  if (processes.length === 0) return undefined;
  const out = `${unlessGone(() => realpathSync(folder), folder)}/out/`;
  const isOutput = (path: string) => isRealPipe(path) || path.startsWith(out);
  const names = processes
    .filter(({ pid, isInSession }) => isInSession || openFilesOf(pid).some(isOutput))
    .map(({ pid }) => nameOf(pid));
  return { names: [...new Set(names)] };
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

/** Linux reports the name of the main thread, which Node changes. */
function nameOf(pid: number): string {
  return readProc(`${pid}/comm`).replace(/(-MainThread)?\n$/, "") || "a process";
}

function openFilesOf(pid: number): string[] {
  const descriptors = unlessGone(() => readdirSync(`/proc/${pid}/fd`), []);
  return descriptors.map((fd) => unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`), ""));
}

function unlessGone<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    // The process has exited, or has closed or removed the file.
    return otherwise;
  }
}
