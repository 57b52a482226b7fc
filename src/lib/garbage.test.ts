import { setImmediate as pause } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { bufferCollector, collectInSteps, collectNear, collectSmallHeap } from "./garbage.ts";
import { HandClock } from "./hand-clock.fixture.ts";

test("near its limit, a process collects whenever it has grown, and not while it only stays large", async () => {
  const clock = new HandClock();
  const sizes = { rss: 500, own: 300 };
  const collect = vi.fn<() => Promise<void>>(async () => void (sizes.own = 200));
  using _collection = collectNear(1_000, { sizes: () => ({ ...sizes }), collect }, clock);
  const collections = async (change: Partial<typeof sizes>) => {
    Object.assign(sizes, change);
    clock.pass(1_000);
    await pause();
    return collect.mock.calls.length;
  };
  expect(await collections({})).toBe(0);
  expect(await collections({ rss: 900 })).toBe(1);
  expect(await collections({ own: 210 })).toBe(1);
  expect(await collections({ own: 300 })).toBe(2);
});

test("a collection frees what is unreachable, and prints no warning", async () => {
  using warn = vi.spyOn(process, "emitWarning");
  const buffer = new WeakRef(new ArrayBuffer(1_000));
  // A collection that is already under way may keep the buffer.
  for (let i = 0; i < 3; i++) {
    await pause();
    await collectInSteps();
  }
  expect(buffer.deref()).toBeUndefined();
  expect(warn).not.toHaveBeenCalled();
  expect(process).toHaveProperty("emitWarning", warn);
}, 60_000);

test("a thread collects when its buffers have grown by 8 MiB, or by the size of a larger heap", async () => {
  const mib = 2 ** 20;
  const sizes = { heap: 5 * mib, buffers: 100 * mib };
  const collect = vi.fn(async () => {});
  const afterMessage = bufferCollector({ sizes: () => sizes, collect });
  const collectionsAfter = async (growthMiB: number) => {
    sizes.buffers += growthMiB * mib;
    afterMessage();
    afterMessage();
    await pause();
    return collect.mock.calls.length;
  };
  expect(await collectionsAfter(0)).toBe(0);
  expect(await collectionsAfter(7)).toBe(0);
  expect(await collectionsAfter(1)).toBe(1);
  sizes.heap = 50 * mib;
  expect(await collectionsAfter(49)).toBe(1);
  expect(await collectionsAfter(1)).toBe(2);
});

test("a small heap is collected after the start and when it has grown by half, and a large one is left to V8", async () => {
  const [clock, mib] = [new HandClock(), 2 ** 20];
  const sizes = { old: 20 * mib };
  const collect = vi.fn<() => Promise<void>>(async () => {});
  using _collection = collectSmallHeap({ sizes: () => sizes, collect }, clock);
  const counts = [];
  for (const oldMiB of [20, 29, 30, 44, 45, 200]) {
    sizes.old = oldMiB * mib;
    clock.pass(5_000);
    await pause();
    counts.push(collect.mock.calls.length);
  }
  expect(counts).toEqual([1, 1, 2, 2, 3, 3]);
});
