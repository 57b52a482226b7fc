import { cpSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { openPayloadStore } from "../payload-store.ts";
import { blobFile, findBlobFile, isUntouched, listBlobFiles } from "./blob-files.ts";
import { failOnce, flipBit, hashOf, mib, newStore, sample } from "./blobs.fixture.ts";
import { blockBytes, chunkBytesOf, chunksOf } from "./blocks.ts";

const { bytes, hash, blob } = sample(5 * mib + 1);

async function filled() {
  const made = await newStore();
  await made.store.put(bytes);
  return { ...made, file: blobFile(made.dir, blob), copy: join(made.root, "copy") };
}

async function* endsEarly() {
  yield bytes.subarray(0, 2 * mib);
  throw new Error("the source broke");
}

describe("storing", () => {
  it("a blob is there after a restart, and a temporary file is not", async () => {
    const { dir, store, copy } = await filled();
    await using temp = await store.newTempFile();
    const again = await newStore({ dir });
    expect(existsSync(temp.path)).toBe(false);
    expect(again.store.list()).toEqual([blob]);
    expect(again.store.usage()).toEqual({ blobs: 1, bytes: blob.size });
    expect(await again.store.copyTo(hash, copy)).toBe(true);
    expect(hashOf(readFileSync(copy))).toBe(hash);
  });

  it("wrong bytes, too many bytes and a source that breaks leave nothing", async () => {
    const { store, filesIn } = await newStore();
    await expect(store.put(bytes.subarray(1), { hash })).rejects.toThrow("do not match payload");
    await expect(store.put(bytes.subarray(1), blob)).rejects.toThrow("received 5242880");
    await expect(store.put(bytes, { maxBytes: 5 * mib })).rejects.toHaveProperty("code", "no_room");
    await expect(store.put(endsEarly())).rejects.toThrow(/^the source broke$/);
    expect([store.list(), filesIn("incoming")]).toEqual([[], []]);
  });

  it.each([
    ["the disk is full half-way", "write", "ENOSPC", 2, "no_room"],
    ["the first fsync fails", "sync", "EIO", 0, "internal"],
    ["the second fsync fails", "sync", "EIO", 1, "internal"],
    ["the third fsync finds the disk full", "sync", "ENOSPC", 2, "no_room"],
    ["the fsync of its name fails", "sync", "EIO", 3, "internal"],
  ] as const)("a blob does not count if %s", async (_, method, fault, skipped, code) => {
    const { store, dir, filesIn } = await newStore();
    await failOnce(method, fault, skipped);
    await expect(store.put(bytes)).rejects.toHaveProperty("code", code);
    expect([store.list(), await listBlobFiles(dir), filesIn("incoming")]).toEqual([[], [], []]);
    expect(await store.put(bytes)).toEqual(blob);
  });

  it("a file is moved without a copy, and stays in its place if an early fsync fails", async () => {
    const { store, dir, root } = await newStore();
    const path = join(root, "result");
    writeFileSync(path, bytes);
    const { ino } = statSync(path);
    await failOnce("datasync", "EIO");
    await expect(store.putFile(path, { move: true })).rejects.toThrow("disk failed");
    expect(await store.putFile(path, { move: true })).toEqual(blob);
    expect(statSync(blobFile(dir, blob))).toMatchObject({ ino, nlink: 1 });
  });

  it("a file that was copied in may change afterwards", async () => {
    const { store, root } = await newStore();
    writeFileSync(join(root, "file"), bytes);
    await store.putFile(join(root, "file"));
    writeFileSync(join(root, "file"), "other");
    expect(await store.verify(hash)).toBe(true);
  });

  it("bytes that are freed and made again at once stay", async () => {
    const { store, lost, filesIn } = await filled();
    await Promise.all([store.put(bytes), store.delete([hash]), store.put(bytes)]);
    expect(await store.verify(hash)).toBe(true);
    expect(await store.delete([hash, hash])).toBe(blob.size);
    expect([lost, filesIn("sums"), filesIn(hash.slice(0, 2))]).toEqual([[], [], []]);
  });

  it("no size has more than 4,096 chunks", () => {
    const sizes = [1, 128 * mib, 128 * mib + 1, 4_096 * mib, 4_096 * mib + 1, 2 ** 40];
    expect(sizes.map((size) => chunkBytesOf(size) / mib)).toEqual([0.25, 0.25, 0.5, 1, 2, 256]);
    expect(Math.max(...sizes.map(chunksOf))).toBe(4_096);
  });
});

describe("damage", () => {
  it("a file that a task wrote to is set aside, also after a restart", async () => {
    const { dir, file } = await filled();
    await flipBit(file, 7, "task");
    expect(await findBlobFile([dir], hash)).toBeUndefined();
    const { store, lost, filesIn } = await newStore({ dir });
    expect(await store.path(hash)).toBeUndefined();
    expect([lost, store.list(), filesIn("damaged").length]).toEqual([[hash], [], 1]);
  });

  it.each(["a flipped bit", "a bad sector"])("%s never reaches a task's copy", async (fault) => {
    const { store, file, copy, lost } = await filled();
    await flipBit(file, 5 * mib, "disk");
    if (fault === "a bad sector") await failOnce("read", "EIO");
    expect(await store.copyTo(hash, copy)).toBe(false);
    expect([lost, existsSync(copy)]).toEqual([[hash], false]);
  });

  it("storing the same bytes again replaces a damaged copy", async () => {
    const { store, file } = await filled();
    await flipBit(file, 0, "disk");
    await store.put(bytes);
    expect(await store.verify(hash)).toBe(true);
  });

  it("damaged sums do not cost the blob", async () => {
    const { dir, copy } = await filled();
    await flipBit(join(dir, "sums", hash), 0, "disk");
    const { store, lost } = await newStore({ dir });
    expect(await store.copyTo(hash, copy, { start: 3, end: blockBytes + 1 })).toBe(true);
    expect(readFileSync(copy).equals(bytes.subarray(3, blockBytes + 1))).toBe(true);
    expect(lost).toEqual([]);
  });

  it("a data directory that was copied without its times keeps its blobs", async () => {
    const { dir, copy } = await filled();
    cpSync(dir, copy, { recursive: true });
    const { store } = await newStore({ dir: copy });
    expect(isUntouched(statSync((await store.path(hash)) ?? ""), blob.size)).toBe(true);
  });

  it("a deleted folder is noticed, even if a new blob has made it again", async () => {
    const { store, dir, lost } = await filled();
    await store.checkFolder();
    expect(lost).toEqual([]);
    rmSync(dir, { recursive: true });
    const next = await store.put(sample(9).bytes);
    await store.checkFolder();
    expect([lost, store.list()]).toEqual([[hash], [next]]);
  });
});

describe("neighbours", () => {
  it("a worker links an intact file, skips a changed one, and keeps its link", async () => {
    const [changed, intact] = [await filled(), await filled()];
    await flipBit(changed.file, 1, "task");
    const { store, dir } = await newStore({ neighbours: () => [changed.dir, intact.dir] });
    expect(await store.link(sample(9).blob)).toBe(false);
    expect(await store.link(blob)).toBe(true);
    expect(statSync(blobFile(dir, blob)).ino).toBe(statSync(intact.file).ino);
    await intact.store.delete([hash]);
    expect(await store.verify(hash)).toBe(true);
  });

  it("a worker links a master's payload, and a master finds a worker's blob", async () => {
    const { root } = await newStore();
    await (await openPayloadStore({ dir: root })).put(hash, bytes, { maxBytes: Infinity });
    const { store, dir } = await newStore({ neighbours: () => [root] });
    expect(await store.link(blob)).toBe(true);
    const found = await findBlobFile([join(root, "none"), dir], hash);
    expect(found).toEqual({ path: blobFile(dir, blob), size: blob.size });
  });
});
