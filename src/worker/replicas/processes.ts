// Reads from Linux's /proc what a replica's processes use, and where they listen. Elsewhere it finds nothing.

import { readdirSync, readlinkSync } from "node:fs";
import { statFields } from "../../lib/proc.ts";
import { readProc, treeOf } from "../slots/shared/process-tree.ts";

/** /proc counts in hundredths of a second on every architecture that Node supports. */
const tickMs = 10;
const listenState = "0A";

/** The processor time of a process and its descendants, including those that have ended. */
export function cpuMsOf(root: number): number | undefined {
  if (process.platform !== "linux") return undefined;
  // utime, stime, cutime and cstime
  const ticks = treeOf(root).flatMap((pid) => statFields(pid)?.slice(11, 15) ?? []);
  return ticks.reduce((sum, one) => sum + Number(one), 0) * tickMs;
}

/** The TCP ports on which a process or its descendants listen. */
export function portsOf(root: number): number[] {
  const sockets = new Set(treeOf(root).flatMap(filesOf));
  const rows = ["tcp", "tcp6"].flatMap((name) => readProc(`net/${name}`).split("\n"));
  const ports = rows.flatMap((row) => {
    const [, address = "", , state, , , , , , inode] = row.trim().split(/\s+/);
    const isOwn = state === listenState && sockets.has(`socket:[${inode}]`);
    return isOwn ? Number.parseInt(address.slice(-4), 16) : [];
  });
  return [...new Set(ports)].toSorted((a, b) => a - b);
}

function filesOf(pid: number): string[] {
  const files: string[] = [];
  try {
    for (const fd of readdirSync(`/proc/${pid}/fd`)) files.push(linkOf(`/proc/${pid}/fd/${fd}`));
  } catch {
    // The process has exited.
  }
  return files;
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return ""; // The file was closed meanwhile.
  }
}
