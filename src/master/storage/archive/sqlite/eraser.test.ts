// Searches the bytes of the archive's files for what was deleted.

import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as pause } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { parseFilter } from "../../../../protocol/filter.ts";
import { endReasons } from "../../../../protocol/model.ts";
import type { ArchiveEvent } from "../archive.ts";
import { outcome, outcomesEvent } from "../conformance.fixture.ts";
import { endEvent, jobEvent } from "../job-events.fixture.ts";
import { headOfJson } from "../job-head.ts";
import { decodeJob } from "../job-json.ts";
import { loadForDeletion } from "../../../lineage/load.ts";
import { closeArchiveConnection, openArchiveConnection, single } from "./connection.ts";
import { inspectArchive, openArchive, type ArchiveFile } from "./sqlite-archive.ts";
import { ArchiveStore } from "./store.ts";
import { clearPages } from "./unused-bytes.ts";

let dir = "";
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "skein-eraser-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const optionsOf = (folder: string) => ({ path: join(folder, "archive.db"), journalId: "j1" });
const mark = (job: number) => `MARK${job}.`;
const made = (job: number) => ({ labels: { customer: mark(job) }, failed: 1 });
const idOf = (job: number) => job.toString(16).padStart(16, "0");

/** Some texts fit into their job's row, some into a page, and some need several pages. */
function textOf(job: number): string {
  const length = job % 49 === 0 ? 4_000 : job % 7 === 0 ? 300 : 1 + ((job * 13) % 40);
  return mark(job).repeat(length);
}

function start(job: number): ArchiveEvent[] {
  const bytes = Buffer.from(`"${textOf(job)}"\n`);
  return [jobEvent(job, made(job)), { kind: "inputs", job, first: 0, count: 1, bytes }];
}

function failure(job: number): ArchiveEvent[] {
  const { code } = endReasons.error;
  const error = Buffer.from(JSON.stringify({ name: "Error", message: textOf(job) }));
  const ran = { task: 0, attempt: 1, worker: "w1", started: 1, micros: 2, logBytes: 0 };
  const attempt = { kind: "attempt", job, code, charged: true, error, ...ran } as const;
  const ends = [
    outcomesEvent(job, 0, [{ ...outcome(0), code, value: error }]),
    endEvent(job, "failed", made(job)),
    { kind: "retired", job } as const,
  ];
  return job % 3 === 0 ? [attempt, ...ends] : ends;
}

const deleted = (job: number): ArchiveEvent => ({ kind: "deleted", job });

/** The jobs of which any file in the folder has a trace. */
function traces(folder: string): number[] {
  const text = readdirSync(folder).map((name) => readFileSync(join(folder, name), "latin1"));
  const found = new Set(text.join().match(/(?<=MARK)\d+(?=\.)/g));
  return [...found].map(Number).sort((a, b) => a - b);
}

test("a sweep leaves no byte of deleted jobs among rows that have grown and moved, and harms no other", () => {
  const connection = openArchiveConnection(optionsOf(dir));
  const store = new ArchiveStore(connection);
  const add = (events: ArchiveEvent[]) =>
    store.add({ index: store.added + 1, wall: store.added * 1_000, events });
  const all = Array.from({ length: 1_500 }, (_, n) => n + 1);
  add(all.flatMap(start));
  store.commit();
  for (const n of all) {
    add(failure(((n * 277) % all.length) + 1));
    if (n % 300 === 0) store.commit();
  }
  const [gone, kept] = [all.filter((job) => job % 4 === 0), all.filter((job) => job % 4 > 0)];
  add(gone.map(deleted));
  while (store.eraser.overwriting(() => store.clearSlice(64)));
  store.commit();
  connection.db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  // This is why SQLite's own overwriting is not enough.
  expect(traces(dir).length).toBeGreaterThan(kept.length);
  store.eraser.beginSweep();
  while (store.eraser.sweepSlice());
  store.commit();
  expect([traces(dir), store.eraser.isWanted]).toEqual([kept, false]);
  // Pages that are written again must not bring back what SQLite had cached.
  add(kept.map((job) => ({ kind: "retried", job, by: idOf(job) })));
  store.commit();
  expect(traces(dir)).toEqual(kept);
  expect(single(connection.db, "PRAGMA integrity_check")).toBe("ok");
  for (const job of kept) {
    expect(Buffer.from(store.reads.inputs(job, 0, 1).bytes).toString()).toBe(`"${textOf(job)}"\n`);
  }
  closeArchiveConnection(connection);
});

/** Fills a table with rows that spill into overflow pages, after other rows have used the same pages. */
function withReusedPages(table: string) {
  const connection = openArchiveConnection(optionsOf(dir));
  const { db } = connection;
  db.exec(`BEGIN; CREATE TABLE old (text); CREATE TABLE new ${table}`);
  for (let n = 0; n < 600; n++) db.prepare("INSERT INTO old VALUES (?)").run(mark(1).repeat(1_300));
  db.exec("DELETE FROM old");
  const texts = Array.from({ length: 120 }, (_, n) => "abcdefg".repeat(550 + n * 61));
  const insert = db.prepare("INSERT INTO new VALUES (?, ?)");
  // These keys take up to nine bytes.
  for (const [n, text] of texts.entries())
    insert.run((2 ** (7 + (n % 45)) + n) * (n % 9 ? 1 : -1), text);
  db.exec("COMMIT; PRAGMA wal_checkpoint(TRUNCATE)");
  return { connection, texts };
}

test.each([
  ["a table", "(id INTEGER PRIMARY KEY, text)"],
  ["an index", "(id, text PRIMARY KEY) WITHOUT ROWID"],
])(
  "a sweep in small slices clears what follows the long rows of %s in their last pages",
  (_, table) => {
    const { connection, texts } = withReusedPages(table);
    const { db, fd } = connection;
    expect(traces(dir)).toEqual([1]);
    for (let next = Infinity; next > 0;) next = clearPages(fd, next, 7);
    db.exec("PRAGMA shrink_memory");
    expect(traces(dir)).toEqual([]);
    expect(single(db, "PRAGMA integrity_check")).toBe("ok");
    const rows = db.prepare("SELECT text FROM new ORDER BY length(text)").all() as {
      text: string;
    }[];
    expect(rows.map(({ text }, n) => text === texts[n])).toEqual(texts.map(() => true));
    closeArchiveConnection(connection);
  },
);

async function withJobs(folder: string): Promise<ArchiveFile> {
  const archive = await openArchive(optionsOf(folder));
  for (const job of [1, 21, 49])
    archive.add(archive.added + 1, 1, [...start(job), ...failure(job)]);
  await archive.flush();
  return archive;
}

test("the archive erases by itself, also after a read that stopped early, and keeps only the audit", async () => {
  await using archive = await withJobs(dir);
  await archive.endedAttempts({ of: { worker: "w1" }, terms: [], limit: 1 });
  const row = { level: "info", job: idOf(21), worker: "", queue: "", master: "" } as const;
  const audit = { kind: "note", about: "user.asked", text: "ana deleted", by: "ana" } as const;
  const reason = { kind: "note", about: "job.cancelled", text: mark(21) } as const;
  archive.add(4, 2, [deleted(21), deleted(49), { ...row, ...audit }, { ...row, ...reason }]);
  archive.add(5, 3, [deleted(21)]);
  await expect.poll(() => traces(dir)).toEqual([1]);
  const terms = parseFilter("events", `job:${idOf(21)}`, 0);
  expect((await archive.timeline({ limit: 10, terms })).rows).toMatchObject([{ by: "ana" }]);
  expect([await archive.job(21), await archive.job(idOf(49))]).toEqual([[], []]);
  expect(await archive.jobCounts([])).toMatchObject({ failed: 1 });
  archive.add(6, 4, [deleted(1)]);
  await expect.poll(() => traces(dir)).toEqual([]);
  expect([(await archive.usage()).bytes, archive.failure]).toEqual([0, undefined]);
});

test("a master that is killed before its sweep does it after the restart", async () => {
  const [first, second] = [join(dir, "first"), join(dir, "second")];
  mkdirSync(first);
  const connection = openArchiveConnection(optionsOf(first));
  const store = new ArchiveStore(connection);
  store.add({ index: 1, wall: 1, events: [...start(49), ...failure(49)] });
  store.commit();
  store.add({ index: 2, wall: 2, events: [deleted(49)] });
  store.commit();
  cpSync(first, second, { recursive: true });
  closeArchiveConnection(connection);
  expect(traces(second)).toEqual([49]);
  await using archive = await openArchive(optionsOf(second));
  await expect.poll(() => traces(second)).toEqual([]);
  expect(archive.watermark).toBe(2);
});

test("the index finds the retries of a job, and their children", async () => {
  await using archive = await withJobs(dir);
  const retry = { own: { retryOf: idOf(21), unique: "a" } };
  const child = { own: { childOf: { job: idOf(50), task: 0, depth: 1, keeps: false } } };
  archive.add(4, 2, [jobEvent(50, retry), jobEvent(51, child), jobEvent(52)]);
  const rows = await archive.job(21);
  const found = await Promise.all(
    rows.map(({ json }) => loadForDeletion(archive, headOfJson(decodeJob(json)))),
  );
  expect(found.flatMap(({ members }) => [...members.keys()])).toEqual([21, 50, 51].map(idOf));
});

test("a checked copy is whole although writes go on, has no deleted job, and leaves the archive locked", async () => {
  await using archive = await openArchive(optionsOf(dir));
  const add = (events: ArchiveEvent[]) => archive.add(archive.added + 1, 1, events);
  const large = (job: number, bytes: number) =>
    add([
      jobEvent(job),
      { kind: "inputs", job, first: 0, count: 1, bytes: Buffer.alloc(bytes, "1") },
    ]);
  for (const job of [1, 7, 49]) add([...start(job), ...failure(job)]);
  large(50, 6 << 20);
  add([deleted(7), deleted(49)]);
  const [folder, { added }] = [join(dir, "copy"), archive];
  mkdirSync(folder);
  const copying = archive.copyTo(optionsOf(folder).path);
  // This is more than SQLite would leave in the WAL.
  large(51, 20 << 20);
  await copying;
  expect(traces(folder)).toEqual([1]);
  if (process.platform === "linux") {
    expect(readFileSync("/proc/locks", "utf8")).toContain(`:${statSync(optionsOf(dir).path).ino} `);
  }
  await using copy = await openArchive(optionsOf(folder));
  expect(copy.added).toBe(added);
  expect(await archive.job(51)).toHaveLength(1);
});

test("closing an archive waits for the thread that checks its copy", async () => {
  const archive = await withJobs(dir);
  const path = join(dir, "copy");
  let isCopied = false;
  const copying = archive.copyTo(path).then(() => (isCopied = true));
  while (!existsSync(`${path}-wal`)) await Promise.race([copying, pause()]);
  await archive[Symbol.asyncDispose]();
  await pause();
  expect(isCopied).toBe(true);
});

test("the copy of an archive with a damaged page is refused", async () => {
  const { path } = optionsOf(dir);
  {
    await using archive = await openArchive(optionsOf(dir));
    archive.add(1, 1, start(49));
  }
  const bytes = readFileSync(path);
  // The last page continues a long input, and begins with the number of the next such page.
  bytes.writeUInt32BE(3, bytes.length - 16_384);
  writeFileSync(path, bytes);
  await using archive = await openArchive(optionsOf(dir));
  await expect(archive.copyTo(join(dir, "copy"))).rejects.toThrow("copy of the archive is corrupt");
});

test("an archive that is replaced answers from the new file, also about callers' ids", async () => {
  const path = join(dir, "other");
  {
    await using other = await openArchive({ path, journalId: "j1" });
    other.add(1, 1, [jobEvent(1)]);
    other.add(2, 1, [jobEvent(2, { own: { callerId: "7" } })]);
  }
  await using archive = await openArchive(optionsOf(dir));
  const mayHave = () => archive.mayHave({ task: "cut", id: "7" });
  archive.add(1, 1, [jobEvent(1)]);
  await expect.poll(mayHave).toBe(false);
  const [, meanwhile] = await Promise.all([archive.replaceWith(path), archive.job(2)]);
  archive.add(3, 1, [jobEvent(3)]);
  await archive.flush();
  expect(meanwhile).toHaveLength(1);
  expect(mayHave()).toBe(true);
  expect(archive).toMatchObject({ watermark: 3, queuedBytes: 0, failure: undefined });
});

test("an archive stays in use if its replacement belongs to another journal", async () => {
  const path = join(dir, "other");
  await (await openArchive({ path, journalId: "j2" }))[Symbol.asyncDispose]();
  await using archive = await openArchive(optionsOf(dir));
  archive.add(1, 1, [jobEvent(1)]);
  const [replacing, meanwhile] = [archive.replaceWith(path), archive.job(1)];
  await expect(replacing).rejects.toMatchObject({ fault: "foreign" });
  expect([(await meanwhile).length, archive.failure]).toEqual([1, undefined]);
});

test("copies that are requested together are all made", async () => {
  await using archive = await openArchive(optionsOf(dir));
  archive.add(1, 1, start(49));
  const paths = [join(dir, "a"), join(dir, "b")];
  await Promise.all(paths.map((path) => archive.copyTo(path)));
  for (const path of paths) {
    expect(await inspectArchive({ path, journalId: "j1" })).toEqual({ added: 1, lacks: [] });
  }
});
