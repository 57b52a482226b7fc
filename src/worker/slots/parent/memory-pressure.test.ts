import { expect, test } from "vitest";
import { isCritical, slotToEnd } from "./memory-pressure.ts";

const mib = 2 ** 20;
const container = (usedMiB: number, swapMiB = 0) => ({
  limitBytes: 1_000 * mib,
  usedBytes: usedMiB * mib,
  leftBytes: (1_000 - usedMiB + swapMiB) * mib,
  kills: 0,
});
const slot = (usedMiB: number, reservedMiB = 0) => ({
  bytes: usedMiB * mib,
  reservedBytes: reservedMiB * mib,
});

test.each([
  ["grows fast near the limit", container(900), container(920), true],
  ["has crept up to the limit", container(980), container(980), true],
  ["grows fast far from the limit", container(100), container(800), false],
  ["is high but steady", container(950), container(950), false],
  ["is falling after a kill", container(995), container(990), false],
  ["can go to swap", container(900, 500), container(999, 500), false],
])("whether use is critical if it %s", (_, before, now, expected) => {
  expect(isCritical(before, now)).toBe(expected);
});

test("the largest slot beyond its reservation is ended, and not a larger one within its own", () => {
  const slots = [slot(500, 600), slot(150), slot(250)];
  expect(slotToEnd(slots, 980 * mib, container(980))).toBe(slots[2]);
});

test("no slot is ended for the memory of other programs, of many small tasks, or that is free again", () => {
  const small = Array.from({ length: 30 }, () => slot(30));
  expect(slotToEnd([slot(200)], 300 * mib, container(990))).toBeUndefined();
  expect(slotToEnd(small, 990 * mib, container(990))).toBeUndefined();
  expect(slotToEnd([slot(600)], 700 * mib, container(700))).toBeUndefined();
});
