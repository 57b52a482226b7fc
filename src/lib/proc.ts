// Reads facts about processes and the current boot, mostly from /proc. Unavailable facts are undefined.

import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";
import { isLinux, isWindows } from "./platform.ts";

/** The start time distinguishes a process from a later one with the same pid. */
export function startTime(pid: number, env = process.env): string | undefined {
  // In clock ticks since boot.
  return isLinux ? statFields(pid)?.[19] : askPs(pid, "lstart", env);
}

/** The program and its arguments, separated by spaces. */
export function commandLine(pid: number): string | undefined {
  if (!isLinux) return askPs(pid, "command", process.env);
  return read(`/proc/${pid}/cmdline`)?.replaceAll("\0", " ");
}

function askPs(pid: number, column: string, env: NodeJS.ProcessEnv): string | undefined {
  if (isWindows) return undefined;
  try {
    // The path is absolute, because an application may have any PATH.
    const args = ["-ww", "-o", `${column}=`, "-p", String(pid)];
    const text = execFileSync("/bin/ps", args, { encoding: "utf8", env, stdio: "pipe" });
    return text.trim() || undefined;
  } catch {
    return undefined; // The process has exited, or there is no `ps`.
  }
}

let isProcOwn = false;

/** A /proc that was mounted in another pid namespace lists other processes under the same numbers. */
export function hasOwnProc(): boolean {
  try {
    return (isProcOwn ||= readlinkSync("/proc/self") === String(process.pid));
  } catch {
    return false; // There is no /proc.
  }
}

/** Fields of /proc/<pid>/stat from the third on: state, parent, group, session … (proc_pid_stat(5)). Linux only. */
export function statFields(pid: number | string): string[] | undefined {
  const text = hasOwnProc() ? read(`/proc/${pid}/stat`) : undefined;
  // The second field is the program's name in parentheses, and may hold spaces and parentheses itself.
  return text?.slice(text.lastIndexOf(")") + 2).split(" ");
}

/** The kernel's id of the calling thread. Linux only. */
export function ownThreadId(): number | undefined {
  try {
    return Number(readlinkSync("/proc/thread-self").split("/").at(-1));
  } catch {
    return undefined; // There is no /proc.
  }
}

/** False only if the process is known to have no running children. Linux only. */
export function mayHaveChildren(pid: number): boolean {
  return read(`/proc/${pid}/task/${pid}/children`) !== "";
}

/** The program name, as `ps` shows it. Linux only. */
export function programOf(pid: number): string | undefined {
  return read(`/proc/${pid}/comm`)?.trim();
}

/** The main thread's context switch counts. They stay the same while it does not run. Linux only. */
export function switchesOf(pid: number): string | undefined {
  const counts = read(`/proc/${pid}/status`)?.match(/(?<=ctxt_switches:\s+)\d+/g);
  return counts?.join(" ");
}

let openFiles: { readonly limit: number | undefined } | undefined;

/** This process's limit on open files. Node has raised it to the hard limit at its start. Windows has none. */
export function openFilesLimit(): number | undefined {
  // Outside Linux, each reading starts a shell.
  openFiles ??= { limit: readOpenFilesLimit() };
  return openFiles.limit;
}

function readOpenFilesLimit(): number | undefined {
  const soft = isLinux
    ? /^Max open files\s+(\S+)/m.exec(read("/proc/self/limits") ?? "")?.[1]
    : askShellForLimit();
  return soft === "unlimited" ? Infinity : Number(soft) || undefined;
}

function askShellForLimit(): string | undefined {
  if (isWindows) return undefined;
  try {
    return execFileSync("/bin/sh", ["-c", "ulimit -n"], { encoding: "utf8", stdio: "pipe" }).trim();
  } catch {
    return undefined; // There is no shell.
  }
}

/** An id that changes with every boot. Linux only. */
export function bootId(): string | undefined {
  return read("/proc/sys/kernel/random/boot_id")?.trim();
}

/** This process's pid namespace, like "pid:[4026531836]". Linux only. */
export function pidNamespace(): string | undefined {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return undefined;
  }
}

/** The program name of process 1, which adopts orphaned processes. Linux only. */
export function firstProgram(): string | undefined {
  const [path = ""] = (read("/proc/1/cmdline") ?? "").split(/[\0 ]/);
  return path === "" ? undefined : path.slice(path.lastIndexOf("/") + 1);
}

function read(file: string): string | undefined {
  try {
    return readFileSync(file, "latin1");
  } catch {
    // The process has exited, or there is no /proc.
    return undefined;
  }
}
