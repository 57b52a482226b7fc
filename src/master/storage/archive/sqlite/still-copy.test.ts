import { mkdtempSync, rmSync, statfsSync, statSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { closeArchiveConnection, openArchiveConnection, single } from "./connection.ts";
import { copyStill } from "./still-copy.ts";
import { ArchiveStore } from "./store.ts";

test("a copy stops if the disk fills up meanwhile, and succeeds once there is space", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-still-copy-"));
  const connection = openArchiveConnection({ path: join(dir, "archive.db"), journalId: "j1" });
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
    closeArchiveConnection(connection);
    rmSync(dir, { recursive: true });
  });
  connection.db.exec("INSERT INTO inputs VALUES (1, 1, zeroblob(9000000))");
  const [store, path] = [new ArchiveStore(connection), join(dir, "copy")];
  const withFree = (bavail: number) => Object.assign(statfsSync(dir), { bsize: 1, bavail });
  vi.spyOn(fs, "statfs").mockResolvedValueOnce(withFree(1e9)).mockResolvedValueOnce(withFree(5e6));
  syncBuiltinESMExports();

  await expect(copyStill(store, path)).rejects.toThrow("too small for a copy of the archive");
  expect(store.eraser.isHeld).toBe(false);
  expect(single(connection.db, "PRAGMA wal_autocheckpoint")).toBeGreaterThan(0);
  await copyStill(store, path);
  expect(statSync(path).size).toBe(statSync(connection.path).size);
});
