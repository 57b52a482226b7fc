import { mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { decodePieces } from "../../protocol/log-push.ts";
import { LogRecordReader } from "../../protocol/log-record.ts";
import { AttemptLogs } from "./attempt-logs.ts";
import { LogRetention } from "./log-retention.ts";
import type { SegmentPosition } from "./shared-segments.ts";

let dataDir: string;
let logs: AttemptLogs;
let wall: number;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "skein-short-"));
  wall = Date.now();
  begin();
});
afterEach(async () => {
  await logs.close();
  rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 });
});

function begin(): void {
  const clock = { wall: () => wall };
  logs = new AttemptLogs({ dataDir, log: silentLog, clock, segmentBytes: 50_000 });
}

const addressOf = (n: number) => ({ job: n.toString(16).padStart(16, "0"), task: 0, attempt: 1 });
const folder = () => join(dataDir, "logs", "short");
const segments = () => readdirSync(folder()).filter((name) => name.endsWith(".pieces"));

function print(n: number, text: string): void {
  logs.appendTo(addressOf(n), { stream: "stdout", bytes: Buffer.from(text) });
}

/** Each of these jobs prints its number and ends. */
async function run(first: number, count: number): Promise<void> {
  for (let n = first; n < first + count; n++) {
    print(n, `${n}\n`);
    logs.ended(addressOf(n).job, 0, 1);
  }
  await logs.flushed();
}

async function found(n: number): Promise<string | undefined> {
  const bytes = await logs.segments.read(addressOf(n));
  const records = bytes && new LogRecordReader().push(bytes);
  return records && Buffer.concat(records.map((record) => record.bytes)).toString();
}

/** The numbers of the jobs that a shipper would push from this position on. */
async function unpushed(position: SegmentPosition = { segment: 0, offset: 0 }) {
  const jobs: number[] = [];
  for (let next = position, isAll = false; !isAll;) {
    const some = await logs.segments.piecesFrom(next, 30_000);
    jobs.push(...decodePieces(some.bytes, crc32).map(({ job }) => Number.parseInt(job, 16)));
    ({ next, isAll } = some);
    position = next;
  }
  return { jobs, position };
}

test("thousands of short logs share a few files, leave memory, and are found there", async () => {
  print(1e6, "first\n");
  for (let first = 0; first < 8_000; first += 1_000) await run(first, 1_000);
  print(1e6, "last\n");
  await logs.flushed();
  expect([readdirSync(join(dataDir, "logs")), segments().length]).toEqual([["short"], 9]);
  expect([0, 7_999].map((n) => logs.inMemory(addressOf(n)) !== undefined)).toEqual([false, true]);
  const texts = await Promise.all([0, 4_321, 7_999, 1e6, 8_000].map(found));
  expect(texts).toEqual(["0\n", "4321\n", "7999\n", "first\nlast\n", undefined]);
});

test("a torn end costs only its own piece, and the next worker writes elsewhere", async () => {
  await run(0, 3);
  await logs.close();
  const file = join(folder(), segments()[0] ?? "");
  truncateSync(file, statSync(file).size - 3);
  rmSync(file.replace(".pieces", ".filter"));
  begin();
  await run(3, 1);
  expect(await Promise.all([1, 2, 3].map(found))).toEqual(["1\n", undefined, "3\n"]);
  expect((await unpushed()).jobs).toEqual([0, 1, 3]);
});

test("new output is kept and pushed after somebody has removed the folder", async () => {
  await run(0, 1);
  const { position } = await unpushed();
  rmSync(join(dataDir, "logs"), { recursive: true });
  await run(1, 1);
  await unpushed(position);
  await run(2, 1);
  expect([await found(2), (await unpushed(position)).jobs]).toEqual(["2\n", [2]]);
});

test("a quiet worker begins a segment each day, so that its logs can expire", async () => {
  await run(0, 1);
  expect(logs.filesInUse().size).toBe(1);
  wall += 86_400_000;
  expect(logs.filesInUse().size).toBe(0);
  await run(1, 1);
  expect(segments()).toHaveLength(2);
});

test("a busy worker removes its oldest segments without waiting for the hour", async () => {
  const retention = new LogRetention({
    logs,
    clock: { wall: () => Date.now() + 1_000 },
    log: silentLog,
    retention: { keepMs: Infinity, keepBytes: 500_000 },
  });
  let jobs = 0;
  await expect
    .poll(async () => (await run(1_000 * jobs++, 1_000), found(0)), { interval: 1 })
    .toBeUndefined();
  retention.stop();
  expect(await found(1_000 * jobs - 1)).toBeDefined();
});
