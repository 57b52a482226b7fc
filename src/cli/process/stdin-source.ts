// Determines whether another process may read stdin after `skein run`, and how to leave stdin intact for that process.

import { createReadStream, fstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { borrowPipe, isMarked } from "./borrow-pipe.ts";

export type StdinSource =
  | { readonly kind: "none" }
  /** An earlier `skein run` has sent this pipe, and has put its bytes back for an enclosing loop. */
  | { readonly kind: "sent" }
  | {
      readonly kind: "data";
      /** Node gives its children a socket, which stays open even if the parent has nothing to send. */
      readonly isSocket: boolean;
      /** Another process may read stdin after this one. */
      readonly shared: boolean;
      /** Reads stdin and leaves it to that process too, or else calls `onTaken`. Only Linux allows it. */
      readonly borrow?: ((onTaken: () => void) => AsyncIterable<Uint8Array>) | undefined;
    };

export function stdinSource(): StdinSource {
  const stats = fstatSync(0);
  if (stats.isFile()) return fileSource();
  if (!stats.isFIFO() && !stats.isSocket()) return { kind: "none" };
  const pipe = linkOf("self", 0);
  const isNameless = pipe?.startsWith("pipe:") === true;
  if (isNameless && isMarked(stats)) return { kind: "sent" };
  const parent = String(process.ppid);
  // A loop's stdin is inherited by every process between the loop and this one. If unsure, assume that it is shared.
  const shared = !nameOf(parent).startsWith("sshd") && (linkOf(parent, 0) ?? pipe) === pipe;
  return {
    kind: "data",
    isSocket: stats.isSocket(),
    shared,
    borrow: isNameless && shared ? (onTaken) => borrowPipe(hasWriter(pipe), onTaken) : undefined,
  };
}

function fileSource(): StdinSource {
  const file = { kind: "data", isSocket: false, shared: true } as const;
  const [, position] = /^pos:\s*(\d+)/m.exec(read("/proc/self/fdinfo/0")) ?? [];
  if (position === undefined) return file;
  // Positional reads do not move the file offset that the processes share.
  const options = { fd: 0, start: Number(position), autoClose: false };
  return { ...file, borrow: () => createReadStream("", options) };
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
