import { expect, test } from "vitest";
import { type CpuReading, CpuWatch } from "./cpu-watch.ts";

/** The seconds of a minute at which the watch has found that the attempt uses the CPU. */
function busyAt(read: (second: number) => CpuReading | undefined): number[] {
  const watch = new CpuWatch();
  const seconds = Array.from({ length: 61 }, (_, second) => second);
  return seconds.filter((second) => watch.poll(second * 1_000, () => read(second)));
}

const using =
  (share: number, isRunnable = (_second: number) => false) =>
  (second: number) => ({
    cpuMs: new Map([[1, 90_000 + second * 1_000 * share]]),
    isRunnable: isRunnable(second),
  });

test("a twentieth of a core is work, and a polling loop is not", () => {
  expect(busyAt(using(0.05)).at(-1)).toBeGreaterThan(54);
  expect(busyAt(using(0.02, (second) => second % 8 !== 0))).toEqual([]);
});

test("an attempt that a busy machine starves still counts", () => {
  expect(busyAt(using(0.001, () => true)).at(-1)).toBe(60);
});

test("a process that disappears hides no work of the others", () => {
  const read = (second: number) => ({
    cpuMs: new Map(second < 10 ? [[1, 90_000]] : [[2, 500]]),
    isRunnable: false,
  });
  expect(busyAt(read)).toEqual([10]);
});

test("an attempt always counts where the CPU cannot be measured", () => {
  expect(busyAt(() => undefined)).toHaveLength(30);
});
