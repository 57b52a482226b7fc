import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { packPages } from "../../../core/packing/pack.ts";
import { trimmedAway } from "../../../journal/chain.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { systemClock as clock } from "../../../lib/clock.ts";
import { createLog, silentLog } from "../../../lib/log.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { EarlyTrims } from "../disk/early-trims.ts";
import { loadState } from "../../deciding/recovery/load-state.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { SnapshotKeeper } from "./snapshot-keeper.ts";
import { listSnapshots } from "./snapshots.ts";

let world: ApiWorld;
let dir: string;
let keeper: SnapshotKeeper;
const logged: string[] = [];
const waits = "journal trim is waiting for the history";
const isOngoing = "trimming the journal although the history is missing batches";
const pruned = async () => ({ segments: 0, bytes: 0 });
const history = {
  durable: 0,
  failure: undefined,
  wantsSnapshot: false,
  prune: pruned,
  async write() {},
  segmentWith: () => undefined,
};

beforeEach(async () => {
  world = await ApiWorld.open();
  dir = mkdtempSync(join(tmpdir(), "skein-snapshots-"));
  logged.length = 0;
  history.durable = 0;
  history.wantsSnapshot = false;
  const log = createLog({
    level: "info",
    write: (line) => void logged.push((JSON.parse(line) as { msg: string }).msg),
  });
  const { journal, archive } = world;
  keeper = new SnapshotKeeper({ dir, journal, archive, history, log, everyBatches: 1 });
  keeper.serve(world.master.loop);
});
afterEach(async () => {
  await keeper[Symbol.asyncDispose]();
  await world[Symbol.asyncDispose]();
  rmSync(dir, { recursive: true });
});

/** Appends a batch and waits for the snapshot that it triggers. */
async function snapshot(): Promise<void> {
  await world.submit([1]);
  const before = logged.length;
  const { index } = await world.journal.head();
  const bytes = new Uint8Array(1);
  const makeOne = () => {
    if (logged.slice(before).includes("snapshot taken")) return logged.slice(before);
    // This does nothing while the previous snapshot is still in progress.
    keeper.appended({ index, bytes, wall: 0, effects: [], recalls: [], elected: false });
    return logged.slice(before);
  };
  await expect.poll(makeOne).toContain("snapshot taken");
}

function fill(share: number): void {
  const [bytesMax, diskFree] = [1_000_000, 1_000_000_000];
  world.journal.usage = async () => ({ bytes: share * bytesMax, bytesMax, diskFree });
}

test("the journal is trimmed to the older of two snapshots that the history has", async () => {
  await snapshot();
  const { index } = await world.journal.head();
  history.durable = index;
  await snapshot();
  await expect.poll(() => world.journal.trimmed()).toBeGreaterThan(0);
  expect(await world.journal.trimmed()).toBeLessThanOrEqual(index);
});

test("on etcd, the two snapshots for an early trim cause only one compaction", async () => {
  const journal = Object.assign(world.journal, { engine: "etcd" });
  const trim = vi.spyOn(journal, "trim");
  history.durable = Infinity;
  await keeper.take();
  await world.submit([1]);
  const { index } = await journal.head();

  const trims = new EarlyTrims({ clock, log: silentLog, leads: () => true, snapshots: keeper });
  await trims.measured({ bytes: 30_000_000, bytesMax: 100_000_000, diskFree: Infinity });
  await expect.poll(() => journal.trimmed()).toBeGreaterThanOrEqual(index);
  expect(trim).toHaveBeenCalledTimes(1);
});

test("a snapshot follows a large growth of the packed jobs, but not their mere presence", async () => {
  const { journal, archive, master } = world;
  const log = createLog({ level: "error", write: (line) => void logged.push(line) });
  const own = new SnapshotKeeper({ dir, journal, archive, history, log, everyPacked: 10 });
  own.serve(master.loop);
  await world.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
  const addPacked = async (length: number) => {
    const jobs = Array.from({ length }, (_, input) => ({ task: "order", input, delay: "30d" }));
    expect((await world.post("/v1/enqueue", { jobs })).status).toBe(200);
    packPages(
      master.loop.peek((state) => state),
      Infinity,
      () => true,
    );
    const { index } = await journal.head();
    own.appended({
      index,
      bytes: new Uint8Array(1),
      wall: 0,
      effects: [],
      recalls: [],
      elected: false,
    });
    return index;
  };
  await addPacked(9);
  const grown = await addPacked(1);
  await expect.poll(() => own.newest).toBe(grown);
  await addPacked(9);
  const grownAgain = await addPacked(1);
  await expect.poll(() => own.newest).toBeGreaterThanOrEqual(grownAgain);
  await own[Symbol.asyncDispose]();
  const files = await listSnapshots(join(dir, "snapshots"));
  expect(files.map(({ index }) => index)).toEqual([own.newest, grown]);
});

test("without any new work, two wanted snapshots trim the journal past the last job", async () => {
  await world.submit([1]);
  const { index } = await world.journal.head();
  history.durable = Infinity;
  history.wantsSnapshot = true;
  const trimmed = () => {
    keeper.takeIfWanted();
    return world.journal.trimmed();
  };
  await expect.poll(trimmed).toBeGreaterThanOrEqual(index);
});

test("a history that cannot write holds up no snapshot, and trims only while there is room", async () => {
  fill(0.1);
  for (let n = 0; n < 3; n++) await snapshot();
  await expect.poll(() => logged).toContain(waits);
  expect(await world.journal.trimmed()).toBe(0);
  fill(0.6);
  await snapshot();
  await expect.poll(() => logged).toContain(isOngoing);
  await expect.poll(() => world.journal.trimmed()).toBeGreaterThan(0);
});

test("with standbys the journal is trimmed once one has a snapshot and all archives have passed", async () => {
  let standbys = [
    { snapshot: 0, watermark: 0 },
    { snapshot: 0, watermark: 0 },
  ];
  const { journal } = world;
  keeper.serve(world.master.loop, { live: () => standbys, addresses: () => [] });
  const other = { id: "m2", incarnation: "2", addresses: [], levels: featureLevels } as const;
  await propose(world.master, { kind: "joinMaster", ...other });
  history.durable = Infinity;
  await snapshot();
  const first = keeper.newest;
  await snapshot();
  expect(await journal.trimmed()).toBe(0);
  standbys = [
    { snapshot: first + 100, watermark: first + 100 },
    { snapshot: 0, watermark: first - 1 },
  ];
  keeper.standbysMoved();
  await expect.poll(() => journal.trimmed()).toBe(first - 1);
  standbys = [
    { snapshot: first - 1, watermark: first + 100 },
    { snapshot: 0, watermark: first + 100 },
  ];
  keeper.standbysMoved();
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(await journal.trimmed()).toBe(first - 1);
});

test("a quiet cluster makes a snapshot when its history wants one, and lets old batches go then", async () => {
  const { journal, archive } = world;
  const log = createLog({ level: "info", write: () => {} });
  keeper = new SnapshotKeeper({ dir, journal, archive, history, log });
  keeper.serve(world.master.loop);
  await world.submit([1]);
  const { index } = await journal.head();
  const bytes = new Uint8Array(1);
  const durable = { index, bytes, wall: 0, effects: [], recalls: [], elected: false };
  keeper.appended(durable);
  expect(keeper.newest).toBe(0);
  history.wantsSnapshot = true;
  const letGo = new Promise(
    (resolve) => (history.prune = () => (resolve(keeper.newest), pruned())),
  );
  keeper.appended(durable);
  expect(await letGo).toBe(index);
});

test("the keeper starts a snapshot over if the journal is trimmed meanwhile", async () => {
  const { journal } = world;
  await world.submit([1]);
  const { index } = await journal.head();
  const readAfter = journal.readAfter.bind(journal);
  journal.readAfter = async (at) => {
    journal.readAfter = readAfter;
    journal.trimmed = async () => index;
    throw trimmedAway(at + 1, index);
  };
  const bytes = new Uint8Array(1);
  keeper.appended({ index, bytes, wall: 0, effects: [], recalls: [], elected: false });
  await expect.poll(() => keeper.newest).toBeGreaterThanOrEqual(index);
  expect(logged).not.toContain("failed to create a snapshot");
});

test("a snapshot that an outage of the journal interrupts is postponed, and retried before the next is due", async () => {
  const { journal, archive, master } = world;
  const levels: string[] = [];
  const log = createLog({
    level: "warn",
    write: (line) => void levels.push((JSON.parse(line) as { level: string }).level),
  });
  await using own = new SnapshotKeeper({ dir, journal, archive, history, log });
  own.serve(master.loop);
  await world.submit([1]);
  const trimmed = journal.trimmed.bind(journal);
  journal.trimmed = () => Promise.reject(new EngineUnavailable("connection refused"));
  await expect(own.take()).rejects.toThrow("connection refused");
  expect(new Set(levels)).toEqual(new Set(["warn"]));

  journal.trimmed = trimmed;
  for (let batch = 0; batch < 64; batch++) await world.submit([batch]);
  const { index } = await journal.head();
  const bytes = new Uint8Array(1);
  own.appended({ index, bytes, wall: 0, effects: [], recalls: [], elected: false });
  await expect.poll(() => own.newest).toBe(index);
});

test("a master without memory for a second state postpones its snapshots, and says so once", async () => {
  let hasMemory = false;
  keeper.serve(world.master.loop, undefined, () => hasMemory);
  await world.submit([1]);
  await expect(keeper.take()).rejects.toThrow("would not fit in this master's memory");
  await expect(keeper.take()).rejects.toThrow("would not fit in this master's memory");
  expect(logged).toEqual(["snapshots are postponed"]);
  hasMemory = true;
  await keeper.take();
  expect(keeper.newest).toBeGreaterThan(0);
});

test("a standby makes snapshots, and appends nothing", async () => {
  await world.submit([1]);
  // The keeper only uses these members of the loop.
  const { loop } = world.master;
  const standby = { leads: false, request: () => expect.unreachable(), peek: loop.peek.bind(loop) };
  keeper.serve(standby as unknown as Loop);
  const { index } = await world.journal.head();
  const bytes = new Uint8Array(1);
  keeper.appended({ index, bytes, wall: 0, effects: [], recalls: [], elected: false });
  await expect.poll(() => keeper.newest).toBe(index);
  expect((await world.journal.head()).index).toBe(index);
});

test("a leader that has no snapshot past the trim, nor anybody who has, makes one of its memory, at once", async () => {
  const { journal, archive } = world;
  history.durable = Infinity;
  await snapshot();
  await snapshot();
  await expect.poll(() => journal.trimmed()).toBeGreaterThan(0);
  await keeper[Symbol.asyncDispose]();
  rmSync(join(dir, "snapshots"), { recursive: true });
  const log = createLog({ level: "info", write: () => {} });
  const copy = () => Promise.reject(new Error("nobody has one"));
  // The disk is empty, and there are far too few batches for a regular snapshot.
  keeper = new SnapshotKeeper({ dir, journal, archive, history, log, copy });
  keeper.serve(world.master.loop);
  await world.submit([1, 2, 3]);
  const { index } = await journal.head();
  const bytes = new Uint8Array(1);
  keeper.appended({ index, bytes, wall: 0, effects: [], recalls: [], elected: false });
  await expect.poll(() => keeper.newest).toBeGreaterThanOrEqual(index);
  const state = await keeper.load(keeper.newest);
  expect(state?.jobs.size).toBe(world.master.loop.peek(({ jobs }) => jobs.size));
  // The journal's digests confirm that the state can be rebuilt from that snapshot.
  await world.submit([4]);
  const head = (await journal.head()).index;
  keeper.appended({ index: head, bytes, wall: 0, effects: [], recalls: [], elected: false });
  const history_ = { added: Infinity, add: () => {} };
  const snapshotOf = (indexMax: number) => keeper.load(indexMax);
  const options = { journal, archive, history: history_ as never, log, incarnation: "x" };
  const grounded = await loadState({ ...options, snapshot: snapshotOf });
  expect(grounded.state.index).toBe((await journal.head()).index);
});

test("a digest in the journal is what the disk alone gives again (L10)", async () => {
  const elected = await keeper.refold(1);
  expect(elected.own).toBe(elected.recorded);
  await expect(keeper.refold(99)).rejects.toThrow("the journal has no batch");
});

test("a failed snapshot is an alert until a retry succeeds, which needs no further batch", async () => {
  const { journal, archive, master } = world;
  const after = vi.fn<typeof clock.after>(() => () => {});
  const options = { dir, journal, archive, history, log: silentLog, clock: { ...clock, after } };
  await using own = new SnapshotKeeper(options);
  own.serve(master.loop);
  writeFileSync(join(dir, "snapshots"), "");
  await expect(own.take()).rejects.toThrow("snapshots");
  expect(own.failure).toContain("snapshots");
  rmSync(join(dir, "snapshots"));
  after.mock.lastCall?.[1]();
  await expect.poll(() => own.failure).toBeUndefined();
  expect(own.newest).toBeGreaterThan(0);
});
