// What only the SQLite archive has: rows that hold a whole small job, the index with its spans, and the tables of
// old versions.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { totalOf } from "../../../../display/task-activity-text.ts";
import { parseFilter } from "../../../../protocol/filter.ts";
import { endReasons } from "../../../../protocol/model.ts";
import type { ArchiveEvent, JobRow } from "../archive.ts";
import { measured, noon, queryOf } from "../conformance-named.fixture.ts";
import { outcome, outcomesEvent } from "../conformance.fixture.ts";
import { endEvent, jobEvent, type TestJob } from "../job-events.fixture.ts";
import { openArchiveConnection, single, type ArchiveConnection } from "./connection.ts";
import { JobLists } from "./job-lists.ts";
import { ArchiveStore } from "./store.ts";
import { takeBack } from "./take-back.ts";
import { PackReader, PackWriter } from "./wire.ts";

let dir = "";
let connection: ArchiveConnection;
let store: ArchiveStore;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "skein-narrow-"));
  open();
});
afterEach(() => {
  vi.restoreAllMocks();
  connection.db.close();
  rmSync(dir, { recursive: true, force: true });
});

function open(): void {
  connection = openArchiveConnection({ path: join(dir, "archive.db"), journalId: "j1" });
  store = new ArchiveStore(connection);
}

/** Loses what was not committed, as a kill does. */
function restart(): void {
  if (connection.db.isTransaction) connection.db.exec("ROLLBACK");
  // The driver keeps the file locked until its statements are collected, so use a copy.
  const next = mkdtempSync(join(tmpdir(), "skein-narrow-"));
  connection.db.prepare("VACUUM INTO ?").run(join(next, "archive.db"));
  connection.db.close();
  rmSync(dir, { recursive: true, force: true });
  dir = next;
  open();
}

function add(...events: ArchiveEvent[]): void {
  const index = store.added + 1;
  store.add({ index, wall: index * 10, events });
}

const input = (job: number): ArchiveEvent => {
  return { kind: "inputs", job, first: 0, count: 1, bytes: Buffer.from(`${job}\n`) };
};

function wholeLife(job: number, more: TestJob = {}): ArchiveEvent[] {
  const made = { labels: { order: `A-${job}` }, ...more };
  const ends = [outcomesEvent(job, job % 1_000, [outcome(0)]), endEvent(job, "succeeded", made)];
  return [jobEvent(job, made), input(job), ...ends, { kind: "retired", job }];
}

const rowsIn = (table: string) => single(connection.db, `SELECT count(*) FROM ${table}`);

async function listed(filter: string): Promise<readonly number[]> {
  store.jobs.flush();
  const lists = new JobLists(connection, store.jobs.hashes, async () => {});
  const terms = parseFilter("jobs", filter, 0);
  const { items, total } = await lists.page({ limit: 100, order: "oldest", terms }, (all) => all);
  expect(total).toBe(items.length);
  return items;
}

function pruneAll(endedBefore: number): void {
  store.jobs.flush();
  while (store.jobs.prune({ endedBefore }, sliceOf(2)).gone.length > 0);
  while (store.clearSlice(2) || store.jobs.hashes.sweepSlice());
  store.commit();
}

test("a small job takes one row, and jobs of one kind share their spec", () => {
  add(...[1, 2, 3].flatMap((job) => wholeLife(job)));
  store.commit();
  expect(["job_rows", "kinds", "jobs", "inputs", "blocks"].map(rowsIn)).toEqual([3, 1, 0, 0, 0]);
});

test("the error groups that an old version stored are computed again", () => {
  for (const [at, status] of [402, 503, 503].entries()) {
    const error = outcome(0, `{"message":"status code ${status}"}`, endReasons.error.code);
    add(jobEvent(at + 1), outcomesEvent(at + 1, 0, [error]), endEvent(at + 1, "failed"));
  }
  store.commit();
  store.regroupErrors();
  connection.db.exec(`UPDATE job_rows SET error = 'merged';
    UPDATE meta SET value = value + 1 WHERE key = 'watermark'`);
  restart();
  store.regroupErrors();
  expect(rowsIn("(SELECT DISTINCT error FROM job_rows)")).toBe(2);
});

test("a worker has ended a job only if the job is retired and that was its only task", () => {
  add(...wholeLife(1), ...wholeLife(2, { tasks: 2 }), ...wholeLife(3).slice(0, -1));
  store.jobs.flush();
  const ids = [1, 2, 3, 4].map((job) => jobEvent(job).facts.id);
  expect(["w1", "w2"].map((worker) => store.jobs.endedBy(worker, ids))).toEqual([[ids[0]], []]);
});

test("pruning leaves nothing of its jobs, and a job that outlives its span is still found", async () => {
  add(jobEvent(1, { labels: { order: "late" }, priority: 1 }));
  add(...[2, 3, 4, 5, 65_536, 65_537].flatMap((job) => wholeLife(job)));
  pruneAll(100);
  expect(["job_rows", "kinds", "spans", "hashes"].map(rowsIn)).toEqual([1, 1, 1, 2]);
  expect(await listed("label.*=late")).toEqual([1]);
  add(endEvent(1, "cancelled", { priority: 1 }), { kind: "retired", job: 1 });
  pruneAll(100);
  expect(["job_rows", "kinds", "job_groups", "spans", "hashes"].map(rowsIn)).toEqual([
    0, 0, 0, 0, 0,
  ]);
  expect(store.extent).toMatchObject({ bytes: 0, unretiredBytes: 0, prunedUntil: 30 });
});

test("a running job that fills the archive leaves the newest retired jobs their room, until it retires", async () => {
  const large = { ...input(1), bytes: Buffer.alloc(50_000, 10) };
  add(jobEvent(1), large);
  for (const job of [2, 3, 4, 5]) add(...wholeLife(job));
  store.commit();
  restart();
  const query = { bytesMax: 4_000, retiredBytesMin: 1_000 };
  store.jobs.prune(query, sliceOf(100));
  expect(await listed("")).toEqual([1, 3, 4, 5]);
  add(endEvent(1, "succeeded"));
  store.commit();
  add({ kind: "retired", job: 1 });
  store.jobs.prune(query, sliceOf(100));
  expect(await listed("")).toEqual([]);
});

test("a page stays full when its first jobs are pruned during a pause", async () => {
  for (const job of [1, 2, 65_536, 65_537]) add(...wholeLife(job));
  store.commit();
  let now = 0;
  vi.spyOn(performance, "now").mockImplementation(() => (now += 1_000));
  const lists = new JobLists(connection, store.jobs.hashes, async () => pruneAll(15));
  const query = { limit: 3, order: "oldest", terms: parseFilter("jobs", "!label.a=b", 0) } as const;
  const { items } = await lists.page(query, (all) => all.flatMap((n) => store.jobs.byNumber(n)));
  expect([items.map(({ number }) => number), store.jobs.byNumber(1)]).toEqual([[1, 2, 65_536], []]);
});

test("a label is found only by its own name, whatever its name and value look like", async () => {
  const value = 'a","b":"ä\\ \' $.x';
  add(jobEvent(1, { labels: { "a.b:c": value } }), jobEvent(2, { labels: { b: value, n: "7" } }));
  const quoted = JSON.stringify(value);
  expect(await listed(`label.a.b:c=${quoted}`)).toEqual([1]);
  expect(await listed(`label.*=${quoted}`)).toEqual([1, 2]);
  expect(await listed("label.b=7")).toEqual([]);
  expect(await listed("!label.[0]\\=7")).toEqual([1, 2]);
});

test("taking back empties what a row has got since, and a reused number finds no trace of its old job", async () => {
  add(jobEvent(1), input(1), jobEvent(2));
  add(outcomesEvent(1, 0, [outcome(0, "{}", 1)]), endEvent(1, "failed"), input(2), ...wholeLife(3));
  store.commit();
  const jobs = [1, 2].flatMap((number) => [number, 2 - number, 0]);
  takeBack(connection, { index: 1, wall: 10, nextJob: 3, jobs });
  restart();
  expect(store.reads.task(1, 0).outcome).toBeUndefined();
  expect(store.reads.endedAttempts({ of: { worker: "w1" }, terms: [], limit: 9 }).items).toEqual(
    [],
  );
  expect([1, 2].map((job) => store.reads.inputs(job, 0, 1).count)).toEqual([1, 0]);
  add(outcomesEvent(1, 0, [outcome(0)]), jobEvent(3, { labels: { order: "B" } }));
  expect(store.reads.task(1, 0).outcome?.code).toBe(0);
  expect([await listed("label.order=A-3"), await listed("label.order=B")]).toEqual([[], [3]]);
});

test("the jobs of an old version are indexed in slices, and a kill in between loses none", async () => {
  const numbers = [1, 2, 3, 4, 5, 6, 7];
  add(...numbers.slice(0, 6).flatMap((job) => wholeLife(job)));
  add(jobEvent(7));
  store.commit();
  const before = numbers.flatMap((job) => store.jobs.byNumber(job));
  storeAsOldVersion(before);
  restart();
  expect(rowsIn("job_rows")).toBe(0);
  expect(store.jobs.byPrefix("0000000000000005")).toEqual([before[4]]);
  store.jobs.indexOld(2);
  add(jobEvent(8), endEvent(7, "failed"));
  store.commit();
  store.jobs.indexOld(2);
  restart();
  while (store.jobs.indexOld(2));
  expect(await listed("")).toEqual([...numbers, 8]);
  expect(await listed("label.order=A-3,A-6")).toEqual([3, 6]);
  expect(numbers.slice(0, 6).flatMap((job) => store.jobs.byNumber(job))).toEqual(
    before.slice(0, 6),
  );
  expect(store.jobs.byNumber(7)[0]?.state).toBe("failed");
  expect(store.reads.inputs(3, 0, 1).count).toBe(1);
  pruneAll(15);
  expect(["jobs", "inputs", "blocks"].map(rowsIn)).toEqual([1, 0, 0]);
});

/** Leaves these jobs, their inputs and their blocks where 0.6.0 kept them. */
function storeAsOldVersion(jobs: readonly JobRow[]): void {
  const copy = connection.db.prepare(`INSERT INTO jobs
    SELECT number, id, ?, labels, state, retired, created, ended, ended_index, bytes, ?, failures, ?, ?
    FROM job_rows WHERE number = ?`);
  for (const { queue, json, task, by, number } of jobs) copy.run(queue, json, task, by, number);
  connection.db.exec(`
    INSERT INTO inputs SELECT number << 24, lines, input FROM job_rows WHERE input NOT NULL;
    INSERT INTO blocks SELECT (block_index << 20) + number, number, 0, 1, block_wall, worker, block
      FROM job_rows WHERE block NOT NULL;
    UPDATE meta SET value = value + 1 WHERE key = 'watermark';
    PRAGMA user_version = 4`);
}

test("a spec travels to the thread once, and again after many others", () => {
  const writer = new PackWriter();
  const specs: string[] = [];
  const sent = (job: TestJob) => {
    const batch = { index: 1, wall: 1, events: [jobEvent(1, job)] };
    writer.add(batch);
    const pack = writer.take();
    expect([...new PackReader(pack, specs).batches()]).toEqual([batch]);
    return pack.text.includes("argv");
  };
  expect([sent({}), sent({ priority: 1 }), sent({})]).toEqual([true, true, false]);
  sent({ task: "x".repeat(3_000_000) });
  expect([sent({ priority: 2 }), sent({}), sent({ priority: 2 })]).toEqual([true, true, false]);
});

function sliceOf(count: number) {
  return { after: [0, 0], count, isNeeded: () => false } as const;
}

test("jobs are found by their app, also in the groups that 0.7.0 stored without it", async () => {
  const jobs = [
    { app: "shop" },
    { app: "bank", task: "pay" },
    { by: "ana" },
    { app: "shop", by: "bo" },
  ];
  add(...[...jobs, { by: "bo" }].flatMap((job, at) => wholeLife(at + 1, job)));
  expect(await listed("app:shop")).toEqual([1, 4]);
  expect(await listed("!app:shop label.order=A-2,A-3,A-4")).toEqual([2, 3]);
  connection.db.exec("UPDATE job_groups SET text = json_remove(text, '$[4]')");
  // An old group could hold both jobs of bo, so it must not reveal the command.
  expect(await listed("app:shop")).toEqual([1]);
  expect(await listed("app:bank label.order=A-2")).toEqual([2]);
});

const threeFailures = measured("attemptFailed", [{}, {}, {}]);

test("a take-back keeps an earlier verdict on a task, and the replay counts nothing twice", () => {
  const mail = {
    index: 2,
    wall: noon + 1,
    events: [measured("attemptFailed", [{ task: "mail" }])],
  };
  store.add({ index: 1, wall: noon, events: [threeFailures] });
  store.add(mail);
  store.commit();
  takeBack(connection, { index: 1, wall: noon, nextJob: 3, jobs: [] });
  restart();
  store.add(mail);
  expect(totalOf(store.tasks.activity(queryOf(["mail"], { span: "24h" })).attempts)).toBe(1);
  expect(store.tasks.failing).toMatchObject([{ task: "charge" }]);
});

test("a queue's chart counts each job once after a take-back within a bucket", () => {
  const [before, after] = [{ created: noon }, { created: noon + 1 }];
  const first = [jobEvent(1, before), jobEvent(2, before), endEvent(1, "succeeded", before)];
  const later = {
    index: 2,
    wall: noon + 1,
    events: [endEvent(2, "failed", before), jobEvent(3, after)],
  };
  store.add({ index: 1, wall: noon, events: first });
  store.add(later);
  store.commit();
  const jobs = [2, 1, 0]; // Job 2 has one task, and has not ended.
  takeBack(connection, { index: 1, wall: noon, nextJob: 3, jobs });
  restart();
  store.add(later);
  store.commit();
  for (const span of ["15m", "24h"] as const) {
    const [film] = store.activity.activity({ queues: ["film"], span, now: noon }, new Map());
    const series = [film?.submitted, film?.succeeded, film?.failed, film?.cancelled];
    expect(series.map((points) => points?.at(-1))).toEqual([3, 1, 1, 0]);
  }
});

test("the verdicts on tasks are dropped once an old version has added batches", () => {
  add(threeFailures);
  store.commit();
  restart();
  expect(store.tasks.failing).toHaveLength(1);
  connection.db.exec("UPDATE meta SET value = 9 WHERE key IN ('watermark', 'narrow_at')");
  restart();
  expect(store.tasks.failing).toEqual([]);
});
