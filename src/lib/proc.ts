// What the system tells of a process and of the boot it lives in; undefined where it does not tell.

import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";
import { endianness } from "node:os";

/** AT_PAGESZ */
const pageSizeKey = 6;

/** What tells a process from a later one with the same pid; undefined when there is none. */
export function startTime(pid: number): string | undefined {
  // In clock ticks since boot.
  if (process.platform === "linux") return statFields(pid)?.[19];
  try {
    return execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], { encoding: "utf8" }).trim();
  } catch {
    return undefined;
  }
}

/** Fields of /proc/<pid>/stat from the third on: state, parent, group, session … (proc_pid_stat(5)). Linux only. */
export function statFields(pid: number | string): string[] | undefined {
  const text = read(`/proc/${pid}/stat`);
  // The second field is the program's name in parentheses, and may hold spaces and parentheses itself.
  return text?.slice(text.lastIndexOf(")") + 2).split(" ");
}

/** The name of its program, as `ps` shows it. Linux only. */
export function programOf(pid: number): string | undefined {
  return read(`/proc/${pid}/comm`)?.trim();
}

/** How often its main thread was given the CPU and left it: the same at two looks, it has not run between. Linux only. */
export function switchesOf(pid: number): string | undefined {
  const counts = read(`/proc/${pid}/status`)?.match(/(?<=ctxt_switches:\s+)\d+/g);
  return counts?.join(" ");
}

/** Of this machine since it booted. Linux only. */
export function bootId(): string | undefined {
  return read("/proc/sys/kernel/random/boot_id")?.trim();
}

/** Where pids of this process mean what they mean to it: "pid:[4026531836]". Linux only. */
export function pidNamespace(): string | undefined {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return undefined;
  }
}

/** The program of process 1, which inherits what others leave behind. Linux only. */
export function firstProgram(): string | undefined {
  const [path = ""] = (read("/proc/1/cmdline") ?? "").split(/[\0 ]/);
  return path === "" ? undefined : path.slice(path.lastIndexOf("/") + 1);
}

/** Bytes of a page of memory, in which the system counts: 4 KiB on most machines, 16 or 64 on some with ARM or POWER. */
export function pageBytes(vector: Buffer = auxiliaryVector()): number {
  // Pairs of machine words: what it is, and its value (getauxval(3)).
  const word = ["arm", "ia32", "mips", "mipsel"].includes(process.arch) ? 4 : 8;
  const at = (offset: number) =>
    endianness() === "LE" ? vector.readUIntLE(offset, 4) : vector.readUIntBE(offset + word - 4, 4);
  for (let offset = 0; offset + 2 * word <= vector.length; offset += 2 * word) {
    if (at(offset) === pageSizeKey) return at(offset + word);
  }
  return 4_096;
}

function auxiliaryVector(): Buffer {
  try {
    return readFileSync("/proc/self/auxv");
  } catch {
    return Buffer.alloc(0);
  }
}

function read(file: string): string | undefined {
  try {
    return readFileSync(file, "latin1");
  } catch {
    // It ended meanwhile, or there is no /proc.
    return undefined;
  }
}
