import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { silentLog } from "../../lib/log.ts";
import {
  cutRecords,
  decodePieces,
  type LogPiece,
  logStart,
  pieceFlags,
} from "../../protocol/log-push.ts";
import { LogRecordReader } from "../../protocol/log-record.ts";
import { AttemptLogs } from "./attempt-logs.ts";
import { logFile } from "./log-address.ts";
import { LogBacklog } from "./log-backlog.ts";
import { partsFolder, statLog } from "./log-parts.ts";
import { type LogFilePart, readLog } from "./log-reader.ts";
import { removeOldLogs } from "./log-retention.ts";

const address = { job: "0123456789abcdef", task: 0, attempt: 1, rolls: true } as const;
const bytesMax = 80_000;
let dataDir: string;
let logs: AttemptLogs;
let printed: number;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "skein-parts-"));
  logs = new AttemptLogs({ dataDir, log: silentLog, bytesMax });
  printed = 0;
});
afterEach(() => rmSync(dataDir, { recursive: true }));

const folder = () => partsFolder(logFile(logs.folder, address));

/** Prints numbered lines of 2,000 bytes. */
async function print(lines: number): Promise<void> {
  for (let i = 0; i < lines; i++) {
    logs.appendTo(address, {
      stream: "stdout",
      bytes: Buffer.from(`${String(printed++).padEnd(1_999)}\n`),
    });
    await logs.flushed();
  }
}

function numbersIn(parts: readonly { bytes: Uint8Array }[]): number[] {
  const records = parts.flatMap(({ bytes }) => new LogRecordReader().push(bytes));
  return records.map(({ bytes }) => Number(Buffer.from(bytes).toString()));
}

function read(
  follow: boolean,
  each: () => Promise<void> | void = () => {},
): Promise<LogFilePart[]> {
  const parts: LogFilePart[] = [];
  return new Promise((resolve) => {
    const onPart = (part: LogFilePart) => (part.end ? resolve(parts) : (parts.push(part), each()));
    readLog({ ...address, stream: "both", from: 0, follow }, onPart, { logs, isHeld: () => false });
  });
}

function expectNewest(numbers: readonly number[]): void {
  expect(numbers.length).toBeGreaterThanOrEqual(bytesMax / 2_020);
  expect(numbers.length).toBeLessThan(1.3 * (bytesMax / 2_000));
  expect(numbers).toEqual(numbers.map((_, i) => printed - numbers.length + i));
}

test("a rolling log keeps its newest output, and a reader begins there", async () => {
  await print(300);
  const parts = await read(false);
  expectNewest(numbersIn(parts));
  expect(parts[0]?.offset).toBeGreaterThan(5 * bytesMax);
});

test("a follower that falls behind skips what was dropped, and gets the last line", async () => {
  await print(1);
  const parts = await read(true, async () => {
    if (printed > 1) return;
    await print(300);
    logs.ended(address.job, 0, 1);
  });
  const [first, ...rest] = numbersIn(parts);
  expect(first).toBe(0);
  expectNewest(rest);
});

test("a reader that does not follow comes to an end although the output does not", async () => {
  await print(20);
  expect(numbersIn(await read(false, () => print(20))).length).toBeLessThan(30);
});

test("what was dropped before its push is skipped, and the masters are told", async () => {
  await print(300);
  logs.ended(address.job, 0, 1);
  const backlog = new LogBacklog({
    folder: logs.folder,
    wall: Date.now,
    onWaiting() {},
    isOpen: () => false,
  });
  await backlog.scanSince(0);
  const pieces: LogPiece[] = [];
  for (let body = await backlog.next(); body; body = await backlog.next()) {
    pieces.push(...decodePieces(body.bytes, crc32));
    body.done();
  }
  expectNewest(numbersIn(pieces));
  const having = (flag: number) => pieces.filter(({ flags }) => (flags & flag) !== 0);
  expect(having(pieceFlags.rolls)).toEqual(pieces);
  expect(having(pieceFlags.afterGap)).toEqual(pieces.slice(0, 1));
  expect(having(pieceFlags.ends)).toEqual(pieces.slice(-1));
});

test("the times in a rolling log never go back, because masters sort its lines by them", async () => {
  let wall = 1_000;
  logs = new AttemptLogs({
    dataDir,
    log: silentLog,
    bytesMax,
    clock: { wall: () => (wall += 100) },
  });
  for (let burst = 0; burst < 3; burst++) {
    // The first record is written at once, and the others wait for it.
    for (let i = 0; i < 4; i++)
      logs.appendTo(address, { stream: "stdout", bytes: Buffer.alloc(10_000) });
    await logs.flushed();
  }
  await print(1);
  const parts = await read(false);
  const pieceTimes = parts.map(({ bytes }) => cutRecords(bytes, bytes.length, logStart).at);
  const firstLines = parts.map(({ bytes }) => new LogRecordReader().push(bytes)[0]?.at ?? 0);
  expect(parts.length).toBeGreaterThan(2);
  expect(pieceTimes.filter((at, i) => at === 0 || at > (firstLines[i] ?? 0))).toEqual([]);
});

test("an old rolling log is removed as a whole, but not while it is written", async () => {
  await print(20);
  const remove = () =>
    removeOldLogs({ folder: logs.folder, now: Date.now() + 1e10, spare: logs.filesInUse() });
  expect(await remove()).toEqual([]);
  logs.ended(address.job, 0, 1);
  expect(await remove()).toEqual([address.job]);
  expect((await statLog(folder()))?.size).toBe(0);
});
