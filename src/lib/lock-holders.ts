// Who holds a lock on a file, by the word of the kernel. Linux only.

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
 * Pids of those who keep others from this byte of the file: fcntl's locks, as SQLite takes them. Undefined where the
 * kernel does not tell: this process must have a lock of its own on the file, and it must be in the list.
 */
export function lockHolders(file: string, byte: number): readonly number[] | undefined {
  return pidsOf(file, "WRITE", [byte, byte]);
}

/** Pids of those who share a lock on any of these bytes; undefined as above. */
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
    // Never opened: the kernel drops all locks of a process on a file when it closes any descriptor of it.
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
