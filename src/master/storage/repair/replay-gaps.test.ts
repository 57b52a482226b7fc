import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { createDigestMemory, digest } from "../../../core/digest.ts";
import { createState } from "../../../core/state.ts";
import { silentLog as log } from "../../../lib/log.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { foldBatch } from "../../deciding/state-machine/replay.ts";
import { openArchive } from "../archive/sqlite/sqlite-archive.ts";
import { openHistory } from "../history/history.ts";
import { padded } from "../history/segment.ts";
import { snapshotChunks } from "../snapshots/snapshot-state.ts";
import { writeSnapshot } from "../snapshots/snapshots.ts";
import { replayGaps } from "./replay-gaps.ts";

test("a replay starts from the newest intact snapshot, and fails if all are damaged", async () => {
  await using world = await ApiWorld.open();
  for (const input of [1, 2, 3]) await world.submit([input]);
  const { journal, folder: dir } = world;
  const { journalId } = journal;
  const [first, ...later] = await journal.readAfter(0);
  if (!first) throw new Error("the journal is empty");

  // The history begins after batch 1, and the archive ends at batch 2.
  const retain = { ms: Infinity, bytes: Infinity };
  const own = { dir: join(dir, "history"), journalId, retain, snapshots: async () => [] };
  await using history = await openHistory(own);
  for (const { index, wall, encoded } of later) history.add(index, wall, encoded);
  await using archive = await openArchive({ path: join(dir, "archive.db"), journalId });
  for (const index of [1, 2]) archive.add(index, first.wall, []);
  archive.skipTo(history.added);
  await archive.flush();

  const keep = (index: number, bytes: Uint8Array) =>
    writeFile(join(own.dir, `snapshot-${padded(index)}-1-${bytes.length}.gz`), gzipSync(bytes));
  const access = { token: "", dialer: new Dialer(), signal: new AbortController().signal };
  const work = join(dir, "repair");
  const replay = () => replayGaps([], { dir, work, journal, archive, history, log, ...access });
  await keep(2, Buffer.alloc(100));
  await expect(replay()).rejects.toThrow("is corrupt");

  const state = createState(journalId);
  foldBatch(
    state,
    first,
    () => {},
    () => {},
  );
  const { index, term, time, wall } = state;
  const header = {
    journalId,
    index,
    term,
    time,
    wall,
    digest: digest(state, createDigestMemory()),
  };
  const { file } = await writeSnapshot(join(dir, "elsewhere"), {
    ...header,
    bytes: snapshotChunks(state),
  });
  await keep(1, await readFile(file));
  await using repaired = await openArchive({ path: (await replay()) ?? "", journalId });
  expect([repaired.lacks, repaired.added]).toEqual([[], history.added]);
  const newest = world.master.loop.peek(({ jobs }) => [...jobs.values()].at(-1));
  expect(await repaired.job(newest?.id ?? "")).toHaveLength(1);
});
