// Detects where stdin comes from, so that `skein run` can decide whether to read it.
//
// Parent programs, test runners and ssh without -n often leave an unused pipe open. In a shell pipeline, by
// contrast, the pipe is another process's stdout. Only Linux exposes that. Elsewhere the pipe's type decides.

import { fstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { resolve } from "node:path";

export type StdinSource =
  | { readonly kind: "none" }
  /**
   * `begun` means that part of the file was already read, as in a shell loop. `left` counts the remaining
   * bytes.
   */
  | { readonly kind: "file"; readonly begun: boolean; readonly left: number }
  | {
      readonly kind: "pipe";
      /** A process in a pipeline may still write to the pipe. */
      readonly fed: boolean;
      /** The pipe appears to feed a loop in the parent shell. */
      readonly loop: boolean;
      /** The parent is sshd, so the writer is on another machine. */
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

/** Whether the process is a shell that has read something, and whose script, if any, uses `read`. */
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

/** Reads a /proc link, such as "pipe:[4711]". Returns undefined if it is unavailable. */
function linkOf(id: string, what: number | "cwd"): string | undefined {
  try {
    return readlinkSync(`/proc/${id}/${what === "cwd" ? what : `fd/${what}`}`);
  } catch {
    // This is not Linux, or the process has exited or belongs to another user.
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
    // Only Linux has these files.
    return "";
  }
}
