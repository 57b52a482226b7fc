// Converts the modification times of files into ages, which keep only their order, and restores that order on copies.
//
// Tools such as make ask only which of two files is newer. Copies are dated back from the present, and never
// with a fixed date: web servers and caches would take a changed file of equal size and date for the old one.

import { lutimesSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";

/** The distinct times, newest first. */
export function timeline(times: Iterable<number>): number[] {
  return [...new Set(times)].sort((a, b) => b - a);
}

/**
 * The times of the timeline have the ages 1, 3, 5 and so on, and other times get the even ages between them.
 * So a folder, whose time changes with every temporary file in it, can have an age without changing others.
 */
export function ageOn(line: readonly number[], time: number): number {
  let newer = 0;
  for (let end = line.length; newer < end;) {
    const middle = (newer + end) >> 1;
    if ((line[middle] ?? 0) > time) newer = middle + 1;
    else end = middle;
  }
  return 2 * newer + (line[newer] === time ? 1 : 0);
}

/**
 * Translates an age on one timeline to a longer timeline. `ages` are the ages of the first timeline's times on the
 * longer one.
 */
export function ageAmong(ages: readonly number[], age: number): number {
  const next = ages[Math.floor(age / 2)];
  if (next === undefined) return (ages.at(-1) ?? 0) + 1;
  return age % 2 === 1 ? next : next - 1;
}

/** Returns the time for an age, in seconds. */
export type MtimeOfAge = (age: number) => number;

/** Some tools compare only whole seconds, so that is the usual step. */
export function backFromNow(stepSeconds = 1): MtimeOfAge {
  // The clock for file timestamps lags by up to one tick, and a file that is written next must be newer.
  const now = Date.now() / 1_000 - 0.02;
  return (age) => now - age * stepSeconds;
}

/** The step for files that replace others. They must be newer than whatever was built from the old ones. */
export const shortStepSeconds = 0.000_1;

/** Sets the times of paths, and follows no link. */
export async function setAges(
  aged: Iterable<readonly [path: string, age: number]>,
  dating: MtimeOfAge,
): Promise<void> {
  let count = 0;
  for (const [path, age] of aged) {
    const time = Math.max(0, dating(age));
    lutimesSync(path, time, time);
    if (++count % 1_000 === 0) await nextTurn();
  }
}
