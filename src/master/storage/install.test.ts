import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { jobEvent } from "./archive/job-events.fixture.ts";
import {
  closeArchiveConnection,
  openArchiveConnection,
  single,
} from "./archive/sqlite/connection.ts";
import { ArchiveStore } from "./archive/sqlite/store.ts";
import { install, recoverInstall } from "./install.ts";

const connect = (dir: string) =>
  openArchiveConnection({ path: join(dir, "archive.db"), journalId: "j1" });

function archiveWith(dir: string, jobs: number) {
  mkdirSync(dir, { recursive: true });
  const store = new ArchiveStore(connect(dir));
  for (let index = 1; index <= jobs; index++) {
    store.add({ index, wall: index, events: [jobEvent(index)] });
  }
  store.commit();
  return store.connection;
}

async function afterRestart(dir: string): Promise<string> {
  await recoverInstall(dir);
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => !/-(wal|shm)$/.test(name));
  const connection = connect(dir);
  const jobs = single(connection.db, "SELECT count(*) FROM job_rows");
  const verdict = single(connection.db, "PRAGMA integrity_check");
  closeArchiveConnection(connection);
  return `${String(jobs)} jobs, ${String(verdict)}: ${files.sort().join(" ")}`;
}

test("a master that is killed at any point of an install has all its old files or all the new ones", async () => {
  const root = mkdtempSync(join(tmpdir(), "skein-install-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [dir, incoming] = [join(root, "own"), join(root, "own", "incoming")];
  // The old archive was not closed, so its jobs are only in its WAL.
  const old = archiveWith(join(root, "old"), 3);
  cpSync(join(root, "old"), dir, { recursive: true });
  closeArchiveConnection(old);
  const copy = archiveWith(incoming, 500);
  copy.db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  closeArchiveConnection(copy);
  writeFileSync(join(incoming, "2"), "state");
  mkdirSync(join(dir, "archive-copies"));

  const images: string[] = [];
  function imageAfter<Args extends unknown[]>(change: (...args: Args) => Promise<void>) {
    return async (...args: Args) => {
      await change(...args);
      const image = join(root, String(images.length));
      cpSync(dir, image, { recursive: true });
      images.push(image);
    };
  }
  const { rename, rm } = fs;
  vi.spyOn(fs, "rename").mockImplementation(imageAfter(rename));
  vi.spyOn(fs, "rm").mockImplementation(imageAfter(rm));
  syncBuiltinESMExports();
  await install(dir, {
    "archive.db": join(incoming, "archive.db"),
    "snapshots/new": join(incoming, "2"),
  }).finally(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });

  const outcomes = new Set<string>();
  for (const image of images) outcomes.add(await afterRestart(image));
  expect([...outcomes]).toEqual([
    "3 jobs, ok: archive.db",
    "500 jobs, ok: archive.db snapshots snapshots/new",
  ]);
});
