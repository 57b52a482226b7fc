// Remembers which large snapshots this thread has verified recently. Starting, pruning, trimming, the history and a
// checkpoint all ask about the same files, and hashing takes about a second per gigabyte.

import type { Stats } from "node:fs";

/** A smaller file is simply hashed again. */
const bytesMin = 16 * 2 ** 20;
/** A disk can damage a file without changing its identity, so a verification expires. */
const trustMs = 10 * 60_000;

const verifiedAt = new Map<string, number>();

export function wasVerified(stats: Stats): boolean {
  dropExpired();
  return verifiedAt.has(identityOf(stats));
}

export function noteVerified(stats: Stats): void {
  if (stats.size >= bytesMin) verifiedAt.set(identityOf(stats), Date.now());
}

/** Call this after any sign of damage. */
export function forgetVerified(): void {
  verifiedAt.clear();
}

export function listVerified(): ReadonlyMap<string, number> {
  return verifiedAt;
}

/** Takes over the list of another thread. */
export function addVerified(list: ReadonlyMap<string, number>): void {
  for (const [identity, at] of list) verifiedAt.set(identity, at);
}

function dropExpired(): void {
  for (const [identity, at] of verifiedAt)
    if (Math.abs(Date.now() - at) > trustMs) verifiedAt.delete(identity);
}

/** A rename keeps this, and any write changes it. */
function identityOf({ dev, ino, size, mtimeMs }: Stats): string {
  return [dev, ino, size, mtimeMs].join();
}
