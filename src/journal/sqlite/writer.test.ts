import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFinished, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { fill, nextBatch } from "../batches.fixture.ts";
import { headOf } from "../chain.ts";
import { openSqliteJournal } from "../sqlite.ts";
import { mailboxBytesMax } from "./mailbox.ts";
import { readerIdleMs } from "./reader.ts";
import { calmAppends } from "./writer.ts";

/** The next small append goes through the mailbox, because no commit is slow by a clock that stands still. */
async function calmJournal() {
  const folder = mkdtempSync(join(tmpdir(), "skein-writer-"));
  const path = join(folder, "journal.db");
  const testing = { synchronous: "OFF" } as const;
  const clock = new HandClock();
  const journal = await openSqliteJournal({ path, clock, testing });
  onTestFinished(async () => {
    await journal[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });
  const { head } = await fill(journal, { count: calmAppends });
  return { journal, head, path, clock };
}

test("small and large batches and other calls keep their order", async () => {
  const { journal, head: first } = await calmJournal();
  const fitting = mailboxBytesMax - nextBatch(journal, first, 0).bytes.length;
  let head = first;
  for (let i = 1; i <= 500; i++) {
    const batch = nextBatch(journal, head, i % 29 === 0 ? fitting + 1 : fitting - (i % 3) * 900);
    const before = i % 11 === 0 ? journal.head() : Promise.resolve(head);
    const result = journal.append(head.index, batch);
    const after = i % 13 === 0 ? journal.head() : Promise.resolve(headOf(batch));
    const all = await Promise.all([before, result, after]);
    expect(all).toEqual([head, { kind: "appended" }, headOf(batch)]);
    head = headOf(batch);
  }
  await journal.verify();
});

test("the second batch for an index meets a conflict, and appends go on", async () => {
  const { journal, head } = await calmJournal();
  const both = [1, 2].map(() => journal.append(head.index, nextBatch(journal, head)));
  expect(await Promise.all(both)).toEqual([{ kind: "appended" }, { kind: "conflict" }]);
  expect((await fill(journal, { count: 20 })).head.index).toBe(head.index + 21);
});

test("the main thread does not wait for the lock of another connection (J8)", async () => {
  const { journal, head, path } = await calmJournal();
  const holder = new DatabaseSync(path);
  holder.exec("BEGIN IMMEDIATE");
  const result = journal.append(head.index, nextBatch(journal, head));
  holder.close();
  expect(await result).toEqual({ kind: "appended" });
});

test("a caller that only appends does not stop the event loop", async () => {
  const { journal, head: first } = await calmJournal();
  let head = first;
  for (let round = 0; round < 10; round++) {
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    for (let i = 0; i < 50; i++) {
      const batch = nextBatch(journal, head);
      await journal.append(head.index, batch);
      head = headOf(batch);
    }
    expect(hasTurned).toBe(true);
  }
});

test("slower commits let the event loop turn after fewer appends (J8)", async () => {
  const { journal, head: first, clock } = await calmJournal();
  let [head, now] = [first, 0];
  vi.spyOn(clock, "now").mockImplementation(() => (now += 4));
  for (let round = 0; round < 10; round++) {
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    // A late commit sends the next ones as messages, whose responses may all arrive within one turn.
    for (let i = 0; i < 4 + 1 + calmAppends; i++) {
      const batch = nextBatch(journal, head);
      await journal.append(head.index, batch);
      head = headOf(batch);
    }
    expect(hasTurned).toBe(true);
  }
});

/** The threads that start from now on. */
function laterThreads(): Worker[] {
  const threads: Worker[] = [];
  const note = (thread: Worker) => threads.push(thread);
  process.on("worker", note);
  onTestFinished(() => void process.off("worker", note));
  return threads;
}

test("the reader thread runs only for the long reads of a master that is appending", async () => {
  const { journal, clock } = await calmJournal();
  const threads = laterThreads();
  await Promise.all([journal.usage(), journal.trimmed(), journal.read(1)]);
  expect(threads).toHaveLength(0);
  await Promise.all([journal.readAfter(0), journal.verify()]);
  expect(threads).toHaveLength(1);
  clock.pass(readerIdleMs);
  await Promise.all(threads.map((thread) => once(thread, "exit")));
  expect(await journal.readAfter(0)).toHaveLength(calmAppends);
  expect(threads).toHaveLength(1);
  await fill(journal, { count: 1 });
  expect(await journal.readAfter(0)).toHaveLength(calmAppends + 1);
  expect(threads).toHaveLength(2);
});

test("a candidate that meets a conflict catches up without waiting for a new thread", async () => {
  const { journal, head } = await calmJournal();
  const threads = laterThreads();
  await fill(journal, { count: 1 });
  expect(await journal.append(head.index, nextBatch(journal, head))).toEqual({ kind: "conflict" });
  expect(await journal.readAfter(head.index)).toHaveLength(1);
  expect(threads).toHaveLength(0);
});

test("short reads move to the reader thread while an append is stalled (J8)", async () => {
  const { journal, head, path, clock } = await calmJournal();
  const threads = laterThreads();
  const holder = new DatabaseSync(path);
  holder.exec("BEGIN IMMEDIATE");
  const stalled = journal.append(head.index, nextBatch(journal, head));
  clock.pass(1_000);
  const found = await journal.read(head.index).finally(() => holder.close());
  await stalled;
  expect(found?.hash).toBe(head.hash);
  expect(threads).toHaveLength(1);
});

test("the writer alone restarts a WAL of small commits", async () => {
  const { journal, path } = await calmJournal();
  const threads = laterThreads();
  const emptyBytes = statSync(path).size;
  await fill(journal, { count: 2_100, size: 100 });
  expect(statSync(path).size).toBeGreaterThan(emptyBytes);
  expect(threads).toHaveLength(0);
});

test.for(["", "-wal", "-shm"])("a read does not recreate a deleted journal.db%s", async (end) => {
  const { journal, path } = await calmJournal();
  rmSync(path + end);
  expect(await journal.readAfter(0)).toHaveLength(calmAppends);
  expect(existsSync(path + end)).toBe(false);
});
