import { createHash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { Cluster, newestState } from "../../../core/cluster.fixture.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { MemoryStore } from "../../../lib/objects/memory-store.fixture.ts";
import { StoreUnavailable, type GetOptions } from "../../../lib/objects/object-store.ts";
import { checkStore } from "../../health/alerts/check-store.ts";
import { Store } from "./store.ts";

const hour = 3_600_000;
const day = 24 * hour;
const bytes = Buffer.from("a large value");
const hash = createHash("sha256").update(bytes).digest("hex");
const body = { size: bytes.length, chunks: [bytes] };

/** The real store and core, with a journal in which every entry is durable at once. */
function leader(
  place: "database" | "bucket",
  { clock = new HandClock(), memory = new MemoryStore(), state = newestState("j") } = {},
) {
  const cluster = new Cluster(state);
  const term = state.elections.length + 1;
  state.elections.push({ term, index: ++state.index, incarnation: `life${term}` });
  state.term = term;
  const rows = { read: async (): Promise<string[]> => [] };
  const now = () => Object.assign(cluster, { time: clock.now() });
  const store = new Store({
    clock,
    retentionClock: clock,
    log: silentLog,
    objects: { [place]: memory },
    loop: {
      peek: (select) => select(state),
      read: (select, done) => done(select(state, clock.now())),
      request: (request, _, done) => done(now().ask(request)),
    },
    checkpointKeys: () => rows.read(),
    refill: async () => {},
    struck() {},
  });
  store.elected();
  return {
    store,
    state,
    clock,
    memory,
    rows,
    secure: (sent = bytes) => store.secure({ hash, place, size: bytes.length }, async () => [sent]),
    free: () => now().ask({ kind: "freePayloads", hashes: [hash] }),
    keys: () => [...memory.objects.keys()].filter((key) => !key.includes("/markers/")),
    alerts: () => checkStore(store.facts()),
    async read(options?: GetOptions) {
      const chunks = await store.read(hash, options);
      return chunks && String(await buffer(chunks));
    },
    async pass(ms: number) {
      for (let step = 0; step < 50; step++) {
        clock.pass(ms / 50);
        await setImmediate();
      }
    },
  };
}

const failing = (which: string, kind: StoreUnavailable["kind"]) => (verb: string) => {
  if (verb === which) throw new StoreUnavailable(kind, "It said no.", "Mend it.");
};

test("callers share one upload, which can be read whole and in part", async () => {
  const { secure, keys, read } = leader("bucket");
  await Promise.all([secure(), secure()]);
  await secure();
  expect(keys()).toHaveLength(1);
  expect(await read()).toBe("a large value");
  expect(await read({ range: { start: 2, end: 7 } })).toBe("large");
});

test("nothing is uploaded from a damaged copy or by a standby", async () => {
  const { secure, keys, store, alerts } = leader("bucket");
  for (const wrong of ["an invalid value", "a large", "a large value!"]) {
    await expect(secure(Buffer.from(wrong))).rejects.toMatchObject({ code: "payload_differs" });
  }
  store.deposed();
  await expect(secure()).rejects.toMatchObject({ code: "not_leading" });
  expect([keys(), alerts()]).toEqual([[], []]);
});

test("a bucket that takes no write is not recorded, so its address can still be corrected", async () => {
  const { state, memory, pass } = leader("bucket");
  memory.before = failing("put", "refused");
  await pass(hour);
  expect(state.store.bucket).toBeNull();
});

test("after a move, the leader counts the named payloads until the store has them", async () => {
  const state = newestState("j");
  state.payloads.set(hash, { uses: 1, freeSince: -1, bundle: false });
  state.payloads.set("blob", { uses: 1, freeSince: -1, bundle: false, copies: 2 });
  const { store, secure, pass } = leader("database", { state });
  expect(store.facts().lacking).toBeUndefined();
  await pass(60_000);
  expect(store.facts().lacking).toBe(1);
  await secure();
  await pass(60_000);
  expect(store.facts().lacking).toBe(0);
});

test.each([
  ["database", hour],
  ["bucket", 7 * day],
] as const)("a freed object stays in the %s for its grace", async (place, graceMs) => {
  const { secure, free, keys, pass, state } = leader(place);
  await secure();
  free();
  await pass(graceMs - 1_000);
  expect(keys()).toHaveLength(1);
  await pass(120_000);
  expect([keys(), state.store.trash[place].size]).toEqual([[], 0]);
});

test("the daily listing discards leftovers, but not uploads, checkpoints or another journal's keys", async () => {
  const { store, memory, rows, keys, pass } = leader("database");
  await pass(hour);
  const working = await store.upload("database", "archive", body);
  const named = await store.upload("database", "archive", body);
  rows.read = async () => [named];
  store.release([named]);
  for (let i = 0; i < 2_500; i++) memory.objects.set(`j/left-${i}`, bytes);
  memory.objects.set("j2/other-1", bytes);
  await pass(day + 2 * hour);
  expect(keys()).toEqual([working, named, "j2/other-1"]);
});

test("a key in the trash stays while a checkpoint names it, or while the checkpoints cannot be read", async () => {
  const { store, rows, keys, pass } = leader("database");
  const key = await store.upload("database", "archive", body);
  await store.discard("database", [key]);
  for (const read of [async () => [key], () => Promise.reject(new Error("away"))]) {
    rows.read = read;
    await pass(3 * hour);
    expect(keys()).toEqual([key]);
  }
  rows.read = async () => [];
  await pass(hour);
  expect(keys()).toEqual([]);
});

test("the remains of a failed upload go within two hours", async () => {
  const { memory, secure, keys, pass } = leader("database");
  await pass(hour);
  memory.before = (verb, key) => {
    if (verb === "put") memory.objects.set(key, bytes);
    failing("put", "away")(verb);
  };
  await expect(secure()).rejects.toThrow("It said no.");
  await pass(2 * hour);
  expect(keys()).toEqual([]);
});

test("a listing that omits an object strikes it out only if a read cannot find it either", async () => {
  const { store, memory, secure, pass } = leader("database");
  await secure();
  memory.list = (prefix) => new MemoryStore().list(prefix);
  await pass(hour);
  memory.objects.clear();
  memory.before = failing("get", "away");
  await pass(2 * day);
  expect(store.has(hash)).toBe(true);
  memory.before = () => {};
  await pass(60_000);
  expect(store.has(hash)).toBe(false);
});

test("a damaged read fails, and only lasting damage strikes the object out", async () => {
  const { store, memory, secure, read } = leader("bucket");
  await secure();
  for (const times of [1, 2]) {
    let left = times;
    memory.before = (_, key) => memory.objects.set(key, left-- > 0 ? bytes.toReversed() : bytes);
    await expect(read()).rejects.toThrow("wrong SHA-256");
    expect(store.has(hash)).toBe(times === 1);
  }
});

test("a bucket that refuses writes is an alert although it can be read, until a write works", async () => {
  const { memory, secure, read, alerts, pass } = leader("bucket");
  await secure();
  memory.before = failing("put", "refused");
  await pass(hour);
  await read();
  const text =
    "The bucket is rejecting requests, so large values cannot be stored yet. It said no. Mend it.";
  expect(alerts()).toMatchObject([{ name: "StoreFailing", text }]);
  memory.before = () => {};
  await pass(20_000);
  expect(alerts()).toEqual([]);
});

test("a copy deletes nothing of an idle original, until the original has been gone for the grace", async () => {
  const original = leader("bucket");
  const { pass, keys, memory } = original;
  await original.secure();
  await pass(day);
  const copy = leader("bucket", { ...original, state: decodeState(encodeState(original.state)) });
  copy.free();
  await pass(20 * day);
  for (const { alerts } of [original, copy]) {
    expect(alerts()).toMatchObject([{ name: "BucketShared" }]);
  }
  original.store.stop();
  await pass(6 * day);
  expect(keys()).toHaveLength(1);
  await pass(2 * day);
  expect([keys(), copy.alerts(), memory.objects.size]).toEqual([[], [], 1]);
});
