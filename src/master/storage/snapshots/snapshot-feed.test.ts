import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { digestOf } from "../../../core/digest.ts";
import { encodeBatch } from "../../../journal/batch.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { createLog } from "../../../lib/log.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { openHistory, type History } from "../history/history.ts";
import { feedThread, startSnapshotThread, type SnapshotThread } from "./snapshot-feed.ts";

let world: ApiWorld;
let thread: SnapshotThread;
let batches: readonly StoredBatch[];
let digest: string;

beforeAll(async () => {
  world = await ApiWorld.open();
  thread = startSnapshotThread("snapshot");
  for (let input = 0; input < 30; input++) await world.submit([input]);
  batches = await world.journal.readAfter(0);
  digest = world.master.loop.peek(digestOf);
});
afterAll(async () => {
  await thread[Symbol.asyncDispose]();
  await world[Symbol.asyncDispose]();
});

/** Returns a history with the batches in segments of ten, of which the last is plain. */
async function historyOf(kept: readonly StoredBatch[]): Promise<History> {
  const dir = mkdtempSync(join(tmpdir(), "skein-feed-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const retain = { ms: Infinity, bytes: Infinity };
  const options = { dir, journalId: world.journal.journalId, retain, snapshots: async () => [] };
  for (let at = 0; at < kept.length; at += 10) {
    await using history = await openHistory({ ...options, segmentMs: 0 });
    for (const one of kept.slice(at, at + 10)) history.add(one.index, one.wall, one.encoded);
  }
  const history = await openHistory(options);
  onTestFinished(() => history[Symbol.asyncDispose]());
  return history;
}

/** Checks that the thread reaches the master's state. Returns where the journal was read, and what was logged. */
async function feed(history: History): Promise<{ pages: number[]; logged: string[] }> {
  const logged: string[] = [];
  const log = createLog({ level: "info", write: (line) => void logged.push(line) });
  const readAfter = vi.fn((index: number) => world.journal.readAfter(index, 1));
  const read = (index: number) => world.journal.read(index);
  const journal = { readAfter, read, head: () => world.journal.head() };
  const { signal } = new AbortController();
  await thread.call("begin", tmpdir(), world.journal.journalId, undefined);
  await feedThread({ thread, journal, history, log, signal }, 0, batches.length);
  expect(await thread.call("digest")).toBe(digest);
  return { pages: readAfter.mock.calls.map(([index]) => index + 1), logged };
}

const secondSegment = [11, 12, 13, 14, 15, 16, 17, 18, 19, 20];

test("batches that the history has do not pass through the main thread", async () => {
  expect(await feed(await historyOf(batches))).toEqual({ pages: [], logged: [] });
});

test("the journal supplies the batches that the history has dropped or not written yet", async () => {
  const history = await historyOf(batches.slice(0, -1).filter(({ index }) => index !== 11));
  expect(await feed(history)).toEqual({ pages: [11, batches.length], logged: [] });
});

test("the journal replaces a segment that is damaged, or that was sealed a moment ago", async () => {
  const history = await historyOf(batches);
  const file = history.segmentWith(11)?.file ?? "";
  writeFileSync(file, "damaged");
  const logged = [expect.stringContaining("is corrupt")];
  expect(await feed(history)).toEqual({ pages: secondSegment, logged });
  rmSync(file);
  expect(await feed(history)).toEqual({ pages: secondSegment, logged: [] });
});

test.each([15, 20])("a segment whose batch %i is not the journal's is not applied", async (at) => {
  const other = (batch: StoredBatch) => ({
    ...batch,
    encoded: encodeBatch({ ...batch, wall: batch.wall + 1 }).bytes,
  });
  const history = await historyOf(batches.map((one) => (one.index === at ? other(one) : one)));
  const logged = [expect.stringContaining(`its batch ${at} differs from the journal's`)];
  expect(await feed(history)).toEqual({ pages: secondSegment, logged });
});
