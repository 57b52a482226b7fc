/** The rows of `logs` in a real PostgreSQL, between the real segments of several masters. Time moves by hand. */
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { present } from "../../../src/core/invariants.ts";
import { openJournal } from "../../../src/journal/engines.ts";
import { databaseOf, type Database } from "../../../src/journal/postgres/database.ts";
import { logTable } from "../../../src/journal/postgres/logs.ts";
import { measureTables } from "../../../src/journal/postgres/usage.ts";
import { HandClock } from "../../../src/lib/hand-clock.fixture.ts";
import { silentLog } from "../../../src/lib/log.ts";
import { DatabaseLogs } from "../../../src/master/storage/logs/database-logs.ts";
import { jobLines } from "../../../src/master/storage/logs/job-lines.ts";
import { LogSegments } from "../../../src/master/storage/logs/log-segments.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { encodePiece, pieceFlags } from "../../../src/protocol/log-push.ts";
import { encodeLogRecord } from "../../../src/protocol/log-record.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";

const job = "0123456789abcdef";
let postgres: Postgres;
let database: Database;
let clock: HandClock;

/** Each push gets a segment of its own, so that no unique index hides a double. */
function master(leads: boolean, dir = mkdtempSync(join(tmpdir(), "skein-rows-"))) {
  const segments = new LogSegments(dir, 1);
  onTestFinished(() => {
    segments.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const now = { leads, bytesMax: Number(limits.databaseLogsBytesMax), replayed: 0 };
  const table = logTable(database, randomBytes(8).toString("hex"));
  const logs = new DatabaseLogs({
    table,
    store: { add: async (body) => ({ pieces: segments.add(body, ++now.replayed) }) },
    cursorFile: join(dir, "replayed"),
    clock,
    retentionClock: clock,
    log: silentLog,
    leads: () => now.leads,
    isCovered: () => !now.leads,
    bytesMax: () => now.bytesMax,
  });
  const pieceIds = { after: 0, upTo: null };
  const all = { job, after: null, since: 0, grep: "", limit: 99, pieceIds };
  const tasks = () =>
    jobLines(segments, { ...all, stream: "both" }).lines.map((one) => one.place[1]);
  const push = (task: number, text?: string) => {
    segments.add(bodyOf(task, text), 1);
    logs.add(bodyOf(task, text));
  };
  return { logs, table, now, dir, push, tasks };
}

function bodyOf(task: number, text = "hello"): Uint8Array {
  const bytes = encodeLogRecord("stdout", Buffer.from(`${text}\n`));
  return encodePiece(
    { flags: pieceFlags.ends, job, task, attempt: 1, from: 0, at: 1, bytes },
    crc32,
  );
}

async function onEmptyDisk(): Promise<number[]> {
  const fresh = master(false);
  await fresh.logs.replay();
  return fresh.tasks();
}

describe.skipIf(!hasPostgres())("logs in the database (needs PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());
  beforeEach(async () => {
    clock = new HandClock(1e12);
    const journal = await openJournal(postgres.journalUrl());
    database = present(databaseOf(journal), "the database");
    return () => journal[Symbol.asyncDispose]();
  });

  test("a successor reads what the leader wrote as it handed over before it serves a log", async () => {
    const [old, next] = [master(true), master(false)];
    await next.logs.replay();
    old.push(0);
    await old.logs.seal();
    next.now.leads = true;
    await next.logs.refresh();
    expect(next.tasks()).toEqual([0]);
  });

  test("a confirmed push outlasts a leader that dies with its disk, and concurrent ones share a row", async () => {
    const leader = master(true);
    const confirmed = [0, 1, 2].map((task) => {
      leader.push(task);
      return leader.logs.settle();
    });
    await Promise.all(confirmed);
    expect(await onEmptyDisk()).toEqual([0, 1, 2]);
    expect((await logTable(database, "").after(0)).rows).toHaveLength(1);
  });

  test("once a write is overdue, further pushes are confirmed without a wait", async () => {
    const { logs, table, push } = master(true);
    table.add = () => new Promise(() => {});
    push(0);
    void logs.flush();
    const first = logs.settle();
    clock.pass(1_500);
    await first;
    push(1);
    const later = new Promise((resolve) => setImmediate(resolve, "waits"));
    expect(await Promise.race([logs.settle(), later])).toBeUndefined();
  });

  test("a new master says that lines may be missing until it has read every row", async () => {
    const [leader, fresh] = [master(true), master(false)];
    for (const task of [0, 1, 2, 3]) leader.push(task, randomBytes(600_000).toString("base64"));
    await leader.logs.stop();
    expect(await logTable(database, "").after(0)).toMatchObject({ rows: [{}, {}], hasMore: true });
    expect(fresh.logs.partial()).toMatch(/still reading earlier logs/);
    await fresh.logs.replay();
    expect([fresh.logs.partial(), fresh.now.replayed]).toEqual([undefined, 4]);
    const restarted = master(false, fresh.dir);
    await restarted.logs.replay();
    expect([restarted.logs.partial(), restarted.now.replayed]).toEqual([undefined, 0]);
  });

  test("a standby writes the last pushes of a leader that died, and no line is doubled", async () => {
    const [leader, standby, reader] = [master(true), master(false), master(false)];
    for (const one of [leader, standby]) for (const task of [0, 1]) one.push(task);
    await leader.logs.flush();
    for (const one of [leader, standby]) one.push(2);
    await Promise.all([standby.logs.flush(), standby.logs.replay(), reader.logs.replay()]);
    expect([standby.now.replayed, await onEmptyDisk()]).toEqual([0, [0, 1]]);
    standby.now.leads = true;
    await standby.logs.flush();
    const restarted = master(false, reader.dir);
    await restarted.logs.replay();
    expect([restarted.now.replayed, restarted.tasks()]).toEqual([3, [0, 1, 2]]);
  });

  test("a leader that has handed over still writes what it took", async () => {
    const old = master(true);
    old.push(1);
    old.now.leads = false;
    old.push(2);
    clock.pass(60_000);
    await old.logs.flush();
    expect(await onEmptyDisk()).toEqual([1]);
  });

  test("the oldest rows go for room and after seven days, and a reader misses no later one", async () => {
    const [leader, reader] = [master(true), master(false)];
    for (const task of [1, 2, 3]) {
      leader.push(task, randomBytes(10_000).toString("base64"));
      await leader.logs.flush();
      clock.pass(3_600_000);
    }
    const { logBytes } = await measureTables(database);
    leader.now.bytesMax = logBytes;
    await leader.logs.flush();
    expect(await onEmptyDisk()).toEqual([1, 2, 3]);
    leader.now.bytesMax = logBytes - 1;
    await leader.logs.flush();
    expect(await onEmptyDisk()).toEqual([2, 3]);
    await reader.logs.replay();
    const [sum] = await postgres.query(
      `select sum(length(bytes)) from ${database.schemaName}.logs`,
    );
    expect((await measureTables(database)).logBytes).toBe(Number(sum));
    for (const [ms, left] of [
      [limits.logsMs - 5_400_000, [3]],
      [3_600_000, []],
    ] as const) {
      clock.pass(ms);
      await leader.logs.flush();
      expect(await onEmptyDisk()).toEqual(left);
    }
    leader.push(4);
    await leader.logs.flush();
    await reader.logs.replay();
    expect(reader.tasks()).toEqual([2, 3, 4]);
  });

  test("a damaged row is reported, and hides no other", async () => {
    const [leader, fresh] = [master(true), master(false)];
    await logTable(database, "").add(clock.wall(), Buffer.from("no gzip"));
    leader.push(1);
    await leader.logs.flush();
    await fresh.logs.replay();
    expect([fresh.tasks(), fresh.logs.partial()]).toEqual([[1], expect.stringMatching(/corrupt/)]);
  });

  test("while the database is away, the newest pushes wait in a bounded buffer, and other masters learn of the gap", async () => {
    const leader = master(true);
    const large = bodyOf(2, "x".repeat(500_000));
    await postgres.stop();
    leader.push(1);
    for (let n = 0; n * large.length <= limits.logBufferBytesMax; n++) leader.logs.add(large);
    leader.push(3);
    await leader.logs.flush();
    expect(leader.logs.droppedBytes).toBe(bodyOf(1).length + large.length);
    await postgres.restart();
    await expect.poll(() => leader.logs.flush().then(onEmptyDisk)).toEqual([2, 3]);
    const fresh = master(false);
    await Promise.all([leader.logs.replay(), fresh.logs.replay()]);
    expect(leader.logs.partial()).toBeUndefined();
    const restarted = master(false, fresh.dir);
    await restarted.logs.replay();
    for (const { logs } of [fresh, restarted]) {
      expect(logs.partial(clock.wall())).toMatch(/before 2001-09-09.* did not reach the database/);
      expect(logs.partial(clock.wall() + 1)).toBeUndefined();
    }
    clock.pass(limits.logsMs + 1);
    expect(fresh.logs.partial()).toBeUndefined();
  });
});
