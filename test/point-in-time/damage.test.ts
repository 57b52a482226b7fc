// Historical states are rebuilt from histories that are damaged, mixed up, or changed while they are read.

import { randomBytes } from "node:crypto";
import { copyFileSync, cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { digestOf } from "../../src/core/digest.ts";
import type { Entry } from "../../src/core/entry.ts";
import { createState } from "../../src/core/state.ts";
import { decodeBatch, encodeBatch, newBatchId } from "../../src/journal/batch.ts";
import { zeroHash, type StoredBatch } from "../../src/journal/journal.ts";
import type { HistoricalStates } from "../../src/master/point-in-time/historical-states.ts";
import { encodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import { foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { SkeinError } from "../../src/protocol/errors.ts";
import type { When } from "../../src/protocol/point-in-time/as-of.ts";
import { pastLimits } from "../../src/protocol/limits/past.ts";
import { MasterFolder } from "./master-folder.ts";

const noon = Date.parse("2026-11-17T12:00:00Z");
const minute = 60_000;
const layout = { segmentBatches: 5, snapshotSegments: 2 };

interface Story {
  readonly count?: number;
  readonly journalId?: string;
  readonly wallOf?: (index: number) => number;
  readonly entryOf?: (index: number) => Entry | undefined;
}

/** By default, batch N is made N minutes after noon, and gives one name a value that begins with N. */
function story({ count = 50, journalId = "j1", wallOf, entryOf }: Story = {}) {
  const state = createState(journalId);
  const batches: StoredBatch[] = [];
  const digests = [""];
  for (let index = 1; index <= count; index++) {
    const entry = entryOf?.(index) ?? named("n", `${index} ${randomBytes(100).toString("hex")}`);
    const wall = wallOf?.(index) ?? noon + index * minute;
    const place = { journalId, index, term: 0, time: index * minute, wall };
    const link = { batchId: newBatchId(), previousHash: batches.at(-1)?.hash ?? zeroHash };
    const { bytes } = encodeBatch({
      ...place,
      ...link,
      format: 1,
      bytes: encodeEntries([entry], 1),
    });
    batches.push(decodeBatch(bytes));
    foldBatch(state, decodeBatch(bytes), () => {});
    digests.push(digestOf(state));
  }
  return { batches, digests };
}

function named(name: string, value: string): Entry {
  const rest = { payloads: [], blobs: [], untilWall: 0, key: null };
  return { kind: "nameSet", v: 1, name, namespace: "", by: "ana", value, ...rest };
}

const { batches, digests } = story();
/** Has segments of five batches, and a snapshot at every tenth batch. Each test gets it undamaged. */
let folder: MasterFolder;
const undamaged = () => `${folder.dir}-undamaged`;

beforeAll(async () => {
  folder = await MasterFolder.of(batches, layout);
  cpSync(folder.dir, undamaged(), { recursive: true });
});
afterEach(() => {
  rmSync(folder.dir, { recursive: true });
  cpSync(undamaged(), folder.dir, { recursive: true });
});
afterAll(() => {
  rmSync(undamaged(), { recursive: true });
  folder[Symbol.dispose]();
});

/** The batches that a new reader refuses. Every other batch must have its true state. */
async function gone(): Promise<number[]> {
  const refused: number[] = [];
  for (const { index } of batches) {
    const moment = await (await folder.states()).at({ index }).catch((error: unknown) => {
      if (!(error instanceof SkeinError) || error.code !== "history_gone") throw error;
    });
    if (moment) expect(digestOf(moment.state)).toBe(digests[index]);
    else refused.push(index);
  }
  return refused;
}

const range = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, n) => first + n);

/** One bit would not do: in a compressed file it may only make a match point at other, equal bytes. */
function flip(file: string): void {
  const bytes = readFileSync(file);
  const middle = bytes.length >> 1;
  for (let at = middle; at < middle + 8; at++) bytes.writeUInt8(bytes.readUInt8(at) ^ 0xff, at);
  writeFileSync(file, bytes);
}

async function batchAt(states: HistoricalStates, when: When): Promise<number> {
  return (await states.at(when)).asOf.batch;
}

describe("a segment", () => {
  test.each([
    ["is damaged", flip],
    ["is missing", (file: string) => rmSync(file)],
    ["is empty", (file: string) => writeFileSync(file, "")],
    ["holds other batches", (file: string) => copyFileSync(folder.segment(1), file)],
  ])("that %s costs only the points in time up to the next snapshot", async (_, harm) => {
    harm(folder.segment(21));
    expect(await gone()).toEqual(range(21, 29));
  });

  test.each(["j2", "j1"])(
    "of another cluster with journal %s is never applied",
    async (journalId) => {
      using other = await MasterFolder.of(story({ journalId, count: 30 }).batches, layout);
      copyFileSync(other.segment(21), folder.segment(21));
      expect(await gone()).toEqual(range(21, 29));
    },
  );

  test("that still grows is read up to its damage", async () => {
    flip(folder.segment(46));
    expect(await gone()).toEqual(range(48, 50));
    await expect((await folder.states()).at({ index: 50 })).rejects.toThrow(
      "The history on m1 has a gap after 2026-11-17T12:47:00.000Z (batch 47).",
    );
  });

  test("that is damaged is named by the nearest points in time, for a batch, a time and a span", async () => {
    flip(folder.segment(21));
    const gap =
      "The history on m1 has a gap between 2026-11-17T12:20:00.000Z (batch 20) and 2026-11-17T12:30:00.000Z (batch 30).";
    for (const when of [{ index: 27 }, { wall: noon + 23 * minute }]) {
      await expect((await folder.states()).at(when)).rejects.toThrow(gap);
    }
    const walk = (await folder.states()).walk({ index: 12 }, { index: 44 }, {});
    await expect(walk).rejects.toThrow(gap);
  });

  test("that was replaced is read by the next question", async () => {
    const states = await folder.states();
    const whole = readFileSync(folder.segment(21));
    flip(folder.segment(21));
    await expect(states.at({ index: 23 })).rejects.toThrow("has a gap");
    writeFileSync(folder.segment(21), whole);
    await folder.refresh(states);
    expect(digestOf((await states.at({ index: 23 })).state)).toBe(digests[23]);
  });
});

describe("a snapshot", () => {
  test("that is damaged or missing is replaced by an older one", async () => {
    flip(folder.snapshot(20));
    rmSync(folder.snapshot(30));
    flip(folder.snapshot(40, "snapshots"));
    writeFileSync(folder.snapshot(40), "");
    expect(await gone()).toEqual([]);
  });

  test("of another journal, of another batch or of rolled-back batches is not used", async () => {
    using foreign = await MasterFolder.of(story({ journalId: "j2", count: 10 }).batches, layout);
    using fork = await MasterFolder.of(story({ wallOf: (n) => n, count: 20 }).batches, layout);
    copyFileSync(foreign.snapshot(10, "snapshots"), join(folder.dir, "snapshots", name(10)));
    copyFileSync(fork.snapshot(20, "snapshots"), join(folder.dir, "snapshots", name(20)));
    copyFileSync(folder.snapshot(40, "snapshots"), join(folder.dir, "snapshots", name(30)));
    expect(await gone()).toEqual([]);
  });

  test("that is damaged, with no batches before it, moves the history's beginning", async () => {
    rmSync(folder.segment(1));
    expect(await (await folder.states()).oldest()).toEqual({
      index: 10,
      wall: noon + 10 * minute,
    });
    flip(folder.snapshot(10));
    expect(await gone()).toEqual(range(1, 19));
    await expect((await folder.states()).at({ index: 15 })).rejects.toThrow(
      "The history on m1 begins at 2026-11-17T12:20:00.000Z (batch 20).",
    );
  });

  test("from a restore is no point in time: the history begins with the batch after it", async () => {
    for (const first of range(0, 7)) rmSync(folder.segment(first * 5 + 1));
    expect(await gone()).toEqual(range(1, 40));
    const between = (await folder.states()).at({ wall: noon + 40.5 * minute });
    await expect(between).rejects.toThrow("begins at 2026-11-17T12:41:00.000Z (batch 41)");
  });

  const name = (index: number) => `snapshot-${String(index).padStart(16, "0")}.skein`;
});

test("files that are sealed and pruned after a question has listed them give a state or a refusal", async () => {
  using own = await MasterFolder.of(batches.slice(0, 23), layout);
  const [early, late] = [await own.states(), await own.states()];
  await late.oldest();
  await own.append(batches.slice(23, 40), layout);
  expect(digestOf((await late.at({ index: 22 })).state)).toBe(digests[22]);
  await own.append(batches.slice(40), { ...layout, bytesMax: 6_000 });
  await expect(early.at({ index: 3 })).rejects.toThrow(/The history on m1 begins at/);
  await own.refresh(late);
  expect(digestOf((await late.at({ index: 50 })).state)).toBe(digests[50]);
});

test("a digest that differs is told with the answer, and one that agrees is not", async () => {
  const wrong = { kind: "digest", v: 1, digest: "0123456789abcdef" } as const;
  const entryOf = (index: number) => (index === 3 ? wrong : undefined);
  using own = await MasterFolder.of(story({ count: 4, entryOf }).batches, layout);
  const states = await own.states();
  expect((await states.at({ index: 2 })).asOf.contradiction).toBeUndefined();
  expect((await states.at({ index: 4 })).asOf.contradiction).toBe(
    "The history on m1 contradicts the journal at batch 3.",
  );
});

test("after the clock was set back, a time means the later batch", async () => {
  const wallOf = (index: number) => noon + (index > 12 ? index - 6 : index) * minute;
  using own = await MasterFolder.of(story({ count: 20, wallOf }).batches, layout);
  const states = await own.states();
  expect(await batchAt(states, { wall: noon + 6.5 * minute })).toBe(6);
  expect(await batchAt(states, { wall: noon + 8 * minute })).toBe(14);
  expect(await batchAt(states, { index: 8 })).toBe(8);
});

test("batches of a clock that showed 1970 do not hide the time before them", async () => {
  const wallOf = (index: number) => (index === 12 ? 5_000 : noon + index * minute);
  using own = await MasterFolder.of(story({ count: 20, wallOf }).batches, layout);
  expect(await batchAt(await own.states(), { wall: noon + 8 * minute })).toBe(8);
});

test("a state that needs too much memory is refused before it is loaded, and while it grows", async () => {
  const entryOf = (index: number) => named(`n${index}`, "x".repeat(100_000));
  using own = await MasterFolder.of(story({ count: 12, entryOf }).batches, layout);
  const states = await own.states({ now: () => 0, freeBytes: () => 1_000_000 });
  // If this file were read, it would be found damaged, and not too large.
  flip(own.snapshot(10, "snapshots"));
  const refusal = { code: "too_large", hint: "Query another master with --url." };
  await expect(states.at({ index: 12 })).rejects.toThrow(
    /That state needs at least (1\.\d|2\.0) MiB/,
  );
  await expect(states.at({ index: 9 })).rejects.toMatchObject(refusal);
  expect(await batchAt(states, { index: 1 })).toBe(1);
});

test("a rebuild that is too long for one question goes on with the next", async () => {
  for (const index of [10, 20]) rmSync(folder.snapshot(index));
  let now = 0;
  const machine = { now: () => (now += pastLimits.pastAnswerMs / 2), freeBytes: () => Infinity };
  const states = await folder.states(machine);
  for (const left of [19, 9]) {
    const message = `Master m1 is still rebuilding that state: ${left} batches remain.`;
    await expect(states.at({ index: 29 })).rejects.toMatchObject({ code: "overloaded", message });
    await folder.refresh(states);
  }
  expect(digestOf((await states.at({ index: 29 })).state)).toBe(digests[29]);
});
