import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { createLog } from "../../../lib/log.ts";
import { recentSnapshots, snapshotName, writeSnapshot } from "../snapshots/snapshots.ts";
import { openHistory, type History } from "./history.ts";
import { listKept } from "./kept-snapshots.ts";
import { bytesOf, type Retention } from "./reach.ts";

const hour = 3_600_000;
const day = 24 * hour;
const week = { ms: 7 * day, bytes: 1e9 };

let root: string;
let history: History;
let wall: number;
let warned: string;
const clock: Clock = { ...systemClock, wall: () => wall };
const dir = () => join(root, "history");
const keptAt = async () => (await listKept(dir())).map(({ index }) => index);

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "skein-kept-"));
  wall = day;
  warned = "";
});
afterEach(async () => {
  await history[Symbol.asyncDispose]();
  rmSync(root, { recursive: true });
});

async function open(retain: Retention): Promise<void> {
  const snapshots = () => recentSnapshots(join(root, "snapshots"), "j1");
  const log = createLog({ level: "warn", write: (line) => void (warned += line) });
  const options = { dir: dir(), journalId: "j1", retain, snapshots, clock, log };
  history = await openHistory({ ...options, segmentBytes: 1 });
}

/** Each batch has 1,000 bytes that do not compress, and gets a segment of its own. */
async function add(count: number, from = history.added + 1): Promise<void> {
  for (let index = from; index < from + count; index++)
    history.add(index, wall, randomBytes(1_000));
  await history.flush();
  await expect
    .poll(() => readdirSync(dir()).filter((name) => name.endsWith(".plain")), { interval: 2 })
    .toHaveLength(1);
}

async function write(bytes: number): Promise<string> {
  const header = { journalId: "j1", index: history.added, term: 1, time: 0, wall, digest: "" };
  const content = { ...header, bytes: randomBytes(bytes) };
  return (await writeSnapshot(join(root, "snapshots"), content)).file;
}

async function tidy(): Promise<void> {
  await history.prune();
  await history.keepSnapshots();
  await history.prune();
}

async function snapshotsEvery(batches: number, times: number, bytes: number): Promise<void> {
  for (let n = 0; n < times; n++) {
    await add(batches);
    await write(bytes);
    await tidy();
  }
}

test("a kept snapshot is the gzip of the snapshot, and outlives it", async () => {
  await open(week);
  await add(3);
  const original = readFileSync(await write(100));
  await tidy();
  await snapshotsEvery(2, 2, 100);
  expect(readdirSync(join(root, "snapshots"))).not.toContain(snapshotName(3));
  const [kept] = await listKept(dir());
  expect(kept).toMatchObject({ index: 3, wall, size: original.length });
  expect(gunzipSync(readFileSync(kept?.file ?? ""))).toEqual(original);
});

test("snapshots take at most half of the history", async () => {
  await open(week);
  await snapshotsEvery(2, 9, 5_000);
  expect(await keptAt()).toEqual([6, 12, 18]);
  const kept = await listKept(dir());
  expect(bytesOf({ segments: [], kept })).toBeLessThanOrEqual(history.usage().bytes / 2);
});

test("a quiet cluster always reaches back a week, and never much further", async () => {
  await open(week);
  for (; wall <= 12 * day; wall += 12 * hour) {
    await add(1);
    await tidy();
    if (history.wantsSnapshot) await write(100);
    await tidy();
    const begins = history.begins()?.wall ?? Infinity;
    expect(begins).toBeLessThanOrEqual(Math.max(day, wall - 7 * day));
    expect(begins).toBeGreaterThanOrEqual(wall - 10 * day);
    expect(history.lacks()).toEqual([]);
  }
  expect(history.begins()?.index).toBe((await keptAt())[0]);
  expect(history.oldest()).toEqual(history.begins());
});

test("a large state with few batches is kept each day, so that no batch stays for more than nine", async () => {
  await open(week);
  for (; wall <= 13 * day; wall += 12 * hour) {
    await add(1);
    await tidy();
    if (history.wantsSnapshot) await write(100_000);
    await tidy();
    expect(history.oldest()?.wall).toBeGreaterThanOrEqual(wall - 9 * day);
  }
});

test("a full history gives up whole spans between snapshots, and has no limit of age", async () => {
  await open({ ms: Infinity, bytes: 13_000 });
  await snapshotsEvery(4, 2, 100);
  wall += 400 * day;
  await tidy();
  expect(history.begins()?.index).toBe(1);
  await snapshotsEvery(4, 3, 100);
  expect(history.usage().bytes).toBeLessThanOrEqual(13_000);
  expect(await keptAt()).toEqual([12, 16, 20]);
  expect([history.oldest()?.index, history.begins()?.index]).toEqual([12, 12]);
});

test("a history says when its room makes it shorter than its retention, also after a restart", async () => {
  const retain = { ms: 400 * day, bytes: 13_000 };
  await open(retain);
  await snapshotsEvery(4, 2, 100);
  expect(history.isCutBySize()).toBe(false);
  await snapshotsEvery(4, 3, 100);
  expect(history.isCutBySize()).toBe(true);
  await history[Symbol.asyncDispose]();
  await open(retain);
  expect(history.isCutBySize()).toBe(true);
  wall += 400 * day;
  expect(history.isCutBySize()).toBe(false);
});

test("without room for a snapshot, the history begins at the older of the two newest", async () => {
  await open({ ms: Infinity, bytes: 10_000 });
  await snapshotsEvery(4, 4, 2_600);
  expect(await keptAt()).toEqual([]);
  expect(history.begins()?.index).toBe(12);
  expect(history.usage().bytes).toBeLessThanOrEqual(10_000);
});

test("the first snapshot after missing batches is kept, however little history precedes it", async () => {
  await open(week);
  await add(1);
  await add(1, 5);
  await snapshotsEvery(1, 2, 20_000);
  expect(await keptAt()).toEqual([6]);
});

test("a damaged snapshot is not kept", async () => {
  await open(week);
  await add(3);
  const file = await write(100);
  writeFileSync(file, readFileSync(file).subarray(0, -1));
  await tidy();
  expect(await keptAt()).toEqual([]);
});

test("a copy that the disk refuses costs no point in time, and is made later", async () => {
  await open({ ms: hour, bytes: 1e9 });
  await add(3);
  const size = readFileSync(await write(100)).length;
  // A folder at the temporary file's path makes the write fail.
  const content = join(dir(), `snapshot-0000000000000003-${wall}-${size}.gz.draft`);
  mkdirSync(content);
  wall += day;
  await add(1);
  await tidy();
  expect(warned).toContain("failed to retain a snapshot");
  expect([history.begins()?.index, history.failure]).toEqual([1, undefined]);
  rmSync(content, { recursive: true });
  await tidy();
  expect(history.begins()?.index).toBe(3);
});

test("after a crash, half a copy is removed and made again", async () => {
  await open(week);
  await snapshotsEvery(3, 1, 100);
  const file = (await listKept(dir()))[0]?.file ?? "";
  await history[Symbol.asyncDispose]();
  rmSync(file);
  writeFileSync(`${file}.draft`, "half");
  await open(week);
  await history.keepSnapshots();
  expect(readdirSync(dir()).filter((name) => name.startsWith("snap"))).toEqual([basename(file)]);
});

test("snapshots whose batches an earlier version has deleted are removed", async () => {
  await open(week);
  await snapshotsEvery(2, 4, 100);
  await history[Symbol.asyncDispose]();
  for (const name of readdirSync(dir())) if (/^0+[1-5]-/.test(name)) rmSync(join(dir(), name));
  await open(week);
  expect(await keptAt()).toEqual([6, 8]);
  expect(history.begins()?.index).toBe(6);
});
