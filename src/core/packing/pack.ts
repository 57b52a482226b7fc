// Packs the jobs that only wait (A13). Each master packs on its own schedule, so whether a job is packed must never
// affect a digest, or the result of an entry. It affects only the estimate of the memory in use (footprint.ts), which
// is not journaled, and from which the leader alone decides what to admit and when to wake jobs (wake.ts).

import { taskState } from "../../protocol/model.ts";
import { ByteWriter } from "../../protocol/varint.ts";
import { isDormant } from "../columns.ts";
import { settleHash } from "../digest.ts";
import { isSimple } from "../jobs/job-snapshot.ts";
import type { Job, PackedJob, State } from "../state.ts";
import { stepsOf } from "../steps/steps.ts";
import { isRun, type Page, type Run } from "./job-table.ts";
import { RowRun } from "./rows.ts";
import { writeRow } from "./write-row.ts";

/** The pages that became due last are left alone. They may still be filling, and a small backlog is not worth it. */
const pagesLeft = 16;
/** Enough to keep up with the largest batches of new jobs. */
const pagesPerBatch = 64;
/** A job whose delay ends within this time would be unpacked again before its row has saved anything. */
const soonMs = 10_000;

/**
 * Repacks a bounded number of pages, and returns true if more are due. Call it only between batches, because the
 * object of a job that gets packed is no longer part of the state.
 */
export function packWaiting(state: State): boolean {
  const { duePages } = state.jobs;
  if (duePages.size <= pagesLeft) return false;
  const waitsLong = (job: Job) => isDormant(job) || job.wakeTime > state.time + soonMs;
  packPages(state, Math.min(duePages.size - pagesLeft, pagesPerBatch), waitsLong);
  return duePages.size > pagesLeft;
}

/** Repacks the pages that have been due the longest, and packs those of their jobs that are `wanted` and allow it. */
export function packPages(state: State, pages: number, wanted: (job: Job) => boolean): void {
  let left = pages;
  for (const key of state.jobs.duePages) {
    if (left-- === 0) return;
    state.jobs.repack(key, (page) => packPage(state, page, wanted));
  }
}

const writer = new ByteWriter();

/** All rows in memory move to one new buffer of the exact size, which frees the bytes of those that were unpacked. */
function packPage(state: State, page: Page<Job, PackedJob>, wanted: (job: Job) => boolean) {
  const layout: (Job | Run<PackedJob> | [start: number, end: number])[] = [];
  const mayHave = { delayed: false, suspended: false };
  writer.length = 0;
  for (const item of page) {
    const start = writer.length;
    if (isRun(item) && !item.isExternal) writer.bytes(item.rows);
    else if (isRun(item) || !(mayPack(item) && wanted(item) && packJob(state, item))) {
      layout.push(item);
      continue;
    }
    mayHave.delayed ||= isRun(item) ? item.mayHave.delayed : !isDormant(item);
    mayHave.suspended ||= isRun(item) ? item.mayHave.suspended : isDormant(item);
    const last = layout.at(-1);
    if (Array.isArray(last)) last[1] = writer.length;
    else layout.push([start, writer.length]);
  }
  const rows = writer.done();
  return layout.map((one) =>
    Array.isArray(one) ? new RowRun(state, rows.subarray(...one), mayHave) : one,
  );
}

function packJob(state: State, job: Job): boolean {
  settleHash(state, job);
  return writeRow(writer, job);
}

type OptionalName = Exclude<
  { [Name in keyof Job]-?: undefined extends Job[Name] ? Name : never }[keyof Job],
  "steps" | "versionRank" | "hasOnce"
>;

// A row has none of these fields. A new optional field of `Job` fails to compile here, so that packing cannot drop it.
// oxfmt-ignore
const optionalNames = Object.keys({
  retriedBy: 0, idReusedBy: 0, ignoresWall: 0, backoffWalls: 0, gang: 0, saves: 0, waivesUndos: 0,
  suspects: 0, laterRetries: 0, outgrown: 0, raisedMemory: 0, cached: 0, hasUpstreamEnded: 0,
  overtakenBy: 0, holdsKey: 0, retries: 0, failingSince: 0, lateCancel: 0, closedBySilence: 0,
  parking: 0,
} satisfies Record<OptionalName, 0>) as OptionalName[];

/**
 * Whether the job is delayed or suspended, and a row can hold all of it. It must also have no relation to other
 * jobs, because the indexes of those relations hold objects, and their scans visit only the unpacked jobs.
 */
function mayPack(job: Job): boolean {
  if (!isSimple(job) || job.tasks.state[0] === taskState.ready) return false;
  if (optionalNames.some((name) => job[name] !== undefined) || stepsOf(job, 0)?.undo) return false;
  const { after, unique, childOf, undoOf, retryOf, concurrency } = job.spec;
  if (concurrency?.hold) return false;
  return after.length === 0 && (unique ?? childOf ?? undoOf ?? retryOf) === null;
}
