import { expect, test, vi } from "vitest";
import { gathered } from "./gathered.ts";

test("concurrent chains share one load per step, however many promises each awaits", async () => {
  const load = vi.fn(async (keys: readonly number[]) => keys.map((key) => 2 * key));
  const double = gathered(load, 10);
  const chain = async (key: number) => {
    for (let awaits = 0; awaits < 10 * key; awaits++) await Promise.resolve();
    return double(await double(key));
  };
  expect(await Promise.all([1, 2, 3].map(chain))).toEqual([4, 8, 12]);
  expect(load.mock.calls).toEqual([[[1, 2, 3]], [[2, 4, 6]]]);
});

test("a load that fails rejects its own calls, and no later one", async () => {
  const load = vi.fn(async (keys: readonly number[]) => keys);
  load.mockRejectedValueOnce(new Error("disk"));
  const read = gathered(load, 10);
  const failed = await Promise.allSettled([read(1), read(2)]);
  expect(failed.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  expect(await read(3)).toBe(3);
});

test("calls beyond the limit share another load", async () => {
  const load = vi.fn(async (keys: readonly number[]) => keys);
  const read = gathered(load, 2);
  expect(await Promise.all([1, 2, 3].map(read))).toEqual([1, 2, 3]);
  expect(load.mock.calls).toEqual([[[1, 2]], [[3]]]);
});
