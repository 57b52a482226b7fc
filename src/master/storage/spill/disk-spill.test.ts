import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { DiskSpill } from "./disk-spill.ts";
import { SpillFailure } from "./spill-failure.ts";

const mib = 2 ** 20;

function open() {
  const dir = mkdtempSync(join(tmpdir(), "skein-spill-"));
  const clock = new HandClock();
  const spill = new DiskSpill({ dir, clock });
  onTestFinished(() => {
    spill[Symbol.dispose]();
    rmSync(dir, { recursive: true, force: true });
  });
  return { dir, clock, spill };
}

/** A snapshot's file, with a range kept for each body. */
function keepBodies(spill: DiskSpill, count: number, length: number) {
  const file = { bytes: randomBytes(count * length), reads: 0, isOpen: true };
  const at = (offset: number) => new Uint8Array(file.bytes.subarray(offset, offset + length));
  const read = (offset: number) => (file.reads++, at(offset));
  const ranges = spill.keepIn({ size: count * length, read, close: () => (file.isOpen = false) });
  const bodies = Array.from({ length: count }, (_, n) => at(n * length));
  const addresses = bodies.map((body, n) => ranges.keep(n * length, body));
  ranges.loaded();
  const get = (n: number) => spill.get(addresses[n] ?? 0, length, n);
  return { file, bodies, get, free: (n: number) => spill.free(addresses[n] ?? 0, length) };
}

test("items of any size come back as they were put, while others come and go, and no file has a name", () => {
  const { dir, spill } = open();
  const live = new Map<number, { address: number; bytes: Buffer }>();
  const lengths = [1, 256, 257, 4_096, 4_097, 4_608, 13_000, 40_000];
  for (let n = 0; n < 5_000; n++) {
    const owner = (n * 7_919) % 701;
    const old = live.get(owner);
    if (old) {
      expect(old.bytes.equals(spill.get(old.address, old.bytes.length, owner))).toBe(true);
      spill.free(old.address, old.bytes.length);
    }
    const bytes = randomBytes(n % 1_000 === 0 ? 3 * mib : (lengths[n % lengths.length] ?? 0));
    live.set(owner, { address: spill.put(bytes, owner), bytes });
  }
  expect([spill.heldBytes, readdirSync(dir)]).toEqual([0, []]);
  for (const { address, bytes } of live.values()) spill.free(address, bytes.length);
  expect(spill.fileBytes).toBe(0);
});

test("a stale address gives an error, and never another job's bytes", () => {
  const { spill } = open();
  spill.put(randomBytes(300), 1);
  const address = spill.put(randomBytes(300), 2);
  spill.get(address, 300, 2);
  spill.free(address, 300);
  expect(() => spill.get(address, 300, 2)).toThrow(SpillFailure);
  expect(spill.put(randomBytes(300), 3)).toBe(address);
  spill.get(address, 300, 3);
  expect(() => spill.get(address, 300, 2)).toThrow(SpillFailure);
});

test("a backlog returns its space while it drains, from either end", () => {
  const { spill } = open();
  const body = randomBytes(mib);
  const addresses = Array.from({ length: 100 }, (_, n) => spill.put(body, n));
  expect(spill.fileBytes).toBe(100 * mib);
  for (const address of addresses.slice(0, 64)) spill.free(address, mib);
  expect(spill.fileBytes).toBe(36 * mib);
  for (const address of addresses.slice(68).toReversed()) spill.free(address, mib);
  expect(spill.fileBytes).toBe(4 * mib);
});

test("items that cannot be written are held in memory until a later try succeeds", () => {
  const { dir, clock, spill } = open();
  rmSync(dir, { recursive: true });
  const body = randomBytes(4_000);
  const [first, second] = [spill.put(body, 1), spill.put(body, 2)];
  clock.pass(1_000);
  expect(body.equals(spill.get(first, 4_000, 1))).toBe(true);
  mkdirSync(dir);
  const third = spill.put(body, 3);
  spill.free(first, 4_000);
  expect([spill.heldBytes, spill.fileBytes]).toEqual([8_000, 0]);
  clock.pass(1_000);
  expect(spill.heldBytes).toBe(0);
  expect(body.equals(spill.get(second, 4_000, 2))).toBe(true);
  expect(body.equals(spill.get(third, 4_000, 3))).toBe(true);
});

test("a stream of bodies does not flush the pages from the cache", () => {
  const { spill } = open();
  const page = spill.put(randomBytes(20_000), 1);
  const cached = spill.get(page, 20_000, 1);
  const { get, file } = keepBodies(spill, 2_000, 4_000);
  for (let n = 0; n < 2_000; n++) get(n);
  get(0);
  expect(file.reads).toBe(2_001);
  expect(spill.get(page, 20_000, 1)).toBe(cached);
});

test("bodies stay in their snapshot, whose damage is an error, and which is closed with the last one", () => {
  const { spill } = open();
  const { file, bodies, get, free } = keepBodies(spill, 2, 300);
  file.bytes[310] = ~(file.bytes[310] ?? 0);
  expect([get(0), spill.fileBytes]).toEqual([bodies[0], 0]);
  expect(() => get(1)).toThrow(SpillFailure);
  free(0);
  expect(() => get(0)).toThrow(SpillFailure);
  expect(file.isOpen).toBe(true);
  free(1);
  expect(file.isOpen).toBe(false);
});

test("a few jobs that remain do not keep a large snapshot on the disk", () => {
  const { clock, spill } = open();
  const { file, bodies, get, free } = keepBodies(spill, 10_000, 4_000);
  const remaining = bodies.map((_, n) => n).filter((n) => n % 10 === 3);
  for (let n = 0; n < bodies.length; n++) if (n % 10 !== 3) free(n);
  clock.pass(30_000);
  expect(file.isOpen).toBe(false);
  expect(remaining.filter((n) => Buffer.compare(get(n), bodies[n] ?? file.bytes) !== 0)).toEqual(
    [],
  );
  for (const n of remaining) free(n);
  expect(spill.fileBytes).toBe(0);
});
