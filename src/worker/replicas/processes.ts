// Reads from Linux's /proc where a replica's processes listen. Elsewhere it finds nothing.

import { readdirSync, readlinkSync } from "node:fs";
import { SocketAddress } from "node:net";
import { endianness } from "node:os";
import { isLoopback } from "../../lib/tls/dialer.ts";
import { exposedMax } from "../../protocol/services/replica-address.ts";
import { readProc, treeOf } from "../slots/common/process-tree.ts";

const listenState = "0A";

export interface Listener {
  /** An IP address. "0.0.0.0" and "::" stand for all addresses. */
  readonly host: string;
  readonly port: number;
}

/** The TCP sockets on which a process or its descendants listen, by port. */
export function listenersOf(root: number): Listener[] {
  return listenersAmong(treeOf(root));
}

/** Also includes any other process's socket on `ownPort`. */
function listenersAmong(pids: readonly number[], ownPort?: number): Listener[] {
  const sockets = new Set(pids.flatMap(filesOf));
  const rows = ["tcp", "tcp6"].flatMap((name) => readProc(`net/${name}`).split("\n"));
  const listeners = rows.flatMap((row) => {
    const [, address = "", , state, , , , , , inode] = row.trim().split(/\s+/);
    if (state !== listenState) return [];
    const [host = "", hex = ""] = address.split(":");
    const port = Number.parseInt(hex, 16);
    return port === ownPort || sockets.has(`socket:[${inode}]`) ? { host: hostOf(host), port } : [];
  });
  return listeners.toSorted((a, b) => a.port - b.port);
}

/**
 * The addresses, with their ports, at which other machines may reach these processes. `$PORT` is included whichever
 * process has opened it, because that may be a daemon such as Docker.
 */
export function exposedBy(pids: readonly number[], ownPort: number): string[] {
  const open = listenersAmong(pids, ownPort).filter(({ host }) => !isLoopback(host));
  const all = open.map(({ host, port }) => `${host.includes(":") ? `[${host}]` : host}:${port}`);
  return [...new Set(all)].slice(0, exposedMax);
}

/** The kernel prints an address as words of 32 bits, each in the machine's byte order. */
function hostOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return new SocketAddress({ address, family: "ipv6" }).address;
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
