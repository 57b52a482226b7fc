// Detects where stdin comes from, so that `skein run` can decide whether to read it.
//
// Parent programs, test runners and ssh without -n often leave an unused pipe open. In a shell pipeline, by
// contrast, the pipe is another process's stdout. Only Linux exposes that. Elsewhere the pipe's type decides.

import {
  createReadStream,
  fstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  type Stats,
} from "node:fs";
import { borrowPipe, isMarked } from "./borrow-pipe.ts";

export type StdinSource =
  | { readonly kind: "none" }
  /** An enclosing loop or script is in the middle of stdin, and may want the rest. */
  | { readonly kind: "begun" }
  | {
      readonly kind: "data";
      /** This is a pipe into which no process of this machine seems to write. */
      readonly idle: boolean;
      /** The parent is sshd, so the writer is on another machine. */
      readonly remote: boolean;
      /** Another process may read stdin after this one. */
      readonly shared: boolean;
      /** Reads stdin and leaves it to that process too, or else calls `onTaken`. Only Linux allows it. */
      readonly borrow?: ((onTaken: () => void) => AsyncIterable<Uint8Array>) | undefined;
    };

export function stdinSource(): StdinSource {
  const stats = fstatSync(0);
  if (stats.isFile()) return fileSource(stats);
  if (!stats.isFIFO() && !stats.isSocket()) return { kind: "none" };
  const pipe = linkOf("self", 0);
  const isNameless = pipe?.startsWith("pipe:") === true;
  if (isNameless && isMarked(stats)) return { kind: "begun" };
  const parent = String(process.ppid);
  const remote = nameOf(parent).startsWith("sshd");
  // A loop passes its stdin on through every process between it and this one. In doubt it is shared.
  const shared = !remote && (linkOf(parent, 0) ?? pipe) === pipe;
  const isFed = stats.isFIFO() && (pipe === undefined || hasWriter(pipe));
  return {
    kind: "data",
    idle: !isFed,
    remote,
    shared,
    borrow: isNameless && shared ? (onTaken) => borrowPipe(isFed, onTaken) : undefined,
  };
}

function fileSource({ size }: Stats): StdinSource {
  const file = { kind: "data", idle: false, remote: false, shared: true } as const;
  const [, position] = /^pos:\s*(\d+)/m.exec(read("/proc/self/fdinfo/0")) ?? [];
  if (position === undefined) return file;
  if (position !== "0") return { kind: Number(position) < size ? "begun" : "none" };
  // Reads at given positions do not move the position that the processes share.
  return { ...file, borrow: () => createReadStream("", { fd: 0, start: 0, autoClose: false }) };
}

/** Whether the pipe is some process's stdout or stderr. */
function hasWriter(pipe: string): boolean {
  const processes = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return processes.some((id) => linkOf(id, 1) === pipe || linkOf(id, 2) === pipe);
}

/** Reads a /proc link, such as "pipe:[4711]". Returns undefined if it is unavailable. */
function linkOf(id: string, fd: number): string | undefined {
  try {
    return readlinkSync(`/proc/${id}/fd/${fd}`);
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
