import { hash } from "node:crypto";
import { getHeapCodeStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { beforeAll, expect, test } from "vitest";
import { lines, plainSpec } from "./cluster.fixture.ts";
import { bytesOffHeap, bytesOfState, memoryUse, roomIn, shareOf } from "./footprint.ts";
import type { SubmitRequest } from "./jobs/create.ts";
import { rememberKey } from "./jobs/keys.ts";
import { decide, openTurn } from "./machine.ts";
import { featureLevels } from "./masters/feature-level.ts";
import { packPages } from "./packing/pack.ts";
import type { Spill } from "./packing/spill.ts";
import { decodeState, encodeState } from "./snapshot.ts";
import { createState, type State } from "./state.ts";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;
setFlagsFromString("--no-expose-gc");

const jobs = 2_000;
const mib = 2 ** 20;
const parts = (length: number) => [{ ...lines(1), bytes: new Uint8Array(length).fill(10, -1) }];
const spec = (more: Partial<SubmitRequest["spec"]>) => ({ spec: { ...plainSpec, ...more } });
const name = (n: number) => n.toString(16).padStart(16, "0");

// V8 frees the caches and the unused functions of earlier test files only once they are several collections old.
beforeAll(() => {
  for (let age = 0; age < 8; age++) collect();
});

test.each<[string, (n: number) => Partial<SubmitRequest>]>([
  ["short inputs", () => ({ parts: parts(200) })],
  ["long inputs", () => ({ parts: parts(600) })],
  ["ids", (n) => ({ enqueued: { callerId: name(n), term: 0 } })],
  ["delays", () => spec({ delayMs: 60_000 })],
  ["labels", (n) => spec({ labels: { [name(n)]: "€".repeat(200) } })],
  ["queues", (n) => spec({ queue: name(n) })],
  ["unique names", (n) => spec({ unique: name(n) })],
  ["concurrency keys", (n) => spec({ concurrency: { key: name(n), limit: 1 } })],
  ["idempotency keys", (n) => ({ key: { kind: "user", key: name(n), fingerprint: name(n) } })],
  ["clients", (n) => ({ key: { kind: "client", client: name(n), n: 1, fingerprint: name(n) } })],
])("the model covers the heap of a loaded state, for jobs with %s", (_, more) => {
  const held = loadedThrice(more);
  const estimate = held.map((state) => bytesOfState(state) - bytesOffHeap(state))[0] ?? 0;
  const measured = heapBytesOfOne(held);
  expect(estimate / measured).toBeGreaterThan(0.9);
  expect(estimate / measured).toBeLessThan(2);
});

test.each<[string, (n: number) => Partial<SubmitRequest>]>([
  ["long inputs", () => ({ parts: parts(600) })],
  ["delays", () => spec({ delayMs: 60_000 })],
  ["a tenant each", (n) => spec({ tenant: name(n) })],
  ["a concurrency key each", (n) => spec({ concurrency: { key: name(n), limit: 1 } })],
  ["an ordered key each", (n) => spec({ concurrency: { key: name(n), limit: 1, hold: true } })],
  ["a batch wait queue each", (n) => spec({ tenant: name(n), batch: { size: 9, waitMs: 9 } })],
])("the model covers the heap of packed jobs with %s", (_, more) => {
  const data = encodeState(packedBacklog(5 * jobs, more));
  const held = Array.from({ length: 3 }, () => decodeState(data, { spill: diskLike() }));
  const estimate = held.map((state) => bytesOfState(state) - bytesOffHeap(state))[0] ?? 0;
  const measured = heapBytesOfOne(held);
  expect(estimate / measured).toBeGreaterThan(0.9);
  expect(estimate / measured).toBeLessThan(2.5);
});

test("the model covers the heap of idempotency keys that have outlived their jobs", () => {
  // With so many keys, each map has just doubled its table.
  const keys = 2 ** 14 + 1;
  const held = Array.from({ length: 3 }, () => {
    const state = createState("test");
    for (let n = 0; n < keys; n++) {
      const [key, fingerprint] = [hash("md5", `key ${n}`), hash("sha256", `request ${n}`)];
      rememberKey(state, { kind: "user", key, fingerprint }, n + 1, false);
    }
    return state;
  });
  const estimate = held.map(bytesOfState)[0] ?? 0;
  const measured = heapBytesOfOne(held);
  expect(estimate / measured).toBeGreaterThan(1);
  expect(estimate / measured).toBeLessThan(2);
});

test("a master of 512 MiB has room for a million due jobs of 4 kB", () => {
  const state = packedBacklog(5 * jobs, () => ({ parts: parts(4_000) }));
  const use = memoryUse(state, [{ master: "m1", bytes: 512 * mib, heapBytes: 256 * mib }]);
  expect((shareOf(use) * 1_000_000) / state.jobs.packedCount).toBeLessThan(1);
});

test("the limit is a third of what a master has beyond its reserve, and never zero", () => {
  expect([1_056, 256].map((size) => roomIn(size * mib) / mib)).toEqual([256, 16]);
});

/** Keeps its bytes outside the heap, and counts them no more than a file would. */
function diskLike(): Spill {
  const disk = new Uint8Array(64 * mib);
  let end = 1;
  return {
    heldBytes: 0,
    objectBytesMax: 0,
    put(bytes) {
      disk.set(bytes, end);
      return (end += bytes.length) - bytes.length;
    },
    get: (address, length) => disk.subarray(address, address + length),
    free() {},
  };
}

function packedBacklog(count: number, more: (n: number) => Partial<SubmitRequest>): State {
  const state = backlog(createState("test", diskLike()), count, more);
  packPages(state, Infinity, () => true);
  expect(state.jobs.packedCount).toBe(count);
  return state;
}

function loadedThrice(more: (n: number) => Partial<SubmitRequest>): State[] {
  const state = backlog(createState("test"), jobs, more);
  return Array.from({ length: 3 }, () => decodeState(structuredClone(encodeState(state))));
}

function backlog(state: State, count: number, more: (n: number) => Partial<SubmitRequest>): State {
  state.featureLevel = featureLevels[1];
  const turn = openTurn(state, 0, 5_000_000_000, 1_700_000_000_000);
  const usual = { spec: plainSpec, open: false, key: null, parts: parts(10), strictQueues: false };
  for (let n = 0; n < count; n++)
    decide(turn, { kind: "submit", id: name(n), archived: new Map(), ...usual, ...more(n) });
  expect(state.jobs.size).toBe(count);
  return state;
}

/**
 * Releases the states one by one, and returns the median of what that frees. Other tests share this heap, and their
 * garbage can outlive a collection, as can everything that was allocated while V8 was already marking.
 */
function heapBytesOfOne(held: State[]): number {
  collect();
  const freed: number[] = [];
  for (let before = heapBytes(); held.length > 0;) {
    held.length--;
    const after = heapBytes();
    freed.push(before - after);
    before = after;
  }
  return freed.toSorted((a, b) => a - b)[1] ?? NaN;
}

/** Leaves out code, which V8 compiles and discards in the background. */
function heapBytes(): number {
  collect();
  const code = getHeapCodeStatistics();
  const codeBytes = code.code_and_metadata_size + code.bytecode_and_metadata_size;
  return getHeapStatistics().used_heap_size - codeBytes;
}
