// The folder of a stopped worker, on a real disk, with a clock that the test sets.

import { existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { noBlobs } from "../../../core/data/blob-facts.ts";
import { createState } from "../../../core/state.ts";
import { takeFileLock } from "../../../lib/files/file-lock.ts";
import { blobFile } from "../../../payloads/blobs/blob-files.ts";
import { openBlobStore } from "../../../payloads/blobs/blob-store.ts";
import { openPayloadStore } from "../../../payloads/payload-store.ts";
import { limits } from "../../../protocol/limits.ts";
import { newFolder } from "../../listening.fixture.ts";
import { OfflineBlobs } from "./offline-blobs.ts";

async function stoppedWorker() {
  const root = newFolder();
  const workersDir = join(root, "workers");
  const dir = join(workersDir, "old");
  const blob = await (await openBlobStore({ dir: join(dir, "blobs") })).put(Buffer.alloc(70_000));
  const payloads = await openPayloadStore({ dir: join(root, "payloads") });
  const state = createState("journal");
  let now = 0;
  const isNeeded = (hash: string) => state.payloads.has(hash);
  const leftovers = new OfflineBlobs({
    workersDir,
    payloads,
    clock: { now: () => now },
    retentionClock: { wall: () => Date.now() + now },
    loop: { leads: true, peek: (select) => select(state) },
    blobs: { isReady: true, isNeeded, worker: () => undefined, facts: noBlobs, foundOffline() {} },
  });
  const pollAfter = (ms: number) => {
    now += ms;
    return leftovers.poll();
  };
  const file = blobFile(join(dir, "blobs"), blob);
  return { ...blob, dir, file, state, payloads, leftovers, pollAfter };
}

test("a needed leftover is linked once a restart is unlikely, and deleted when it is freed", async () => {
  const { hash, dir, file, state, payloads, leftovers, pollAfter } = await stoppedWorker();
  state.payloads.set(hash, { uses: 1, freeSince: -1, bundle: false, copies: 2 });
  await pollAfter(0);
  expect([leftovers.has(hash), payloads.has(hash)]).toEqual([true, false]);
  await pollAfter(limits.repairAfterMs);
  expect([payloads.has(hash), statSync(file).nlink]).toEqual([true, 2]);

  state.payloads.delete(hash);
  const running = takeFileLock(join(dir, "worker.lock"));
  await pollAfter(60_000);
  if (running.taken) running.release();
  expect(existsSync(file)).toBe(true);
  await pollAfter(60_000);
  expect([existsSync(file), leftovers.has(hash)]).toEqual([false, false]);
});

test("a blob that the journal never named stays while the worker's spool may still report it", async () => {
  const { dir, file, pollAfter } = await stoppedWorker();
  writeFileSync(join(dir, "spool.skein"), "");
  await pollAfter(0);
  await pollAfter(2 * limits.uploadKeptMs);
  expect(existsSync(file)).toBe(true);
  await pollAfter(limits.lostWorkerMs);
  expect(existsSync(file)).toBe(false);
});

test("the blobs of a stopped worker of another cluster stay", async () => {
  const { dir, file, pollAfter } = await stoppedWorker();
  writeFileSync(join(dir, "blobs-owner"), "another");
  await pollAfter(0);
  await pollAfter(2 * limits.uploadKeptMs);
  expect(existsSync(file)).toBe(true);
  writeFileSync(join(dir, "blobs-owner"), "journal");
  await pollAfter(60_000);
  expect(existsSync(file)).toBe(false);
});
