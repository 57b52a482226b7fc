// The archive's thread. It owns the database, serves reads, and decides when to commit.
//
// - Batches stay in memory until they are committed, so a full disk loses nothing. The transaction is rolled
//   back and retried until there is space.
// - Any other write failure stops the archive, because the disk's contents are unknown until the file is
//   reopened (J5). Later calls are rejected with the reason.
// - Pruning, long lists, and indexing the jobs of an old version work in slices, and other messages are handled
//   in between.
// - Reads see the open transaction, so only snapshots and trims wait for a commit.

import { isNeededChild } from "../needed-children.ts";
import type { Pruning } from "./job-table.ts";
import { setImmediate as pause, setTimeout as sleep } from "node:timers/promises";
import { notifyParent, serveCalls, type ThreadHandlers } from "../../../../lib/thread-calls.ts";
import { requireSameRelease } from "../../../../lib/thread-release.ts";
import { pastLimits } from "../../../../protocol/limits/past.ts";
import { endReasons } from "../../../../protocol/model.ts";
import { encodeOutcomes } from "../../../../protocol/outcome-block.ts";
import { EndsCache } from "../charts/ends-cache.ts";
import { taskStreamChart } from "../charts/task-stream.ts";
import type { PlainStoreError } from "../../store-error.ts";
import {
  archiveFailure,
  closeArchiveConnection,
  openArchiveConnection,
  type ArchiveOptions,
} from "./connection.ts";
import { ArchiveStore } from "./store.ts";
import { JobLists } from "./job-lists.ts";
import type { TaskReads } from "./task-reads.ts";
import { PackReader, sizeOf } from "./wire.ts";
import { jobErrorsOf, previewOf } from "../job-summaries.ts";
import { sumOf } from "../summary-reads.ts";
import type { IndexRange, PruneQuery, Pruned } from "../archive.ts";
import { fewInOrder, inOrder } from "../charts/ended-in-order.ts";
import { codesChart, errorsOf } from "../charts/codes-and-errors.ts";
import { copyStill, finishCopy } from "./still-copy.ts";
import { takeBack } from "./take-back.ts";
import { plainError, StoreError } from "../../store-error.ts";
import type { ArchiveCalls, ArchiveNotice, Pack } from "./wire.ts";
import { CallerIndex } from "./caller-index.ts";
import type { Backlogs } from "../named/task-activity.ts";
import { readUse } from "./use-reads.ts";

const commitMs = 100;
/** A commit rewrites most pages of the newest hashes however few jobs it has, so under load it must be rare. */
const commitGapMs = 1_000;
const commitBytes = 4 * 1024 * 1024;
/** The commit interval while few batches are uncommitted. The journal has them, and a restart replays them quickly. */
const quietCommitGapMs = 5_000;
/** This is far below the lag at which an archive is reported as behind. */
const quietBatchesMax = pastLimits.archiveBehindBatches / 5;
const retryMs = 500;
/** A slice of pruning takes a few milliseconds, even with blocks of a megabyte. */
const sliceRows = 64;
const slicePages = 64;
const sliceJobs = 512;
const sliceMs = 5;

type Pending =
  | Pack
  | { readonly skip: IndexRange }
  | { readonly wall: number; readonly backlogs: Backlogs; readonly ofQueues: Backlogs };

interface Database {
  readonly store: ArchiveStore;
  readonly reads: TaskReads;
  readonly ends: EndsCache;
  readonly lists: JobLists;
  readonly callers: CallerIndex;
}

let database: Database | undefined;
/** Everything that was added but is not committed yet. */
let pending: Pending[] = [];
let pendingBytes = 0;
/** The specs that packs refer to: as of now, and as of the last commit, where a retry begins. */
let specs: string[] = [];
let committedSpecs: readonly string[] = [];
let committedAt = -Infinity;
let timer: NodeJS.Timeout | undefined;
let timerAt = 0;
let failure: StoreError | undefined;
/** The failure that was last reported, so that a failed retry is not reported again. */
let reported: StoreError["fault"] | undefined;

const handlers: ThreadHandlers<ArchiveCalls> = {
  open,
  add: accept,
  skip: (range) => accept({ skip: range }),
  sampleBacklogs: (wall, backlogs, ofQueues = []) => accept({ wall, backlogs, ofQueues }),
  flush,
  prune,
  async copyStill(path) {
    while (requireDatabase().store.eraser.isHeld) await sleep(commitMs);
    flush();
    return copyStill(requireDatabase().store, path);
  },
  finishCopy: async () => finishCopy((await withAllJobs()).store),
  close() {
    commit();
    clearTimeout(timer);
    if (database) closeArchiveConnection(database.store.connection);
    database = undefined;
  },

  async each(read, calls) {
    const results: unknown[] = [];
    let until = performance.now() + sliceMs;
    for (const args of calls) {
      if (performance.now() >= until) {
        await yieldToOthers();
        until = performance.now() + sliceMs;
      }
      const result: unknown = Reflect.apply(handlers[read], handlers, args);
      results.push(result instanceof Promise ? await result : result);
    }
    return results;
  },

  blocks: (job, after, bytesMax) => readable().reads.blocks(job, after, bytesMax),
  results(job, query) {
    const { items, missing, next } = readable().reads.results(job, query);
    return { bytes: encodeOutcomes(items), missing, next };
  },
  task: (job, task) => readable().reads.task(job, task),
  steps: (job, task, after) => readable().store.steps.after(job, task, after),
  steppedTasks: (job) => readable().store.steps.tasks(job),
  neededChildren(jobs, by) {
    const { store } = withJobsWritten();
    return jobs.filter((job) => isNeeded(store, job, by));
  },
  facts: (job, task, count) => readable().store.facts.of(job, task, count),
  use: (jobs) => readUse(readable().store.connection, jobs),
  cached: (by, key) => readable().store.facts.cached(by, key),
  inputs: (job, first, count) => readable().reads.inputs(job, first, count),
  endedTasks: (job, query) => readable().reads.endedTasks(job, query),
  endedInOrder(job, query) {
    const { reads, ends } = readable();
    // A query that excludes successes can skip the blocks in which every task succeeded.
    const fromFailures = query.codes.includes(endReasons.succeeded.code)
      ? undefined
      : fewInOrder(reads.failures(job).blocks(), query);
    return fromFailures ?? ends.draw(job, () => inOrder(query));
  },
  taskOutcomes: (job, tasks) => readable().reads.taskOutcomes(job, tasks),
  ranTasks: (job, tasks) => readable().reads.ranTasks(job, tasks),
  stream: (job, query) => readable().ends.draw(job, () => taskStreamChart(query)),
  codes: (job, count) => readable().ends.draw(job, () => codesChart(count)),
  errors: (job, scanMax) => errorsOf(readable().reads.failures(job), scanMax),
  timelineAfter(after, limit) {
    const { timeline, added } = readable().store;
    return timeline.after(after, limit, added);
  },
  timeline: (query) => readable().store.timeline.page(query),
  endedAttempts: (query) => withJobsWritten().reads.endedAttempts(query),
  job: (ref) =>
    typeof ref === "number"
      ? readable().store.jobs.byNumber(ref)
      : withJobsWritten().store.jobs.byPrefix(ref),
  async jobs(query) {
    const { lists, store } = await withAllJobs();
    return lists.page(query, (numbers) => numbers.flatMap((job) => store.jobs.byNumber(job)));
  },
  jobHead(ref) {
    const { jobs } = readable().store;
    // A bulk retry would otherwise wait for the rows of its last part to be written.
    const head =
      typeof ref === "number"
        ? jobs.head(ref)
        : (jobs.headWithId(ref) ?? withJobsWritten().store.jobs.headWithId(ref));
    return head && JSON.stringify(head);
  },
  async jobHeads(query) {
    const { lists, store } = await withAllJobs();
    return JSON.stringify(await lists.items(query, (numbers) => store.jobs.heads(numbers)));
  },
  async mayBeLinked(job, id) {
    if (readable().store.jobs.lacksOld) await withAllJobs();
    return readable().store.jobs.hashes.mayBeLinked(job, id);
  },
  sharesCallerId: (job, caller) => withJobsWritten().callers.isShared(job, caller),
  isPlainFailure: (job) => readable().store.plainRow(job) !== undefined,
  plainFailure(job) {
    const { store, reads } = readable();
    const row = store.plainRow(job);
    const kind = row && store.jobs.kindOf(row);
    if (!row || kind === undefined) return undefined;
    store.jobs.keep(row);
    // An input in the row may be a view of an entire pack.
    const input = row.input?.slice() ?? reads.inputs(job, 0, 1).bytes;
    return input.length > 0 ? [row.id, kind, row.own, row.labels, input] : undefined;
  },
  jobRows: (jobs) => jobs.flatMap((job) => readable().store.jobs.byNumber(job)),
  tenantJobs: async (query) => (await withAllJobs()).lists.ofTenant(query),
  async callerJobs(asked, detail) {
    const { callers, store, reads } = withJobsWritten();
    const found = await callers.find(asked);
    if (!detail) return found;
    const detailOf = (job: number) =>
      detail === "row"
        ? { row: store.jobs.byNumber(job)[0] }
        : { outcome: reads.task(job, 0).outcome };
    return found.map((job) => job && Object.assign(job, detailOf(job.number)));
  },
  idFilter: () => withJobsWritten().callers.filter(),
  endedBy: (worker, ids) => withJobsWritten().store.jobs.endedBy(worker, ids),
  jobCounts: async (terms) => (await withAllJobs()).lists.counts(terms),
  jobPreviews(jobs) {
    const { reads } = readable();
    return jobs.map((job) => previewOf(reads.inputs(job, 0, 1), reads.failures(job)));
  },
  async jobErrors(terms, scanMax) {
    const { lists, reads } = await withAllJobs();
    const query = { terms, limit: scanMax, order: "newest", states: ["failed"] } as const;
    const { items, total } = await lists.page(query, (numbers) => lists.errors(numbers));
    return jobErrorsOf(items, total, (job) => reads.failures(job));
  },
  async queueActivity(query) {
    const { lists, store } = await withAllJobs();
    return store.activity.activity(query, lists.countsByQueue());
  },
  taskActivity: (query) => readable().store.tasks.activity(query),
  async usage() {
    const { lists, store } = await withAllJobs();
    const jobs = sumOf(await lists.counts([]));
    return { jobs, bytes: store.jobs.bytes, fileBytes: store.extent.fileBytes };
  },
};

requireSameRelease();
serveCalls<ArchiveCalls, PlainStoreError>(handlers, {
  encodeError: (cause, method) =>
    plainError(failureOf(cause, `The archive failed to execute "${method}"`)),
  // A result that is a buffer, or has one in `bytes`, owns it. Buffers made by the driver lie deeper and are copied.
  transfer(result) {
    const bytes = result instanceof Object && "bytes" in result ? result.bytes : result;
    return bytes instanceof Uint8Array ? [bytes.buffer as ArrayBuffer] : [];
  },
});

const notify: (notice: ArchiveNotice) => void = notifyParent;

function open(options: ArchiveOptions) {
  const connection = openArchiveConnection(options);
  try {
    if (options.takeBack) takeBack(connection, options.takeBack);
    const store = new ArchiveStore(connection);
    store.regroupErrors();
    const { reads, jobs } = store;
    const ends = new EndsCache(reads, yieldToOthers);
    const lists = new JobLists(connection, jobs.hashes, yieldToOthers);
    const callers = new CallerIndex(connection, jobs.hashes, yieldToOthers);
    const lacks = store.lacks();
    database = { store, reads, ends, callers, lists };
    pause()
      .then(withAllJobs)
      .catch(() => {
        // The archive was closed, or has reported a failure. The next list or pruning does the rest.
      });
    eraseSoon();
    return {
      watermark: store.added,
      lacks,
      extent: store.extent,
      failingTasks: store.tasks.failing,
    };
  } catch (cause) {
    closeArchiveConnection(connection);
    throw cause;
  }
}

// ── writing ──────────────────────────────────────────────────────────────────────────────

function accept(piece: Pending): void {
  pending.push(piece);
  if ("bytes" in piece) pendingBytes += sizeOf(piece);
  if (failure || !tryWrite(() => write(requireDatabase().store, piece))) return;
  const { uncommitted, tasks } = requireDatabase().store;
  const isQuiet = uncommitted < quietBatchesMax && !tasks.hasNews;
  if (pendingBytes >= commitBytes) commit();
  else commitSoon(isQuiet ? quietCommitGapMs : commitGapMs);
  eraseSoon();
}

function flush(): void {
  commit();
  if (failure) throw failure;
}

/** Schedules a commit for `gapMs` after the last one, unless an earlier one is scheduled. */
function commitSoon(gapMs: number): void {
  const now = performance.now();
  const ms = Math.max(commitMs, committedAt + gapMs - now);
  const at = now + ms;
  if (timer && timerAt <= at) return;
  clearTimeout(timer);
  timer = setTimeout(commit, ms);
  timerAt = at;
}

function write(store: ArchiveStore, piece: Pending): void {
  if ("skip" in piece) return store.skip(piece.skip);
  if ("backlogs" in piece) return store.sampleBacklogs(piece.wall, piece.backlogs, piece.ofQueues);
  for (const added of new PackReader(piece, specs).batches()) store.add(added);
}

function commit(): void {
  const store = database?.store;
  if (failure || !store) return;
  clearTimeout(timer);
  timer = undefined;
  if (tryWrite(() => store.commit())) committed(store);
}

function committed(store: ArchiveStore): void {
  const known = { watermark: store.added, extent: store.extent, failingTasks: store.tasks.failing };
  notify({ kind: "committed", ...known, bytes: pendingBytes });
  committedSpecs = [...specs];
  committedAt = performance.now();
  pending = [];
  pendingBytes = 0;
}

/** Runs a write. If it fails, rolls back to the last commit and returns false. */
function tryWrite(step: () => void): boolean {
  try {
    step();
    return true;
  } catch (cause) {
    const found = failureOf(cause, "The archive cannot be written");
    setFailure(found);
    try {
      database?.store.rollBack();
      database?.ends.drop();
      clearTimeout(timer);
      timer = found.fault === "full" ? setTimeout(retry, retryMs) : undefined;
    } catch (error) {
      setFailure(failureOf(error, "The archive cannot be rolled back"));
    }
    return false;
  }
}

/** Writes everything that is pending again after the disk was full. */
function retry(): void {
  timer = undefined;
  const store = database?.store;
  if (!store) return;
  failure = undefined;
  specs = [...committedSpecs];
  const done = tryWrite(() => {
    for (const piece of pending) write(store, piece);
    store.commit();
  });
  if (!done) return;
  reported = undefined;
  notify({ kind: "failure", failure: undefined });
  committed(store);
}

function failureOf(cause: unknown, what: string): StoreError {
  return archiveFailure(cause, what, database?.store.connection.path ?? "");
}

function setFailure(found: StoreError): void {
  const isNew = reported !== found.fault;
  failure = found;
  reported = found.fault;
  if (isNew) notify({ kind: "failure", failure: plainError(found) });
}

// ── reading ──────────────────────────────────────────────────────────────────────────────

function requireDatabase(): Database {
  if (!database) {
    throw new StoreError("closed", {
      what: "The archive is not open",
      why: "it was closed, or never opened",
      todo: "Open it first",
    });
  }
  return database;
}

/** Throws while there is failure, because a read would miss the batches that were rolled back. */
function readable(): Database {
  const found = requireDatabase();
  if (failure) throw failure;
  return found;
}

async function yieldToOthers(): Promise<void> {
  await pause();
  readable();
}

/** Rows are buffered until a commit, so a read that searches tables writes them first. */
function withJobsWritten(): Database {
  const { store } = readable();
  mustWrite(() => {
    store.jobs.flush();
    store.activity.flush();
  });
  return requireDatabase();
}

/** Lists and pruning need a narrow row for every job, so they first finish creating the narrow rows of old jobs. */
async function withAllJobs(): Promise<Database> {
  const { jobs } = readable().store;
  if (jobs.lacksOld) await inSlices(() => jobs.indexOld(sliceRows));
  return withJobsWritten();
}

function mustWrite(step: () => void): void {
  if (!tryWrite(step)) throw failure ?? new TypeError("a write failed without setting `failure`");
}

/** Repeats a short write until it returns false. */
async function inSlices(step: () => boolean): Promise<void> {
  for (let more = true; ; await pause()) {
    const { store } = readable();
    const until = performance.now() + sliceMs;
    mustWrite(() => {
      do more = step();
      while (more && performance.now() < until);
    });
    if (!store.idle) commitSoon(commitGapMs);
    if (!more) return;
  }
}

// ── pruning ──────────────────────────────────────────────────────────────────────────────

async function prune(query: PruneQuery): Promise<Pruned> {
  const { store, ends } = await withAllJobs();
  const { jobs, timeline } = store;
  const pruned = { jobs: 0, bytes: 0 };
  let after: Pruning["after"] = [0, 0];
  await inSlices(() => {
    if (clearSlice(store)) return true;
    const before = jobs.bytes;
    const slice: Pruning = {
      after,
      count: sliceJobs,
      isNeeded: (job) => isNeeded(store, job),
    };
    const { gone, last } = jobs.prune(query, slice);
    after = last ?? after;
    for (const job of gone) ends.drop(job);
    pruned.jobs += gone.length;
    pruned.bytes += before - jobs.bytes;
    return last !== undefined;
  });
  await inSlices(() => jobs.hashes.sweepSlice());
  const { rowsMax } = query;
  if (rowsMax !== undefined) {
    await inSlices(() => {
      store.begin();
      return timeline.pruneSlice(rowsMax, sliceRows);
    });
  }
  await shrink(query.compacts ? 0 : undefined);
  eraseSoon();
  return pruned;
}

function isNeeded(store: ArchiveStore, job: number, by?: number): boolean {
  const invokers = (child: string) => store.steps.invokers(child);
  return isNeededChild({ row: rowsOf(store), invokers }, job, by);
}

function rowsOf({ jobs }: ArchiveStore) {
  return (ref: number | string) =>
    (typeof ref === "number" ? jobs.byNumber(ref) : jobs.byPrefix(ref))[0];
}

function clearSlice(store: ArchiveStore): boolean {
  return store.eraser.overwriting(() => store.clearSlice(sliceRows));
}

/** Returns free pages to the file system, outside the transaction that adds batches. */
async function shrink(unusedShare: number | undefined): Promise<void> {
  while (readable().store.isSparse(slicePages, unusedShare)) {
    flush();
    requireDatabase().store.shrinkSlice(slicePages);
    await pause();
  }
}

// ── erasing ──────────────────────────────────────────────────────────────────────────────

/** A sweep rests ten times as long as it ran, so that constant deletions do not keep the disk busy. */
const restPerSliceMs = 10 * commitGapMs;
let isErasing = false;

function eraseSoon(): void {
  if (isErasing || !database?.store.eraser.isWanted) return;
  isErasing = true;
  erase(database.store)
    .catch(() => {
      // The archive was closed, or has reported a failure. The next pruning begins again.
    })
    .finally(() => (isErasing = false));
}

async function erase(store: ArchiveStore): Promise<void> {
  const { eraser } = store;
  while (eraser.isWanted) {
    await pause();
    await inSlices(() => clearSlice(store));
    eraser.beginSweep();
    let slices = 0;
    for (let more = true; more; slices++) {
      // Each slice needs a commit, so slices run no more often than commits do.
      do await sleep(commitGapMs);
      while (eraser.isHeld);
      readable();
      flush();
      mustWrite(() => (more = eraser.sweepSlice()));
    }
    flush();
    await sleep((slices - 1) * restPerSliceMs);
  }
}
