// Where stdin comes from, as far as the system tells: by this `skein run` knows whether it is meant to read it.
//
// A pipe that nobody closes is common: a program that starts this one, a runner of tests, ssh without -n. A pipe of a
// shell has a process that writes into it as its stdout. Only Linux tells; elsewhere the kind of the pipe must do.

import { fstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { resolve } from "node:path";

export type StdinSource =
  | { readonly kind: "none" }
  /** `begun`: somebody has read a part of it, as the shell does whose loop it feeds. `left`: bytes that follow. */
  | { readonly kind: "file"; readonly begun: boolean; readonly left: number }
  | {
      readonly kind: "pipe";
      /** A process of a pipeline may write into it, however late. */
      readonly fed: boolean;
      /** It seems to feed a loop of the shell that started this. */
      readonly loop: boolean;
      /** Started by sshd: whoever writes is on another machine. */
      readonly remote: boolean;
    };

const shells = /^-?(?:(?:ba|da|z|k|mk|a|fi|pwr)?sh|busybox)$/;

export function stdinSource(): StdinSource {
  const stats = fstatSync(0);
  if (stats.isFile()) {
    const position = filePosition();
    return { kind: "file", begun: position > 0, left: stats.size - position };
  }
  if (!stats.isFIFO() && !stats.isSocket()) return { kind: "none" };
  const pipe = linkOf("self", 0);
  const parent = String(process.ppid);
  return {
    kind: "pipe",
    fed: stats.isFIFO() && (pipe === undefined || hasWriter(pipe)),
    loop: pipe !== undefined && linkOf(parent, 0) === pipe && mayLoop(parent),
    remote: nameOf(parent).startsWith("sshd"),
  };
}

/** A shell that has read something, and whose script, where that can be seen, has a `read` in it. */
function mayLoop(shell: string): boolean {
  if (!shells.test(nameOf(shell)) || /^rchar: 0$/m.test(read(`/proc/${shell}/io`))) return false;
  const [, ...words] = read(`/proc/${shell}/cmdline`)
    .split("\0")
    .filter((word) => word !== "");
  const script = words.find((word) => !word.startsWith("-"));
  if (script === undefined) return true;
  const text = script + read(resolve(linkOf(shell, "cwd") ?? "", script));
  return /\b(read|mapfile|readarray)\b/.test(text);
}

function filePosition(): number {
  const text = read("/proc/self/fdinfo/0");
  return Number(/^pos:\s*(\d+)/m.exec(text)?.[1] ?? 0);
}

/** Whether the pipe is some process's stdout or stderr. */
function hasWriter(pipe: string): boolean {
  const processes = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return processes.some((id) => linkOf(id, 1) === pipe || linkOf(id, 2) === pipe);
}

/** "pipe:[4711]"; undefined where it cannot be told. */
function linkOf(id: string, what: number | "cwd"): string | undefined {
  try {
    return readlinkSync(`/proc/${id}/${what === "cwd" ? what : `fd/${what}`}`);
  } catch {
    // Another system, another user's process, or one that has ended.
    return undefined;
  }
}

function nameOf(id: string): string {
  return read(`/proc/${id}/comm`).trim();
}

function read(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // Another system.
    return "";
  }
}
