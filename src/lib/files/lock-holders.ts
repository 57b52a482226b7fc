// Finds the processes that hold locks on a file, using /proc/locks. Linux only.

import { readFileSync, statSync } from "node:fs";

/** "1: POSIX  ADVISORY  WRITE 4711 fe:00:2146457 120 120"; one that waits has "->" after the number. */
const line = /^\d+: POSIX +\S+ +(READ|WRITE) +(\d+) [^ :]+:[^ :]+:(\d+) (\d+) (\d+|EOF)$/;

interface Lock {
  readonly kind: string;
  readonly pid: number;
  readonly from: number;
  readonly to: number;
}

/**
 * Returns the pids with an fcntl write lock (the kind SQLite uses) on this byte. The kernel's list is only
 * trusted if it shows a lock of this process on the file. Otherwise the result is undefined.
 */
export function lockHolders(file: string, byte: number): readonly number[] | undefined {
  return pidsOf(file, "WRITE", [byte, byte]);
}

/** Like `lockHolders`, but for read locks on any byte in the range. */
export function lockReaders(
  file: string,
  bytes: readonly [first: number, last: number],
): readonly number[] | undefined {
  return pidsOf(file, "READ", bytes);
}

function pidsOf(
  file: string,
  wanted: "READ" | "WRITE",
  [first, last]: readonly [first: number, last: number],
): readonly number[] | undefined {
  const locks = locksOn(file);
  if (!locks?.some(({ pid }) => pid === process.pid)) return undefined;
  const found = locks.filter(
    ({ kind, from, to }) => kind === wanted && from <= last && first <= to,
  );
  return [...new Set(found.map(({ pid }) => pid))];
}

function locksOn(file: string): readonly Lock[] | undefined {
  try {
    // Do not open the file: closing any descriptor for it would drop all of this process's locks on it.
    const inode = String(statSync(file, { bigint: true }).ino);
    return readFileSync("/proc/locks", "utf8")
      .split("\n")
      .map((text) => line.exec(text))
      .filter((lock) => lock?.[3] === inode)
      .map((lock) => {
        const [, kind = "", pid, , from, to] = lock ?? [];
        const end = to === "EOF" ? Infinity : Number(to);
        return { kind, pid: Number(pid), from: Number(from), to: end };
      });
  } catch {
    return undefined;
  }
}
