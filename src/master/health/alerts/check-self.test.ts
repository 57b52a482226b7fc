// What a master says about its own disk, archive and speed.

import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../../lib/clock.ts";
import { StoreError } from "../../storage/store-error.ts";
import { LatencyWatch } from "../metrics/latency-watch.ts";
import { DiskSpace } from "./disk-space.ts";
import { checkOwnMaster, type SelfFacts } from "./check-self.ts";
import { recordsOf } from "./raise.ts";

const archive = { failure: undefined, watermark: 100, queuedBytes: 0 };
const roomy = { usedBytes: 10e9, freeBytes: 90e9 };

function alerts(facts: Partial<SelfFacts>) {
  const nothing = {
    folderFailure: undefined,
    slowAppends: undefined,
    lag: undefined,
    warnings: [],
  };
  const well = { id: "m1", leads: true, now: 0, index: 100, archive, share: 0, space: roomy };
  return checkOwnMaster({ ...well, ...nothing, ...facts });
}

function alertsOf(facts: Partial<SelfFacts>) {
  return recordsOf(alerts(facts));
}

function records(facts: Partial<SelfFacts>): string[] {
  return alertsOf(facts).map(({ name, level, text }) => `${name} ${level}: ${text}`);
}

test("a full disk is told with Skein's bytes and those of others", () => {
  const space = { usedBytes: 224e9, freeBytes: 1e6, ownBytes: 14e9 };
  expect(records({ share: 1, space })).toEqual([
    "DiskFull bad: The disk of m1 is 99 % full, so no task starts. Skein uses 13 GiB, and other files use 196 GiB.",
  ]);
  // On etcd, each master has a disk of its own, and the journal is elsewhere.
  expect(records({ leads: false, space })).toEqual([
    expect.stringMatching(/^DiskFull bad: The disk of m1 is 99 % full\. /),
  ]);
});

test("a master that rejects submits names its own full disk, and not the journal's", () => {
  const reason = { what: "The archive cannot be written", why: "the disk is full", todo: "" };
  const full = { ...archive, failure: new StoreError("full", reason) };
  const space = { usedBytes: 1e9, freeBytes: 0 };
  expect(alerts({ share: 1, space, archive: full }).map(({ text }) => text)).toEqual([
    expect.stringMatching(/^The disk of m1 is 100 % full: submits are rejected/),
    "The archive cannot be written: the disk is full.",
  ]);
});

test("a quota that runs out is not blamed on the disk, and only the leader tells of it", () => {
  expect(records({ share: 0.7 })).toEqual([]);
  expect(records({ share: 0.75 })).toEqual(["DiskFull warn: The journal of m1 is 75 % full."]);
  expect(records({ share: 0.85, leads: false })).toEqual([]);
});

test("the facts say what is full, whether submits are refused, and how slow the journal is", () => {
  const visits = {
    slowPolls: 20,
    fastPolls: 0,
    fastCount: 0,
    hasLasted: true,
    firstAt: 0,
    lastAt: 0,
  };
  const slowAppends = { ...visits, count: 4, totalMs: 4_801, longestMs: 2_600 };
  const cases = [{ share: 0.75 }, { share: 0.8, space: { usedBytes: 9e9, freeBytes: 1e9 } }];
  expect([...cases, { slowAppends }].flatMap(alertsOf).map(({ facts }) => facts)).toEqual([
    { isJournal: true, refusesSubmits: false },
    { isJournal: false, refusesSubmits: true },
    { usualMs: 1_200 },
  ]);
});

test("an archive that is broken or behind is not called a full disk", () => {
  const failure = new StoreError("failed", { what: "It failed", why: "I/O error", todo: "Look" });
  expect(records({ share: 1, archive: { ...archive, failure } })).toEqual([
    expect.stringMatching(/^ArchiveTrouble bad: The archive of m1 cannot be written: It failed/),
  ]);
  expect(records({ index: 20_100, archive: { ...archive, queuedBytes: 5e6 } })).toEqual([
    "ArchiveTrouble warn: The archive of m1 is 20,000 batches behind, and 4.8 MiB is waiting to be written.",
  ]);
});

test("an append that never ends makes the journal slow, unless the master itself lags", () => {
  const [appends, loop] = [new LatencyWatch(50), new LatencyWatch(200)];
  for (let now = 1_000; now <= 25_000; now += 1_000) {
    appends.poll(now, now);
    loop.waited(400);
    loop.poll(now);
  }
  expect(records({ slowAppends: appends.period })).toEqual([
    "JournalSlow warn: The journal of m1 is slow: appends take up to 25,000 ms.",
  ]);
  expect(records({ slowAppends: appends.period, lag: loop.period })).toEqual([
    "EventLoopLag warn: Master m1 is slow to respond: its event loop lags by about 400 ms, and up to 400 ms.",
  ]);
});

test("Skein's files are added up only for a failure, and links are not followed", async () => {
  const dir = await mkdtemp(join(tmpdir(), "skein-space-"));
  onTestFinished(() => rm(dir, { recursive: true }));
  await mkdir(join(dir, "deep"));
  await writeFile(join(dir, "deep", "file"), randomBytes(1e6), { flush: true });
  await symlink(join(dir, "deep"), join(dir, "link"));
  const disk = new DiskSpace({ dataDir: dir, ownDir: dir }, systemClock);
  const poll = (isAlert: boolean) => {
    disk.poll(isAlert);
    return disk.space;
  };
  await expect.poll(() => poll(false)?.freeBytes).toBeGreaterThan(0);
  expect(disk.space?.ownBytes).toBeUndefined();
  await expect.poll(() => Math.round((poll(true)?.ownBytes ?? 0) / 1e6)).toBe(1);
});

test("temporary copies of the archive are measured with the disk", async () => {
  const dir = await mkdtemp(join(tmpdir(), "skein-space-"));
  onTestFinished(() => rm(dir, { recursive: true }));
  const ownDir = join(dir, "masters", "m1");
  for (const folder of ["outgoing", "archive-copies", "history"]) {
    await mkdir(join(ownDir, folder), { recursive: true });
    await writeFile(join(ownDir, folder, "file"), randomBytes(1e6), { flush: true });
  }
  const disk = new DiskSpace({ dataDir: dir, ownDir }, systemClock);
  disk.poll(false);
  await expect.poll(() => Math.round((disk.space?.temporaryBytes ?? 0) / 1e6)).toBe(2);
});

test("changed code and failing snapshots are alerts, also on a standby", () => {
  const code = { root: "/srv/1", isLaunched: true, hasChanged: () => true };
  expect(records({ code: { ...code, isLaunched: false } }).join()).toMatch(/^CodeChanged warn/);
  expect(records({ leads: false, code, snapshotFailure: "EACCES" })).toEqual([
    expect.stringMatching(/^CodeChanged bad: The code of master m1 in \/srv\/1 /),
    expect.stringMatching(/^SnapshotFailing bad: .*EACCES\.$/),
  ]);
});
