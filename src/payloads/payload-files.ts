// The layout of payloads on disk, and the file operations that must survive a crash.
//
//   <dir>/ab/abcdef….<size>     a payload, named by its SHA-256 and its size
//   <dir>/packs/…               small payloads that share a file (packs.ts)
//   <dir>/incoming/…            temporary files; any found at startup were left by a crash
//   <dir>/damaged/…             files whose bytes do not match their name
//
// - File names consist of a validated hash and numbers, never of user text.
// - A file gets its final name only after its bytes are fsynced.

import { mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { rename, statfs } from "node:fs/promises";
import { basename, join } from "node:path";
import { asError } from "../lib/as-error.ts";
import type { Log } from "../lib/log.ts";
import { isNoSpace } from "../lib/files/no-space.ts";
import { syncFolder } from "../lib/files/whole-file.ts";
import { SkeinError } from "../protocol/errors.ts";
import { hashPattern, type PayloadHash } from "../protocol/ids.ts";
import { limits } from "../protocol/limits.ts";
import { sizeText } from "../text/format.ts";

export interface PayloadDirs {
  readonly dir: string;
  readonly packs: string;
  readonly incoming: string;
  readonly damaged: string;
}

const namePattern = /^([0-9a-f]{64})\.(\d{1,15})$/;

/** Durably creates all folders up front, so that `put` never has to. */
export async function makePayloadDirs(dir: string): Promise<PayloadDirs> {
  mkdirSync(dir, { recursive: true });
  const there = new Set(readdirSync(dir));
  const names = Array.from({ length: 256 }, (_, i) => folderName(i));
  const missing = ["packs", "incoming", "damaged", ...names].filter((name) => !there.has(name));
  for (const name of missing) mkdirSync(join(dir, name));
  if (missing.length > 0) await syncFolder(dir);
  const packs = packsFolder(dir);
  return { dir, packs, incoming: join(dir, "incoming"), damaged: join(dir, "damaged") };
}

export function packsFolder(dir: string): string {
  return join(dir, "packs");
}

/** Returns the size of every stored payload by hash. Sets aside and logs files with a wrong name or size. */
export async function scanPayloadDirs(
  dirs: PayloadDirs,
  log: Log,
): Promise<Map<PayloadHash, number>> {
  for (const name of readdirSync(dirs.incoming)) {
    log.info("removed an incomplete payload left by the last shutdown", { name });
    rmSync(join(dirs.incoming, name), { force: true });
  }
  const sizes = new Map<PayloadHash, number>();
  for (let i = 0; i < 256; i++) {
    const folder = join(dirs.dir, folderName(i));
    for (const name of readdirSync(folder)) {
      const [, hash, digits] = namePattern.exec(name) ?? [];
      const { size } = statSync(join(folder, name));
      if (hash?.startsWith(folderName(i)) && digits === String(size)) sizes.set(hash, size);
      else await setAside(dirs, join(folder, name), `it has ${size} bytes`, log);
    }
    // Yield to the event loop: scanning 100,000 files takes a third of a second.
    if (i % 16 === 15) await new Promise((resolve) => setImmediate(resolve));
  }
  return sizes;
}

export function payloadFile(dirs: PayloadDirs, hash: PayloadHash, size: number): string {
  if (!hashPattern.test(hash)) throw new TypeError("invalid payload hash");
  return join(dirs.dir, hash.slice(0, 2), `${hash}.${size}`);
}

export async function setAside(
  dirs: PayloadDirs,
  file: string,
  why: string,
  log: Log,
): Promise<void> {
  const name = `${basename(file)}.${process.pid}.${Date.now()}`;
  await rename(file, join(dirs.damaged, name));
  log.error("corrupt payload quarantined; treating it as missing", {
    file,
    why,
    moved: join(dirs.damaged, name),
  });
}

/** Payloads up to this size skip the space check, so a nearly full disk does not refuse results. */
const smallBytes = 1024 * 1024;

/** Throws if a large payload would use the disk space reserved for the rest of the master. */
export async function checkPayloadSpace(
  folder: string,
  hash: PayloadHash,
  bytes: number,
): Promise<void> {
  if (bytes <= smallBytes) return;
  const { bavail, bsize } = await statfs(folder).catch((cause: unknown) => {
    throw diskError(cause, `Payload ${hash} cannot be stored`);
  });
  const free = Math.max(0, bavail * bsize - limits.diskReserveBytes);
  if (bytes <= free) return;
  const message = `Payload ${hash} is ${sizeText(bytes)}, but the disk has only ${sizeText(free)} available`;
  throw new SkeinError("journal_full", message, { hint: roomHint, retryAfter: 5 });
}

const roomHint = "Free up space on the master's disk, then retry.";

/** Converts a file system error to a SkeinError. */
export function diskError(cause: unknown, what: string): SkeinError {
  if (cause instanceof SkeinError) return cause;
  if (isNoSpace(cause)) {
    return new SkeinError("journal_full", `${what}: the disk is full`, {
      cause,
      hint: roomHint,
      retryAfter: 5,
    });
  }
  const why = asError(cause).message;
  return new SkeinError("internal", `${what}: ${why}`, {
    cause,
    hint: "Check the master's disk and its log.",
  });
}

function folderName(i: number): string {
  return i.toString(16).padStart(2, "0");
}
