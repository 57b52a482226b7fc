// A snapshot holds packed jobs in their layout in memory, so every later version must read the rows of each release.
// The other stored data is too small to have a snapshot or to be packed. Each release's backlog.mjs wrote this data.

import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openJournal } from "skein/journal";
import { expect, onTestFinished, test } from "vitest";
import { ExactDecoder } from "../../src/lib/msgpack.ts";
import {
  decodeSnapshot,
  readSnapshot,
} from "../../src/master/storage/snapshots/snapshots.fixture.ts";
import { listSnapshots } from "../../src/master/storage/snapshots/snapshots.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { unpackData, type Release } from "./releases.ts";
import { expectAppToContinue } from "./stored-apps.ts";

/** Version 0.9.0 added the rank of the app's version to a row, and 0.10.0 the mark of a `once` step. */
const layouts = [
  { release: "0.8.0", version: 8 },
  { release: "0.9.0", version: 9 },
  { release: "0.10.0", version: 10 },
] as const;

function unpackBacklog(release: Release): string {
  const dir = unpackData(release, tmpdir(), "backlog.tar");
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

test.for(layouts)(
  "the snapshots of $release hold packed jobs, and load with their recorded digests",
  async ({ release, version }) => {
    const dir = unpackBacklog(release);
    const files = await listSnapshots(join(dir, "masters", "m1", "snapshots"));
    expect(files).toHaveLength(2);
    for (const { file } of files) {
      const snapshot = await readSnapshot(file);
      // Loading also packs jobs, so only the file shows what the release has packed. The cast trusts its verified hash.
      const stored = new ExactDecoder().decode(snapshot.bytes) as {
        version: number;
        jobs: unknown[];
      };
      expect(stored.version).toBe(version);
      const rows = Buffer.concat(stored.jobs.filter((item) => item instanceof Uint8Array));
      // These are the suspended and delayed jobs that the application continues.
      for (const id of ["stay-paid", "stay-cancelled", "labeled", "later-007"])
        expect(rows.includes(id), id).toBe(true);
      expect(decodeSnapshot(snapshot).jobs.size).toBe(2_503);
    }
  },
);

test.for(layouts)(
  "a master starts from a snapshot of $release, and its packed jobs continue",
  async ({ release }) => {
    const dir = unpackBacklog(release);
    {
      // The journal is trimmed, so a master that could not load a snapshot would halt.
      await using journal = await openJournal(`sqlite:${join(dir, "journal.db")}`);
      await expect(journal.readAfter(0)).rejects.toMatchObject({ kind: "trimmed" });
    }
    await using cluster = await ProcessCluster.start({ workers: 0, dir });
    await expectAppToContinue({ release, file: "backlog.mjs" }, cluster);
  },
);
