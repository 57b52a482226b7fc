import { expect, test } from "vitest";
import type { Archive, RecordedBlock } from "../../storage/archive/archive.ts";
import { OutcomeHub } from "../../deciding/hub.ts";
import { OutcomeFeed } from "./outcome-feed.ts";

test("a block and the end that are recorded while the archive is read come in this order", async () => {
  const hub = new OutcomeHub();
  let answer: (blocks: RecordedBlock[]) => void = () => {};
  let asked = () => {};
  const reading = new Promise<void>((resolve) => {
    asked = resolve;
  });
  // A slow archive, which reads before the batch and responds after it.
  const archive = {
    job: async () => [{ state: null }],
    blocks: () =>
      new Promise<RecordedBlock[]>((resolve) => {
        answer = resolve;
        asked();
      }),
  } as unknown as Archive; // the feed calls only these two
  const after = { index: 0, n: 0 };
  const master = { archive, hub };
  const feed = new OutcomeFeed({ master, job: 1, after, follow: true, onWait: () => {} });
  const first = feed.next();
  await reading;
  const block = Uint8Array.of(1, 2, 3);
  hub.block(1, { index: 7, n: 0 }, block);
  hub.end(1, { index: 7, n: 1 }, "succeeded");
  answer([]);
  expect(await first).toEqual({ kind: "blocks", blocks: [{ index: 7, n: 0, block }] });
  expect(await feed.next()).toMatchObject({ kind: "end", state: "succeeded" });
  feed.stop();
});

test("what was recorded without a ring is found once the feed is told that it missed something", async () => {
  const hub = new OutcomeHub();
  const block = Uint8Array.of(1, 2, 3);
  let recorded: RecordedBlock[] = [];
  let ended: object[] = [{ state: null }];
  const archive = {
    job: async () => ended,
    blocks: async (_job: number, after: { index: number }) =>
      recorded.filter(({ index }) => index > after.index),
  } as unknown as Archive; // the feed calls only these two
  let waits = () => {};
  const waiting = new Promise<void>((resolve) => {
    waits = resolve;
  });
  const after = { index: 0, n: 0 };
  const feed = new OutcomeFeed({
    master: { archive, hub },
    job: 1,
    after,
    follow: true,
    onWait: () => waits(),
  });
  const first = feed.next();
  await waiting;
  // The hub reports no blocks while the master rebuilds its state from the journal.
  recorded = [{ index: 7, n: 0, block }];
  ended = [{ state: "succeeded", endedIndex: 7 }];
  hub.missed();
  expect(await first).toEqual({ kind: "blocks", blocks: recorded });
  expect(await feed.next()).toMatchObject({ kind: "end", state: "succeeded" });
  feed.stop();
});
