// Tests an open SQLite journal whose files are deleted, moved, replaced or read by another program.

import { DatabaseSync } from "node:sqlite";
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { runnableFile } from "../../lib/thread.ts";
import { fill, nextBatch, withRetries } from "../batches.fixture.ts";
import { openSqliteJournal, type SqliteJournal } from "../sqlite.ts";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "skein-files-"));
  path = join(folder, "journal.db");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

async function open(at = path): Promise<SqliteJournal> {
  const journal = await withRetries(() => openSqliteJournal({ path: at }));
  onTestFinished(() => journal[Symbol.asyncDispose]());
  return journal;
}

/** Polls the usage, as a master does once a second. */
const observe = (journal: SqliteJournal) => withRetries(() => journal.usage());

/** Opens a copy of the files that still have names, which is all that a crash would leave. */
async function afterCrash(): Promise<SqliteJournal> {
  const copy = join(folder, "crashed");
  mkdirSync(copy);
  for (const name of ["journal.db", "journal.db-wal"]) {
    if (existsSync(join(folder, name))) copyFileSync(join(folder, name), join(copy, name));
  }
  return open(join(copy, "journal.db"));
}

describe("a file beside the journal that is deleted under it", () => {
  for (const name of ["journal.db-wal", "journal.db-shm"]) {
    it(`is made again without a loss (${name})`, async () => {
      const journal = await open();
      await fill(journal, { count: 5 });
      rmSync(join(folder, name));
      await fill(journal, { count: 5 });
      await observe(journal);
      expect(existsSync(join(folder, name))).toBe(true);
      expect(journal.warnings).toMatchObject([{ kind: "files_restored" }]);
      expect(journal.warnings[0]?.text).toContain(`${name} was deleted`);
      const { head } = await fill(journal, { count: 5 });
      const crashed = await afterCrash();
      expect(await crashed.head()).toEqual(head);
      await crashed.verify();
    });
  }

  it("is noticed when another stands in its place", async () => {
    const journal = await open();
    await fill(journal, { count: 5 });
    rmSync(`${path}-wal`);
    writeFileSync(`${path}-wal`, "");
    const { head } = await fill(journal, { count: 5 });
    await observe(journal);
    expect(await (await afterCrash()).head()).toEqual(head);
  });

  it("is made again when all who use the journal have closed it, and appends are safe meanwhile", async () => {
    const [leader, standby] = [await open(), await open()];
    await fill(leader, { count: 5 });
    rmSync(`${path}-wal`);
    const { head } = await fill(leader, { count: 5 });
    await Promise.all([observe(leader), observe(standby)]);
    expect(await withRetries(() => standby.head())).toEqual(head);
    const more = await fill(standby, { count: 5 });
    expect(await leader.head()).toEqual(more.head);
    expect(await (await afterCrash()).head()).toEqual(more.head);
    await leader.verify();
  });

  it("is made again although another process appends, and nothing that was acknowledged is lost", async () => {
    const file = runnableFile(new URL("./leading-child.fixture.ts", import.meta.url));
    const child = spawn(process.execPath, [file, path], { stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    const lines: string[] = [];
    createInterface({ input: child.stdout }).on("line", (line) => lines.push(line));
    const more = async () => {
      for (const goal = lines.length + 20; lines.length < goal;) await sleep(10);
    };
    await more();
    const standby = await open();
    rmSync(`${path}-wal`);
    await more();
    while (!existsSync(`${path}-wal`)) await observe(standby);
    await more();
    const ended = once(child, "close");
    child.kill("SIGKILL");
    await ended;
    for (const line of lines) {
      const [index, batchId] = line.split(" ");
      expect((await withRetries(() => standby.read(Number(index))))?.batchId).toBe(batchId);
    }
    await standby.verify();
  });
});

describe("a SQLite journal whose file is moved away under it", () => {
  it("stops when it notices, and saves what it holds instead of writing where nobody will look", async () => {
    const journal = await open();
    const { head } = await fill(journal, { count: 3 });
    renameSync(path, join(folder, "elsewhere.db"));
    await expect(journal.usage()).rejects.toThrow(/deleted or moved.*journal\.db\.saved/);
    await expect(journal.append(3, nextBatch(journal, head))).rejects.toThrow(/no longer the file/);
    const saved = await open(`${path}.saved`);
    expect(await saved.head()).toEqual(head);
    expect(saved.journalId).toBe(journal.journalId);
    await saved.verify();
  });
});

describe("somebody who keeps reading a SQLite journal", () => {
  it("holds up no append and is told of; the log starts over when that ends", async () => {
    const journal = await open();
    await fill(journal, { count: 1 });
    const other = new DatabaseSync(path, { readOnly: true });
    onTestFinished(() => other.close());
    other.exec("BEGIN; SELECT count(*) FROM batch");
    expect((await fill(journal, { size: 2_000_000, count: 50 })).result.kind).toBe("appended");
    const told = () => journal.warnings.map(({ kind }) => kind).join();
    while (told() === "") await sleep(20);
    expect(journal.warnings).toMatchObject([{ kind: "wal_held" }]);
    const bytes = statSync(`${path}-wal`).size;
    other.exec("COMMIT");
    while (told() !== "") await fill(journal, { size: 2_000_000, count: 10 });
    expect((await fill(journal, { size: 2_000_000, count: 1 })).result.kind).toBe("appended");
    expect(statSync(`${path}-wal`).size).toBeLessThan(bytes);
  });
});
