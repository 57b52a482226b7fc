// Stores in temporary folders, and disks that fail. Everything ends with the test.

import { createCipheriv, createHash } from "node:crypto";
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { open, type FileHandle } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { stamp } from "./blob-files.ts";
import { openBlobStore, type BlobStoreOptions } from "./blob-store.ts";

export const mib = 1024 * 1024;

export const hashOf = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

/** Returns bytes without a pattern. The same size gives the same bytes. */
export function sample(size: number) {
  const key = createHash("sha256").update(String(size)).digest();
  const bytes = createCipheriv("aes-256-ctr", key, Buffer.alloc(16)).update(Buffer.alloc(size));
  const hash = hashOf(bytes);
  return { bytes, hash, blob: { hash, size } };
}

export async function newStore(options: Partial<BlobStoreOptions> = {}) {
  const root = mkdtempSync(join(tmpdir(), "skein-blobs-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const { dir = join(root, "blobs") } = options;
  const lost: string[] = [];
  const store = await openBlobStore({ ...options, dir, onLost: (hash) => lost.push(hash) });
  const filesIn = (name: string) =>
    existsSync(join(dir, name)) ? readdirSync(join(dir, name)) : [];
  return { root, dir, store, lost, filesIn };
}

/** A disk changes a bit without changing the file's time. A task changes both. */
export async function flipBit(path: string, at: number, by: "disk" | "task"): Promise<void> {
  chmodSync(path, 0o644);
  await using file = await open(path, "r+");
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, at);
  await file.write(Buffer.of(buffer.readUInt8() ^ 1), 0, 1, at);
  if (by === "disk") await file.utimes(stamp, stamp);
}

/** Lets one call of a method of Node's file handles fail, after `skipped` calls that work. */
export async function failOnce(method: keyof FileHandle & string, code: string, skipped = 0) {
  await using handle = await open(tmpdir());
  const methods = Object.getPrototypeOf(handle) as Record<string, (...args: unknown[]) => unknown>;
  const real = methods[method];
  let calls = 0;
  const spy = vi.spyOn(methods, method).mockImplementation(function (this: unknown, ...args) {
    if (calls++ !== skipped) return real?.apply(this, args);
    return Promise.reject(Object.assign(new Error(code), { code }));
  });
  onTestFinished(() => spy.mockRestore());
}
