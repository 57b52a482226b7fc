// The reference archive for tests. It uses plain maps and answers every read by a full scan. Committed
// batches stay in a `MemoryArchiveDisk`, and opening a new archive on that disk simulates a restart after a
// crash.

import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import { isInWindow, type TenantJobs, type TenantJobsQuery } from "./tenant-jobs.ts";
import { fieldIs, holds, type Term } from "../../../protocol/filter.ts";
import type { EndState } from "../../../protocol/model.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import {
  archiveLimits,
  isNewIndex,
  type Archive,
  type ArchiveEvent,
  type ArchiveExtent,
  type ArchiveUsage,
  type AddedBatch,
  type IndexRange,
  type JobRow,
  type JobsPage,
  type JobsQuery,
  type Pruned,
  type PruneQuery,
  type TimelinePage,
  type TimelineQuery,
  type TimelineSpan,
  type CallerDetail,
  type CallerJob,
} from "./archive.ts";
import { headOfJson, type JobHead } from "./job-head.ts";
import { bytesOfJob, decodeJob, encodeJob } from "./job-json.ts";
import { firstFailure, jobErrorsOf, previewOf } from "./job-summaries.ts";
import { MemoryFacts } from "./memory-facts.fixture.ts";
import { MemoryOutcomes } from "./memory-outcomes.fixture.ts";
import { amendRow, copied, markSuperseded, valueOf, type Job } from "./memory-rows.fixture.ts";
import { MemoryStepRecords } from "./memory-steps.fixture.ts";
import { MemoryTimeline, MemoryTimelineDisk } from "./memory-timeline.fixture.ts";
import { MemoryTasks } from "./named/memory-tasks.fixture.ts";
import {
  activityOf,
  activitySpans,
  type ActivityQuery,
  type QueueActivity,
} from "./queue-activity.ts";
import { isPlainFailure, type PlainFailure } from "./plain-failure.ts";
import { bytesOfRecords } from "./step-records.ts";
import { noJobs, type JobCounts, type JobErrors, type JobPreview } from "./summary-reads.ts";

export class MemoryArchiveDisk {
  readonly log: (AddedBatch | IndexRange)[] = [];
  readonly pruned = new Set<number>();
  prunedUntil = 0;
  readonly timeline = new MemoryTimelineDisk();
}

export class MemoryArchive extends MemoryTasks implements Archive {
  readonly #disk: MemoryArchiveDisk;
  readonly #autoCommit: boolean;
  readonly #jobs = new Map<number, Job>();
  readonly #happened: { queue: string; wall: number; what: "submitted" | EndState }[] = [];
  readonly #steps = new MemoryStepRecords(() => [...this.#jobs.values()].map(({ row }) => row));
  readonly steps = this.#steps.after;
  readonly steppedTasks = this.#steps.tasks;
  readonly neededChildren = this.#steps.needed;
  readonly #outcomes = new MemoryOutcomes();
  readonly blocks = this.#outcomes.blocks;
  readonly inputs = this.#outcomes.inputs;
  readonly endedTasks = this.#outcomes.endedTasks;
  readonly endedInOrder = this.#outcomes.endedInOrder;
  readonly taskOutcomes = this.#outcomes.taskOutcomes;
  readonly ranTasks = this.#outcomes.ranTasks;
  readonly stream = this.#outcomes.stream;
  readonly codes = this.#outcomes.codes;
  readonly errors = this.#outcomes.errors;
  readonly endedAttempts = this.#outcomes.endedAttempts;
  // Tests replace these two to delay or count reads.
  results = this.#outcomes.results;
  task = this.#outcomes.task;
  readonly #facts = new MemoryFacts();
  readonly facts = this.#facts.of;
  readonly use = this.#facts.use;
  readonly cached = this.#facts.cached;
  readonly #listeners = new Set<(watermark: number) => void>();
  readonly #timeline: MemoryTimeline;
  #uncommitted: (AddedBatch | IndexRange)[] = [];
  lacks: readonly IndexRange[] = [];
  added = 0;
  watermark = 0;
  queuedBytes = 0;
  readonly failure = undefined;

  /** `autoCommit: false`: nothing is durable before `flush` or `commit`. */
  constructor(disk = new MemoryArchiveDisk(), { autoCommit = true } = {}) {
    super();
    this.#disk = disk;
    this.#autoCommit = autoCommit;
    this.#timeline = new MemoryTimeline(disk.timeline, (job) => this.#jobs.get(job)?.row);
    for (const piece of disk.log) this.#apply(piece);
    for (const job of disk.pruned) this.#drop(job);
    this.watermark = this.added;
  }

  add(index: number, wall: number, events: readonly ArchiveEvent[]): void {
    if (!isNewIndex(this.added, index)) return;
    this.#take({ index, wall, events: events.map(copied) });
  }

  skipTo(index: number): void {
    if (index > this.added) this.#take({ first: this.added + 1, last: index });
  }

  #take(piece: AddedBatch | IndexRange): void {
    this.#apply(piece);
    this.#uncommitted.push(piece);
    if (this.#autoCommit) this.commit();
  }

  commit(): void {
    this.#disk.log.push(...this.#uncommitted);
    this.#uncommitted = [];
    if (this.watermark === this.added) return;
    this.watermark = this.added;
    for (const listener of this.#listeners) listener(this.watermark);
  }

  #apply(piece: AddedBatch | IndexRange): void {
    if ("first" in piece) {
      this.lacks = [...this.lacks, piece];
      this.added = piece.last;
      this.#timeline.skipped(piece.last);
      return;
    }
    this.added = piece.index;
    this.#timeline.begin(piece);
    for (const event of piece.events) {
      this.#event(event, piece);
      this.#timeline.event(event);
    }
    this.#timeline.end();
    for (const event of piece.events) {
      if (event.kind !== "deleted") continue;
      this.#timeline.removeJob(this.#jobs.get(event.job)?.row.id);
      markSuperseded(this.#jobs, event.job);
      this.#drop(event.job);
    }
  }

  #event(event: ArchiveEvent, { index, wall }: AddedBatch): void {
    switch (event.kind) {
      case "job": {
        const { job: number, facts } = event;
        const json = encodeJob(number, facts);
        const { id, queue, labels, task, by } = decodeJob(json);
        const fixed = { number, id, queue, labels, task, by, created: facts.created };
        const row = { ...fixed, state: null, ended: null, endedIndex: null, retired: false, json };
        const bytes = bytesOfJob(facts);
        this.#jobs.set(number, { row, facts, bytes });
        this.#happened.push({ queue, wall, what: "submitted" });
        return;
      }
      case "inputs":
        this.#outcomes.addInputs(event);
        return this.#grow(event.job, event.bytes.length);
      case "outcomes":
        this.#outcomes.addBlock({ ...event, index, wall });
        return this.#grow(event.job, event.block.length);
      case "attempt": {
        const { kind: _, isHeld: _isHeld, job, task, ...record } = event;
        this.#outcomes.addAttempt(job, task, { ...record, ended: wall });
        return this.#grow(job, 64 + (event.error?.length ?? 0));
      }
      case "measures":
        return this.countMeasures(wall, event.measures);
      case "steps":
        this.#steps.add(event, wall);
        return this.#grow(event.job, bytesOfRecords(event));
      case "facts": {
        const id = this.#jobs.get(event.job)?.row.id;
        return this.#grow(event.job, this.#facts.add(event, id, wall));
      }
      case "jobEnded": {
        const { state } = event;
        const json = encodeJob(event.job, event.facts);
        const job = this.#jobs.get(event.job);
        if (!job) return;
        if (state === "failed") job.error = firstFailure(this.#outcomes.blocksOf(event.job))?.group;
        this.#happened.push({ queue: job.row.queue, wall, what: state });
        job.row = { ...job.row, state, json, ended: wall, endedIndex: index };
        return;
      }
      case "retried":
      case "replaced":
      case "idReused":
      case "cancelledLate":
      case "closedLate":
      case "retired":
        return amendRow(this.#jobs, event);
      case "deleted":
        return; // `#apply` removes the job.
      case "note":
        return; // A note only becomes a timeline row.
      default:
        event satisfies never;
    }
  }

  #grow(number: number, bytes: number): void {
    const job = this.#jobs.get(number);
    if (job) job.bytes += bytes;
  }

  async flush(): Promise<void> {
    this.commit();
  }

  async timelineAfter(after: Position, limit: number): Promise<TimelineSpan> {
    return this.#timeline.after(after, limit, this.added);
  }

  async timeline(query: TimelineQuery): Promise<TimelinePage> {
    return this.#timeline.page(query);
  }

  async job(ref: number | string): Promise<readonly JobRow[]> {
    return [...this.#jobs.values()]
      .map(({ row }) => row)
      .filter((row) => (typeof ref === "number" ? row.number === ref : row.id.startsWith(ref)))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
      .slice(0, archiveLimits.jobsMatchedMax);
  }

  async jobs(query: JobsQuery): Promise<JobsPage> {
    return this.#page(query);
  }

  #page({ limit, order, beyond, states, terms }: JobsQuery): JobsPage {
    const rows = [...this.#jobs.values()]
      .map(({ row }) => row)
      .filter((row) => states === undefined || states.includes(row.state ?? "unfinished"))
      .filter((row) =>
        holds(terms, (field) => (field === "error" ? this.#errorOf(row) : valueOf(row, field))),
      )
      .sort((a, b) => (order === "newest" ? b.number - a.number : a.number - b.number));
    const sign = order === "newest" ? -1 : 1;
    const rest = rows.filter(({ number }) => beyond === undefined || (number - beyond) * sign > 0);
    return { items: rest.slice(0, limit), total: rows.length };
  }

  async jobHead(ref: number | string): Promise<JobHead | undefined> {
    const [row] = await this.job(ref);
    return row && this.#headOf(row);
  }

  async jobHeads(query: JobsQuery): Promise<JobHead[]> {
    return this.#page(query).items.map((row) => this.#headOf(row));
  }

  #headOf({ number, json }: JobRow): JobHead {
    return headOfJson(decodeJob(json), this.#jobs.get(number)?.bytes);
  }

  async mayBeLinked(_job: number, id: string): Promise<boolean> {
    const links = ["parent", "undoOf", "retryOf"];
    return this.#jobs.values().some(({ row }) => links.some((link) => valueOf(row, link) === id));
  }

  async sharesCallerId(job: number, caller: CallerRef): Promise<boolean> {
    return this.#jobsWith(caller).some((other) => other !== job);
  }

  #jobsWith({ task, id }: CallerRef) {
    return this.#jobs
      .values()
      .filter(({ row }) => row.task === task && valueOf(row, "callerId") === id)
      .map(({ row }) => row.number);
  }

  async isPlainFailure(job: number): Promise<boolean> {
    const row = this.#jobs.get(job)?.row;
    const [stepped, { outcome }] = await Promise.all([
      this.#steps.tasks(job),
      this.#outcomes.task(job, 0),
    ]);
    const task = { hasRecords: () => stepped.length > 0, code: () => outcome?.code };
    return row !== undefined && isPlainFailure(this.#headOf(row), task);
  }

  async plainFailure(job: number): Promise<PlainFailure | undefined> {
    const row = this.#jobs.get(job)?.row;
    const [isPlain, { count, bytes }] = await Promise.all([
      this.isPlainFailure(job),
      this.#outcomes.inputs(job, 0, 1),
    ]);
    return row && isPlain && count === 1 ? { job: decodeJob(row.json), input: bytes } : undefined;
  }

  async jobRows(jobs: readonly number[]): Promise<JobRow[]> {
    return jobs.flatMap((job) => this.#jobs.get(job)?.row ?? []);
  }

  async tenantJobs({ tenant, app, window, beyond, limit }: TenantJobsQuery): Promise<TenantJobs> {
    const terms = [fieldIs("tenant", tenant), ...(app === undefined ? [] : [fieldIs("app", app)])];
    const { items } = await this.jobs({ terms, limit, beyond, order: "oldest" });
    const jobs = items
      .filter((row) => isInWindow(row, window))
      .map(({ number, created, endedIndex }) => ({ number, created, endedIndex }));
    return { jobs, next: items.at(-1)?.number };
  }

  #errorOf(row: JobRow): string | null {
    return isCancelledLate(row) ? null : (this.#jobs.get(row.number)?.error ?? null);
  }

  mayHave(): boolean {
    return true;
  }

  async callerJobs(
    callers: readonly CallerRef[],
    detail?: CallerDetail,
  ): Promise<(CallerJob | null)[]> {
    const rows = [...this.#jobs.values()].map(({ row }) => row);
    const found = callers.map(async ({ task, id }) => {
      const row = rows.findLast((one) => {
        const { callerId, retriedBy, idReusedBy } = decodeJob(one.json);
        return one.task === task && callerId === id && (retriedBy ?? idReusedBy) === undefined;
      });
      if (!row) return null;
      const { number, state } = row;
      const { callKey, tenant } = decodeJob(row.json).spec;
      const job = { number, id: row.id, state, callKey, tenant };
      if (detail !== "outcome") return detail ? { ...job, row } : job;
      return { ...job, outcome: (await this.#outcomes.task(number, 0)).outcome };
    });
    return Promise.all(found);
  }

  async endedBy(worker: string, ids: readonly string[]): Promise<readonly string[]> {
    const rows = [...this.#jobs.values()].map(({ row }) => row);
    const isBy = ({ number, retired, json }: JobRow) =>
      retired &&
      decodeJob(json).tasks === 1 &&
      this.#outcomes.blocksOf(number)[0]?.worker === worker;
    return ids.filter((id) => rows.some((row) => row.id === id && isBy(row)));
  }

  async jobCounts(terms: readonly Term[]): Promise<JobCounts> {
    const counts = { ...noJobs };
    const { items } = await this.jobs({ limit: Infinity, order: "newest", terms });
    for (const { state } of items) counts[state ?? "unfinished"]++;
    return counts;
  }

  jobPreviews(jobs: readonly number[]): Promise<readonly JobPreview[]> {
    return Promise.all(
      jobs.map(async (job) => previewOf(await this.inputs(job, 0, 1), this.#outcomes.ends(job))),
    );
  }

  async jobErrors(terms: readonly Term[], limit: number): Promise<JobErrors> {
    const { items, total } = await this.jobs({ limit, order: "newest", terms, states: ["failed"] });
    const failed = items.map((row) => {
      const { number, id, ended } = row;
      const isCancelled = isCancelledLate(row);
      return { number, id, ended: ended ?? 0, error: this.#errorOf(row), isCancelled };
    });
    return jobErrorsOf(failed, total, (job) => this.#outcomes.ends(job));
  }

  async queueActivity(query: ActivityQuery): Promise<QueueActivity[]> {
    const counted = this.#happened.map(({ queue, wall, what }) => ({ queue, wall, [what]: 1 }));
    const buckets = [...counted, ...this.queueSamples].map((one) => {
      return { ...one, bucket: Math.floor(one.wall / activitySpans[query.span].stepMs) };
    });
    const totals = query.queues.map(async (queue) => {
      const term = { kind: "is", field: "queue", not: false, values: [queue] } as const;
      return [queue, await this.jobCounts([term])] as const;
    });
    return activityOf(query, buckets, new Map(await Promise.all(totals)));
  }

  async prune(query: PruneQuery): Promise<Pruned> {
    const { endedBefore, bytesMax = Infinity, retiredBytesMin = 0, rowsMax } = query;
    if (rowsMax !== undefined) this.#timeline.prune(rowsMax);
    const [jobs, bytes] = [this.#jobs.size, this.#bytes()];
    const retired = [...this.#jobs.values()]
      .filter(({ row }) => row.retired)
      .sort((a, b) => (a.row.ended ?? 0) - (b.row.ended ?? 0) || a.row.number - b.row.number);
    const floor = this.#unretiredBytes() + retiredBytesMin;
    for (const { row } of retired) {
      const old = endedBefore !== undefined && (row.ended ?? 0) < endedBefore;
      const much = this.#bytes() > Math.max(bytesMax, floor);
      if (!old && !much) break;
      if (this.#steps.isNeeded(row.number)) continue;
      this.#drop(row.number);
      this.#disk.pruned.add(row.number);
      this.#disk.prunedUntil = Math.max(this.#disk.prunedUntil, row.ended ?? 0);
    }
    this.commit();
    return { jobs: jobs - this.#jobs.size, bytes: bytes - this.#bytes() };
  }

  #drop(job: number): void {
    this.#jobs.delete(job);
    this.#outcomes.drop(job);
    this.#facts.drop(job);
    this.#steps.drop(job);
  }

  #bytes(): number {
    const jobs = [...this.#jobs.values()];
    const kinds = [...new Set(jobs.map(({ facts }) => facts.spec))].join("").length;
    return jobs.reduce((sum, { bytes }) => sum + bytes, kinds);
  }

  #unretiredBytes(): number {
    return [...this.#jobs.values()].reduce(
      (sum, job) => sum + (job.row.retired ? 0 : job.bytes),
      0,
    );
  }

  get extent(): ArchiveExtent {
    const [bytes, { prunedUntil }] = [this.#bytes(), this.#disk];
    const unretiredBytes = this.#unretiredBytes();
    return { bytes, unretiredBytes, fileBytes: bytes, usedBytes: bytes, prunedUntil };
  }

  async usage(): Promise<ArchiveUsage> {
    return { jobs: this.#jobs.size, bytes: this.#bytes(), fileBytes: 0 };
  }

  onWatermark(listener: (watermark: number) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  onFailure(): () => void {
    return () => {}; // Memory never has failure.
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.commit();
  }
}

function isCancelledLate({ json }: JobRow): boolean {
  return decodeJob(json).cancelledAfterFailure !== undefined;
}
