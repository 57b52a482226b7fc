import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { encodeBatch, newBatchId, newJournalId } from "../batch.ts";
import { beginSqliteJournal } from "./begin.ts";

test("a new journal is closed without garbage collection, even after a refusal", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-begin-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "journal.db");
  const ids = { journalId: newJournalId(), batchId: newBatchId(), previousHash: "0".repeat(64) };
  const position = { index: 7, term: 1, time: 0, wall: 0 };
  const first = encodeBatch({ ...ids, ...position, format: 1, bytes: new Uint8Array(1) });
  await beginSqliteJournal(path, first);
  // SQLite removes the WAL when its last connection closes.
  expect(readdirSync(dir)).toEqual(["journal.db"]);
  await expect(beginSqliteJournal(path, first)).rejects.toThrow("one already exists");
  expect(readdirSync(dir)).toEqual(["journal.db"]);
});
