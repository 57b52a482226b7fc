// Decides when jobs that only wait are packed (A13). Each master packs on its own schedule, so whether a job is packed
// must never affect a digest, or the result of an entry. It affects only the estimate of the memory in use
// (footprint.ts), which is not journaled, and from which the leader alone decides what to admit and when to wake jobs.

import { keyOfClass } from "../classes.ts";
import { isDormant } from "../columns.ts";
import { bytesOfObjects } from "../footprint.ts";
import { firstOf } from "../wait-queue.ts";
import type { Job, State } from "../state.ts";
import { fitsOldRow } from "./packable.ts";
import { packPage } from "./row-page.ts";

/** The pages that became due last are left alone. They may still be filling, and a small backlog is not worth it. */
const pagesLeft = 16;
/** Enough to keep up with the largest batches of new jobs. */
const pagesPerBatch = 64;
/** Enough to keep up with the jobs that a turn unpacks, even if each is in a different page. */
const crowdedPagesPerBatch = 4_096;
/** A job whose delay ends within this time would be unpacked again before its row has saved anything. */
const soonMs = 10_000;
const sweepEveryMs = 1_000;
const pagesPerSweep = 128;

/**
 * Packs a bounded number of pages, and returns true if more are due. Call it only between batches, because the object
 * of a job that gets packed is no longer part of the state.
 */
export function packWaiting(state: State): boolean {
  const { duePages } = state.jobs;
  for (let left = crowdedPagesPerBatch; isCrowded(state); left--) {
    if (duePages.size === 0) markOverlooked(state);
    if (duePages.size === 0) return false;
    if (left === 0) return true;
    packPages(state, 1, (job) => !isInUse(state, job));
  }
  if (duePages.size <= pagesLeft) return false;
  packPages(state, Math.min(duePages.size - pagesLeft, pagesPerBatch), (job) =>
    waitsLong(state, job),
  );
  return duePages.size > pagesLeft;
}

/**
 * Packs jobs while a snapshot is loaded. The indexes are not complete yet, so it skips jobs that an index may
 * reference.
 */
export function packLoaded(state: State): void {
  const pages = Math.max(0, state.jobs.duePages.size - pagesLeft);
  packPages(state, pages, (job) => waitsLong(state, job) && fitsOldRow(job));
}

/** Visits the pages that have been due the longest, and packs those of their jobs that are `wanted` and allow it. */
export function packPages(state: State, pages: number, wanted: (job: Job) => boolean): void {
  const { duePages } = state.jobs;
  let left = pages;
  for (const key of duePages) {
    if (left-- === 0) return;
    duePages.delete(key);
    packPage(state, key, wanted);
  }
}

/**
 * A job may have been skipped while memory was plentiful, or have become packable without changing, because the feature
 * level has risen or its last dependent is gone. So all pages are visited in rotation while memory is short.
 */
function markOverlooked({ jobs, packing: { sweep }, time }: State): void {
  if (time < sweep.nextTime) return;
  sweep.nextTime = time + sweepEveryMs;
  sweep.page = jobs.markDueAfter(sweep.page, pagesPerSweep);
}

function isCrowded(state: State): boolean {
  return bytesOfObjects(state) > state.packing.spill.objectBytesMax;
}

function waitsLong({ time }: State, job: Job): boolean {
  return isDormant(job) || job.wakeTime > time + soonMs;
}

/**
 * Placement reads the first jobs of every class in each turn, so packing those would only cause them to be unpacked
 * again.
 */
function isInUse({ packing, classes }: State, job: Job): boolean {
  if (packing.recent.has(job.number)) return true;
  const own = classes.get(keyOfClass(job));
  return own !== undefined && (firstOf(own) === job.number || firstOf(own.open) === job.number);
}
