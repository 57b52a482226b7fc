// A snapshot holds packed jobs in their layout in memory, so every later version must read the rows of 0.8.0.
// The other stored data is too small to have a snapshot or to be packed. 0.8.0/backlog.mjs wrote this directory.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openJournal } from "skein/journal";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ExactDecoder } from "../../src/lib/msgpack.ts";
import { decodeSnapshot } from "../../src/master/storage/snapshots/snapshot-state.ts";
import { listSnapshots, readSnapshot } from "../../src/master/storage/snapshots/snapshots.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { storedFile, unpack } from "./releases.ts";
import { expectAppToContinue, storedToken } from "./travel.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "skein-released-"));
  unpack(storedFile("0.8.0", "backlog.tar"), dir);
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test("the snapshots of 0.8.0 hold packed jobs, and load with their recorded digests", async () => {
  const files = await listSnapshots(join(dir, "masters", "m1", "snapshots"));
  expect(files).toHaveLength(2);
  for (const { file } of files) {
    const snapshot = await readSnapshot(file);
    // Loading also packs jobs, so only the file shows what 0.8.0 has packed. The cast trusts its verified hash.
    const stored = new ExactDecoder().decode(snapshot.bytes) as {
      version: number;
      jobs: unknown[];
    };
    expect(stored.version).toBe(8);
    const rows = Buffer.concat(stored.jobs.filter((item) => item instanceof Uint8Array));
    // These are the suspended and delayed jobs that the application continues.
    for (const id of ["stay-paid", "stay-cancelled", "labeled", "later-007"])
      expect(rows.includes(id), id).toBe(true);
    expect(decodeSnapshot(snapshot).jobs.size).toBe(2_503);
  }
});

test("a master starts from such a snapshot, and its packed jobs continue", async () => {
  {
    // The journal is trimmed, so a master that could not load a snapshot would halt.
    await using journal = await openJournal(`sqlite:${join(dir, "journal.db")}`);
    await expect(journal.readAfter(0)).rejects.toMatchObject({ kind: "trimmed" });
  }
  await using cluster = await ProcessCluster.start({ workers: 0, dir });
  await expectAppToContinue("backlog.mjs", cluster, storedToken(cluster));
});
