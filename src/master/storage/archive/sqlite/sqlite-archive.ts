// The main thread's side of the archive, which runs SQLite in a thread of its own. This file starts the
// thread, encodes added batches, and tracks the watermark and the queued bytes. archive.ts has the contract.

import { mkdirSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import type { JobSettings } from "../../../../core/state.ts";
import { gathered } from "../../../../lib/gathered.ts";
import { ThreadCaller, type ArgsOf, type ResultOf } from "../../../../lib/thread-calls.ts";
import { startThread } from "../../../../lib/thread.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { decodeOutcomes, outcomeItem } from "../../../../protocol/outcome-block.ts";
import type { Archive, ArchiveEvent, IndexRange, ResultsPage, ResultsQuery } from "../archive.ts";
import { isNewIndex, type JobsQuery } from "../archive.ts";
import { install, type StagedFiles } from "../../install.ts";
import { describeCause, fromPlain, StoreError, type PlainStoreError } from "../../store-error.ts";
import type { ArchiveOptions } from "./connection.ts";
import { PackWriter, sizeOf, type ArchiveCalls, type ArchiveNotice } from "./wire.ts";
import type { GatheredRead } from "./wire.ts";
import type { CallerRef } from "../../../../protocol/apps/caller-id.ts";
import { IdleSamples } from "../named/idle-samples.ts";
import type { JobHead } from "../job-head.ts";
import { specAndMarks } from "../job-json.ts";
import type { PlainFailure } from "../plain-failure.ts";
import { IdFilter } from "../id-filter.ts";

/** An archive that can be copied and replaced. */
export interface ArchiveFile extends Archive {
  copyTo(path: string): Promise<void>;
  /**
   * Installs a closed archive in place of this one, atomically with the `others` in its folder, and continues with
   * it. Nothing may be added meanwhile. This archive stays if the new one cannot be opened.
   */
  replaceWith(path: string, others?: StagedFiles): Promise<void>;
}

export function openArchive(options: ArchiveOptions): Promise<ArchiveFile> {
  return startArchive(options);
}

/** Throws unless the file is an archive of this journal that this version can open. */
export async function inspectArchive(
  options: ArchiveOptions,
): Promise<Pick<Archive, "added" | "lacks">> {
  await using archive = await startArchive(options);
  return { added: archive.added, lacks: archive.lacks };
}

async function startArchive(options: ArchiveOptions): Promise<SqliteArchive> {
  const path = resolve(options.path);
  mkdirSync(dirname(path), { recursive: true });
  const archive = new SqliteArchive({ path, journalId: options.journalId });
  try {
    await archive.open({ ...options, path });
    return archive;
  } catch (error) {
    await archive[Symbol.asyncDispose]();
    throw error;
  }
}

/** The buffer is sent to the thread as soon as it reaches this size. */
const packBytesMax = 1024 * 1024;
/** It is also sent at this many batches and events, because a read waits until the thread has inserted them. */
const packItemsMax = 512;
/** A smaller buffer waits this long for more, because waking the thread costs more than a small batch. */
const gatherMs = 1_000;

/** The jobs of a part take several messages, so that this thread works on one while the archive's reads the next. */
const readsPerMessage = 128;

class SqliteArchive implements ArchiveFile {
  readonly #file: ArchiveOptions;
  #thread = this.#start();
  readonly #onWatermark = new Set<(watermark: number) => void>();
  readonly #onFailure = new Set<(failure: StoreError | undefined) => void>();
  #packed = new PackWriter();
  #packedItems = 0;
  #ids = new IdFilter(() => this.#call("idFilter"));
  readonly #samples = new IdleSamples((sample) => {
    // Samples must not pile up while the disk is full, and a missing one only leaves a dip in a chart.
    if (!this.failure && !this.#replacing) this.#thread.send("sampleBacklogs", sample);
  });
  #sending: NodeJS.Timeout | undefined;
  #sentBytes = 0;
  /** Most failed jobs in a row have the same kind. */
  #lastKind: { readonly text: string; readonly settings: JobSettings } | undefined;
  #closing: Promise<void> | undefined;
  #replacing: Promise<void> | undefined;
  #copying: Promise<void> | undefined;
  lacks: readonly IndexRange[] = [];
  added = 0;
  watermark = 0;
  extent = { bytes: 0, unretiredBytes: 0, fileBytes: 0, usedBytes: 0, prunedUntil: 0 };
  failingTasks: Archive["failingTasks"] = [];
  failure: StoreError | undefined;

  readonly blocks = this.#remote("blocks");
  readonly task = this.#gathered("task");
  readonly facts = this.#remote("facts");
  readonly use = this.#remote("use");
  readonly cached = this.#remote("cached");
  readonly steps = this.#gathered("steps");
  readonly steppedTasks = this.#gathered("steppedTasks");
  readonly neededChildren = this.#remote("neededChildren");
  readonly inputs = this.#gathered("inputs");
  readonly endedTasks = this.#gathered("endedTasks");
  readonly endedInOrder = this.#gathered("endedInOrder");
  readonly taskOutcomes = this.#remote("taskOutcomes");
  readonly ranTasks = this.#remote("ranTasks");
  readonly stream = this.#remote("stream");
  readonly codes = this.#remote("codes");
  readonly errors = this.#remote("errors");
  readonly timelineAfter = this.#remote("timelineAfter");
  readonly timeline = this.#remote("timeline");
  readonly endedAttempts = this.#remote("endedAttempts");
  readonly job = this.#gathered("job");
  readonly jobs = this.#remote("jobs");
  readonly #headJson = this.#gathered("jobHead");
  readonly mayBeLinked = this.#gathered("mayBeLinked");
  readonly sharesCallerId = this.#gathered("sharesCallerId");
  readonly isPlainFailure = this.#gathered("isPlainFailure");
  readonly #plainRow = this.#gathered("plainFailure");
  readonly jobRows = this.#remote("jobRows");
  readonly tenantJobs = this.#remote("tenantJobs");
  readonly callerJobs = this.#remote("callerJobs");
  readonly endedBy = this.#remote("endedBy");
  readonly jobCounts = this.#remote("jobCounts");
  readonly jobPreviews = this.#remote("jobPreviews");
  readonly jobErrors = this.#remote("jobErrors");
  readonly queueActivity = this.#remote("queueActivity");
  readonly taskActivity = this.#remote("taskActivity");
  readonly usage = this.#remote("usage");
  readonly flush = this.#remote("flush");
  readonly prune = this.#remote("prune");

  constructor(file: ArchiveOptions) {
    this.#file = file;
  }

  #start(): ThreadCaller<ArchiveCalls, PlainStoreError, ArchiveNotice> {
    const url = new URL("./archive-thread.ts", import.meta.url);
    const thread = startThread(url, { name: "archive" });
    return new ThreadCaller(thread, {
      decodeError: fromPlain,
      onNotice: (notice) => this.#receive(notice),
      onDeath: (cause) => this.#die(cause),
    });
  }

  async open(options: ArchiveOptions): Promise<void> {
    const { watermark, lacks, extent, failingTasks } = await this.#thread.call("open", options);
    this.added = this.watermark = watermark;
    this.lacks = lacks;
    this.extent = extent;
    this.failingTasks = failingTasks;
  }

  copyTo(path: string): Promise<void> {
    const copied = this.#copy(path);
    this.#copying = Promise.allSettled([this.#copying, copied]).then(() => {});
    return copied;
  }

  async #copy(path: string): Promise<void> {
    await this.#call("copyStill", path);
    await using copy = await startArchive({ ...this.#file, path });
    await copy.#call("finishCopy");
  }

  replaceWith(path: string, others: StagedFiles = {}): Promise<void> {
    this.#send();
    const replaced = this.#replace(path, others).finally(() => (this.#replacing = undefined));
    this.#replacing = replaced.catch(() => {}); // The caller gets the error.
    return replaced;
  }

  /** Starts a new thread, because the old one may be in the middle of a long read, a pruning or a sweep. */
  async #replace(from: string, others: StagedFiles): Promise<void> {
    const { path } = this.#file;
    await inspectArchive({ ...this.#file, path: from });
    await install(dirname(path), { [basename(path)]: from, ...others }, async (move) => {
      await this.#close();
      try {
        await move();
        this.#thread = this.#start();
        this.#packed = new PackWriter();
        this.#ids = new IdFilter(() => this.#call("idFilter"));
        this.#sentBytes = 0;
        await this.open(this.#file);
      } catch (cause) {
        this.#setFailure(notReplaced(cause));
        throw cause;
      }
    });
    if (this.failure) this.#setFailure(undefined);
  }

  get queuedBytes(): number {
    return this.#sentBytes + this.#packed.size;
  }

  add(index: number, wall: number, events: readonly ArchiveEvent[]): void {
    if (!isNewIndex(this.added, index)) return;
    this.added = index;
    if (!this.#isDead()) this.#packed.add({ index, wall, events });
    for (const event of events) {
      // A job that began in a skipped batch gets its row at its end.
      const hasRow = event.kind === "job" || (event.kind === "jobEnded" && this.lacks.length > 0);
      if (hasRow && event.facts.caller) this.#ids.add(event.facts.caller);
    }
    if (this.#isDead()) return;
    this.#packedItems += 1 + events.length;
    if (this.#packed.size >= packBytesMax || this.#packedItems >= packItemsMax) this.#send();
    else this.#sending ??= setTimeout(() => this.#send(), gatherMs);
  }

  mayHave(caller: CallerRef): boolean {
    return this.#ids.mayHave(caller);
  }

  deferIdFilter(): Disposable {
    return this.#ids.defer();
  }

  skipTo(index: number): void {
    if (index <= this.added) return;
    const range = { first: this.added + 1, last: index };
    this.#send();
    this.added = index;
    this.lacks = [...this.lacks, range];
    if (!this.#isDead()) this.#thread.send("skip", [range]);
  }

  sampleBacklogs(...sample: Parameters<Archive["sampleBacklogs"]>): void {
    if (this.#closing) return;
    this.#send();
    this.#samples.add(this.added, sample);
  }

  /** Any failure but a full disk requires reopening the archive. Batches added until then are dropped. */
  #isDead(): boolean {
    return this.failure !== undefined && this.failure.fault !== "full";
  }

  #send(): void {
    clearTimeout(this.#sending);
    this.#sending = undefined;
    this.#packedItems = 0;
    if (this.#packed.size === 0) return;
    const pack = this.#packed.take();
    this.#sentBytes += sizeOf(pack);
    this.#thread.send("add", [pack], [pack.bytes.buffer as ArrayBuffer]);
  }

  /** Returns a method that forwards to the thread's handler of the same name. */
  #remote<K extends keyof ArchiveCalls>(method: K) {
    return (...args: ArgsOf<ArchiveCalls[K]>) => this.#call(method, ...args);
  }

  /** A bulk change makes the same read for each job of a part, and a message costs more than such a read. */
  #gathered<K extends GatheredRead>(read: K) {
    const call = gathered(
      (calls: readonly ArgsOf<ArchiveCalls[K]>[]) => this.#call("each", read, calls),
      readsPerMessage,
    );
    // The thread has called the handler of that name.
    return (...args: ArgsOf<ArchiveCalls[K]>) => call(args) as Promise<ResultOf<ArchiveCalls[K]>>;
  }

  #call<K extends keyof ArchiveCalls>(
    method: K,
    ...args: ArgsOf<ArchiveCalls[K]>
  ): Promise<ResultOf<ArchiveCalls[K]>> {
    if (this.#replacing) return this.#replacing.then(() => this.#call(method, ...args));
    if (this.#isDead()) return Promise.reject(this.failure);
    this.#send(); // A read must see everything that was added before it.
    if (method === "taskActivity" || method === "queueActivity") this.#samples.flush();
    return this.#thread.call(method, ...args);
  }

  #receive(notice: ArchiveNotice): void {
    if (notice.kind === "failure") {
      return this.#setFailure(notice.failure && fromPlain(notice.failure));
    }
    this.#sentBytes -= notice.bytes;
    this.extent = notice.extent;
    this.failingTasks = notice.failingTasks;
    if (notice.watermark <= this.watermark) return;
    this.watermark = notice.watermark;
    for (const listener of this.#onWatermark) listener(this.watermark);
  }

  #setFailure(failure: StoreError | undefined): void {
    this.failure = failure;
    for (const listener of this.#onFailure) listener(failure);
  }

  #die(cause: Error): Error {
    if (this.#replacing) {
      return new SkeinError("overloaded", "This master is replacing its archive.");
    }
    const why = this.#closing ? closed() : threadGone(cause);
    if (!this.#closing && !this.#isDead()) this.#setFailure(why);
    this.failure ??= why;
    return why;
  }

  onWatermark(listener: (watermark: number) => void): () => void {
    this.#onWatermark.add(listener);
    return () => this.#onWatermark.delete(listener);
  }

  onFailure(listener: (failure: StoreError | undefined) => void): () => void {
    this.#onFailure.add(listener);
    return () => this.#onFailure.delete(listener);
  }

  async results(job: number, query: ResultsQuery): Promise<ResultsPage> {
    const { bytes, missing, next } = await this.#call("results", job, query);
    const columns = decodeOutcomes(bytes);
    const items = Array.from({ length: columns.count }, (_, i) => outcomeItem(columns, i));
    return { items, missing, next };
  }

  async jobHead(ref: number | string): Promise<JobHead | undefined> {
    const json = await this.#headJson(ref);
    return json === undefined ? undefined : (JSON.parse(json) as JobHead); // the thread wrote it
  }

  async jobHeads(query: JobsQuery): Promise<readonly JobHead[]> {
    return JSON.parse(await this.#call("jobHeads", query)) as JobHead[]; // the thread wrote it
  }

  async plainFailure(number: number): Promise<PlainFailure | undefined> {
    const row = await this.#plainRow(number);
    if (!row) return undefined;
    const [id, kind, own, labels, input] = row;
    if (this.#lastKind?.text !== kind)
      this.#lastKind = { text: kind, settings: JSON.parse(kind) as JobSettings }; // it is a kind's key
    const { spec, callerId } = specAndMarks(this.#lastKind.settings, { own, labels });
    const job = { id, number, task: spec.task, tasks: 1, state: "failed", spec } as const;
    return { job: callerId === undefined ? job : Object.assign(job, { callerId }), input };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing ??= this.#replacing?.then(() => this.#close()) ?? this.#close();
    await this.#closing;
    // A copy is checked in a thread of its own. If the process exited meanwhile, the driver would abort it.
    await this.#copying;
  }

  async #close(): Promise<void> {
    this.#send();
    this.#samples.flush();
    await this.#thread.call("close").catch(() => {
      // The archive is already dead or never opened, so only the thread is left to stop.
    });
    await this.#thread[Symbol.asyncDispose]();
  }
}

function closed(): StoreError {
  return new StoreError("closed", {
    what: "The archive is closed",
    why: "its master is stopping",
    todo: "Query another master, or retry after this one restarts",
  });
}

function notReplaced(cause: unknown): StoreError {
  return new StoreError("failed", {
    what: "The archive cannot be replaced",
    why: describeCause(cause),
    todo: "Check this master's disk, then restart it to complete the replacement",
    cause,
  });
}

function threadGone(cause: Error): StoreError {
  return new StoreError("failed", {
    what: "The archive stopped",
    why: cause.message,
    todo: "Restart this master: the missing data is in the journal",
    cause,
  });
}
