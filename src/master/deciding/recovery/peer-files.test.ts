import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Archive } from "../../storage/archive/archive.ts";
import { PeerFiles } from "./peer-files.ts";

test("a finished file of the history is found without listing the thousands beside it", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-peer-files-"));
  const readdir = vi.spyOn(fs, "readdir");
  syncBuiltinESMExports();
  onTestFinished(() => {
    readdir.mockRestore();
    syncBuiltinESMExports();
    rmSync(dir, { recursive: true });
  });
  const history = join(dir, "history");
  mkdirSync(history);
  const stores = { archive: {} as Archive, history: { async write() {} } };
  const files = new PeerFiles({ dir, journalId: "j", ...stores });
  const names = ["0000000000000001-0000000000000009-5-7.gz", "snapshot-0000000000000003-5-7.gz"];
  for (const name of names) {
    expect(await files.historyFile(name)).toBeUndefined();
    writeFileSync(join(history, name), "packed");
    expect(await files.historyFile(name)).toMatchObject({ name, size: 6 });
    expect(await files.historyFile(`../history/${name}`)).toBeUndefined();
  }
  expect(readdir).not.toHaveBeenCalledWith(history);
});
