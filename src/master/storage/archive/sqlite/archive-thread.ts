// The archive's thread. It owns the database, serves reads, and decides when to commit.
//
// - Batches stay in memory until they are committed, so a full disk loses nothing. The transaction is rolled
//   back and retried until there is space.
// - Any other write failure stops the archive, because the disk's contents are unknown until the file is
//   reopened (J5). Later calls are rejected with the reason.
// - Pruning works in slices and handles other messages in between.

import { setImmediate as pause } from "node:timers/promises";
import { notifyParent, serveCalls, type ThreadHandlers } from "../../../../lib/thread-calls.ts";
import { endReasons } from "../../../../protocol/model.ts";
import { encodeOutcomes } from "../../../../protocol/outcome-block.ts";
import { EndsCache } from "../pictures/ends-cache.ts";
import { taskStreamPicture } from "../pictures/task-stream.ts";
import type { PlainStoreError } from "../../store-error.ts";
import { archiveTrouble, openArchiveConnection, type ArchiveOptions } from "./connection.ts";
import { ArchiveStore } from "./store.ts";
import { TaskReads } from "./task-reads.ts";
import { readAll } from "./wire.ts";
import type { IndexRange, PruneQuery, Pruned } from "../archive.ts";
import { fewInOrder, inOrder } from "../pictures/ended-in-order.ts";
import { codesPicture, errorsOf } from "../pictures/codes-and-errors.ts";
import { takeBack } from "./take-back.ts";
import { plainError, StoreError } from "../../store-error.ts";
import type { ArchiveCalls, ArchiveNotice } from "./wire.ts";

const commitMs = 100;
const commitBytes = 4 * 1024 * 1024;
/** Batches without events only move the watermark, which does not need ten fsyncs a second. */
const idleCommitMs = 2_000;
const retryMs = 500;
/** A slice of pruning takes a few milliseconds, even with blocks of a megabyte. */
const sliceRows = 64;
const slicePages = 64;

type Pending = { readonly bytes: Uint8Array } | { readonly skip: IndexRange };

interface Database {
  readonly store: ArchiveStore;
  readonly reads: TaskReads;
  readonly ends: EndsCache;
}

let database: Database | undefined;
/** Everything that was added but is not committed yet. */
let pending: Pending[] = [];
let pendingBytes = 0;
let timer: NodeJS.Timeout | undefined;
let timerAt = 0;
let trouble: StoreError | undefined;
/** The trouble that was last reported, so that a failed retry is not reported again. */
let reported: StoreError["trouble"] | undefined;

const handlers: ThreadHandlers<ArchiveCalls> = {
  open,
  add: (bytes) => accept({ bytes }),
  skip: (range) => accept({ skip: range }),
  flush,
  prune,
  copyTo(path) {
    // VACUUM cannot run inside a transaction. Batches that arrive meanwhile wait.
    flush();
    opened().store.connection.db.prepare("VACUUM INTO ?").run(path);
  },
  close() {
    commit();
    clearTimeout(timer);
    database?.store.connection.db.close();
    database = undefined;
  },

  blocks: (job, after, bytesMax) => readable().reads.blocks(job, after, bytesMax),
  results(job, query) {
    const { items, missing, next } = readable().reads.results(job, query);
    return { bytes: encodeOutcomes(items), missing, next };
  },
  task: (job, task) => readable().reads.task(job, task),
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
  ranTasks: (job, tasks) => readable().reads.ranTasks(job, tasks),
  stream: (job, query) => readable().ends.draw(job, () => taskStreamPicture(query)),
  codes: (job, count) => readable().ends.draw(job, () => codesPicture(count)),
  errors: (job, lookMax) => errorsOf(readable().reads.failures(job), lookMax),
  timelineAfter(after, limit) {
    const { timeline, added } = readable().store;
    return timeline.after(after, limit, added);
  },
  timeline: (query) => readable().store.timeline.page(query),
  endedAttempts: (query) => readable().reads.endedAttempts(query),
  job(ref) {
    const { jobs } = withJobsWritten();
    return typeof ref === "number" ? jobs.byNumber(ref) : jobs.byPrefix(ref);
  },
  jobs: (query) => withJobsWritten().jobs.page(query),
  usage() {
    const store = withJobsWritten();
    return { jobs: store.jobCount(), bytes: store.jobs.bytes, fileBytes: store.fileBytes() };
  },
};

serveCalls<ArchiveCalls, PlainStoreError>(handlers, {
  encodeError: (cause, method) =>
    plainError(troubleOf(cause, `The archive cannot answer "${method}"`)),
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
    const reads = new TaskReads(connection);
    const ends = new EndsCache(reads, async () => {
      await pause();
      readable();
    });
    const lacks = store.lacks();
    database = { store, reads, ends };
    return { watermark: store.added, lacks };
  } catch (cause) {
    connection.db.close();
    throw cause;
  }
}

// ── writing ──────────────────────────────────────────────────────────────────────────────

function accept(piece: Pending): void {
  pending.push(piece);
  if ("bytes" in piece) pendingBytes += piece.bytes.length;
  if (trouble || !tryWrite(() => write(opened().store, piece))) return;
  if (pendingBytes >= commitBytes) commit();
  else commitWithin(opened().store.idle ? idleCommitMs : commitMs);
}

function flush(): void {
  commit();
  if (trouble) throw trouble;
}

function commitWithin(ms: number): void {
  const at = performance.now() + ms;
  if (timer && timerAt <= at) return;
  clearTimeout(timer);
  timer = setTimeout(commit, ms);
  timerAt = at;
}

function write(store: ArchiveStore, piece: Pending): void {
  if ("skip" in piece) return store.skip(piece.skip);
  for (const added of readAll(piece.bytes)) store.add(added);
}

function commit(): void {
  const store = database?.store;
  if (trouble || !store) return;
  clearTimeout(timer);
  timer = undefined;
  if (tryWrite(() => store.commit())) committed(store);
}

function committed(store: ArchiveStore): void {
  notify({ kind: "committed", watermark: store.added, bytes: pendingBytes });
  pending = [];
  pendingBytes = 0;
}

/** Runs a write. If it fails, rolls back to the last commit and returns false. */
function tryWrite(step: () => void): boolean {
  try {
    step();
    return true;
  } catch (cause) {
    const found = troubleOf(cause, "The archive cannot be written");
    setTrouble(found);
    try {
      database?.store.rollBack();
      database?.ends.drop();
      clearTimeout(timer);
      timer = found.trouble === "full" ? setTimeout(retry, retryMs) : undefined;
    } catch (error) {
      setTrouble(troubleOf(error, "The archive cannot be rolled back"));
    }
    return false;
  }
}

/** Writes everything that is pending again after the disk was full. */
function retry(): void {
  timer = undefined;
  const store = database?.store;
  if (!store) return;
  trouble = undefined;
  const done = tryWrite(() => {
    for (const piece of pending) write(store, piece);
    store.commit();
  });
  if (!done) return;
  reported = undefined;
  notify({ kind: "trouble", trouble: undefined });
  committed(store);
}

function troubleOf(cause: unknown, what: string): StoreError {
  return archiveTrouble(cause, what, database?.store.connection.path ?? "");
}

function setTrouble(found: StoreError): void {
  const isNew = reported !== found.trouble;
  trouble = found;
  reported = found.trouble;
  if (isNew) notify({ kind: "trouble", trouble: plainError(found) });
}

// ── reading ──────────────────────────────────────────────────────────────────────────────

function opened(): Database {
  if (!database) {
    throw new StoreError("closed", {
      what: "The archive is not open",
      why: "it was closed, or never opened",
      todo: "Open it first",
    });
  }
  return database;
}

/** Throws while there is trouble, because a read would miss the batches that were rolled back. */
function readable(): Database {
  const found = opened();
  if (trouble) throw trouble;
  return found;
}

/** Job rows are buffered until a commit, so a read writes them first. */
function withJobsWritten(): ArchiveStore {
  const { store } = readable();
  if (!tryWrite(() => store.jobs.flush())) throw failed();
  return store;
}

function failed(): Error {
  return trouble ?? new TypeError("a write failed without setting `trouble`");
}

// ── pruning ──────────────────────────────────────────────────────────────────────────────

async function prune(query: PruneQuery): Promise<Pruned> {
  let jobs = 0;
  let bytes = 0;
  for (;;) {
    const store = readable().store;
    const oldest = store.jobs.oldestRetired();
    if (!oldest) break;
    const old = query.endedBefore !== undefined && oldest.ended < query.endedBefore;
    const much = query.bytesMax !== undefined && store.jobs.bytes > query.bytesMax;
    // A half-pruned job is already hidden, so always finish it.
    if (!oldest.half && !old && !much) break;
    let done = false;
    const slice = () => {
      store.begin();
      store.jobs.hide(oldest.number);
      database?.ends.drop(oldest.number);
      done = store.removeSlice(oldest.number, sliceRows);
      if (done) store.jobs.remove(oldest.number, oldest.bytes);
    };
    if (!tryWrite(slice)) throw failed();
    commitWithin(commitMs);
    if (done) {
      jobs += 1;
      bytes += oldest.bytes;
    }
    await pause();
  }
  if (query.rowsMax !== undefined) await pruneRows(query.rowsMax);
  await shrink();
  return { jobs, bytes };
}

async function pruneRows(rowsMax: number): Promise<void> {
  for (let more = true; more;) {
    const store = readable().store;
    const slice = () => {
      store.begin();
      more = store.timeline.pruneSlice(rowsMax, sliceRows);
    };
    if (!tryWrite(slice)) throw failed();
    commitWithin(commitMs);
    await pause();
  }
}

/** Returns free pages to the file system, outside the transaction that adds batches. */
async function shrink(): Promise<void> {
  for (;;) {
    readable();
    commit();
    if (trouble || !opened().store.shrinkSlice(slicePages)) return;
    await pause();
  }
}
