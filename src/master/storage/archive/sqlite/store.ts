// Writes to the archive's database. One transaction is open at a time, and the first write begins it.
//
// - The watermark is committed in the same transaction as the batches that it covers.
// - `rollBack` returns the store to the last commit. The caller must keep later batches and add them again.

import type { StatementSync } from "node:sqlite";
import { begin, single, type ArchiveConnection } from "./connection.ts";
import { JobTable } from "./job-table.ts";
import { setWatermark } from "./layouts.ts";
import { QueueActivityTable } from "./queue-activity-table.ts";
import { TaskActivityTable } from "./task-activity-table.ts";
import { blockAt, inputAt, TaskReads } from "./task-reads.ts";
import type { AddedBatch, ArchiveEvent, ArchiveExtent, IndexRange } from "../archive.ts";
import { binOf } from "./bins.ts";
import { TimelineBuilder } from "../timeline/timeline-builder.ts";
import { TimelineTable } from "./timeline-table.ts";
import { scanBlock } from "../block-scan.ts";
import { firstFailure } from "../job-summaries.ts";
import { Eraser } from "./eraser.ts";
import { bytesOfRecords } from "../step-records.ts";
import { StepTable } from "./step-table.ts";
import { bytesOfFacts } from "../attempt-facts.ts";
import type { Backlogs } from "../named/task-activity.ts";
import { FactTables } from "./fact-tables.ts";
import { isPlainFailure } from "../plain-failure.ts";
import type { Row } from "./job-row.ts";
import { decodeOutcomes, outcomeItem } from "../../../../protocol/outcome-block.ts";
import { supersededBy } from "../namesakes.ts";
import type { JobRow } from "../archive.ts";

export class ArchiveStore {
  readonly connection: ArchiveConnection;
  readonly jobs: JobTable;
  readonly reads: TaskReads;
  readonly activity: QueueActivityTable;
  readonly tasks: TaskActivityTable;
  readonly timeline: TimelineTable;
  readonly steps: StepTable;
  readonly facts: FactTables;
  readonly eraser: Eraser;
  readonly #maker: TimelineBuilder;
  readonly #statements: ReturnType<typeof prepareAll>;
  #added: number;
  #committed: number;

  constructor(connection: ArchiveConnection) {
    this.connection = connection;
    this.activity = new QueueActivityTable(connection);
    this.tasks = new TaskActivityTable(connection);
    this.jobs = new JobTable(connection, {
      errorOf: (job) => this.#errorOf(job),
      onState: (queue, state, wall) => this.activity.count(queue, state, wall),
    });
    this.reads = new TaskReads(connection, (job) => this.jobs.row(job));
    this.timeline = new TimelineTable(connection);
    this.steps = new StepTable(connection);
    this.facts = new FactTables(connection, (job) => this.jobs.row(job)?.id);
    this.eraser = new Eraser(connection);
    this.#maker = new TimelineBuilder(this.jobs);
    this.#maker.recall(this.timeline.memory);
    this.#statements = prepareAll(connection);
    this.#added = this.#committed = this.watermark();
  }

  /** Versions up to 0.11.0 put different kinds of error into one group, so their groups are computed again. */
  regroupErrors(): void {
    const { db } = this.connection;
    if (single(db, "SELECT value FROM meta WHERE key = 'errors_at'") === this.#committed) return;
    this.begin();
    const failed = db.prepare("SELECT number FROM job_rows WHERE error NOT NULL").all();
    const update = db.prepare("UPDATE job_rows SET error = ? WHERE number = ?");
    for (const { number } of failed as { number: number }[])
      update.run(this.#errorOf(number), number);
    db.prepare("INSERT OR REPLACE INTO meta VALUES ('errors_at', ?)").run(this.#committed);
    db.exec("COMMIT");
  }

  #errorOf(job: number): string | null {
    return firstFailure(this.reads.failures(job).blocks())?.group ?? null;
  }

  /** Returns the job's row if `isPlainFailure` holds. Most such jobs have nothing in other tables. */
  plainRow(job: number): Row | undefined {
    const row = this.jobs.row(job);
    const head = row && this.jobs.headOf(row);
    if (!row || !head) return undefined;
    const { spilled, block } = row;
    const hasRecords = () => spilled === 1 && this.steps.tasks(job).length > 0;
    const code = () =>
      block ? outcomeItem(decodeOutcomes(block), 0).code : this.reads.task(job, 0).outcome?.code;
    return isPlainFailure(head, { hasRecords, code }) ? row : undefined;
  }

  get added(): number {
    return this.#added;
  }

  get extent(): ArchiveExtent {
    const { bytes, unretiredBytes, prunedUntil } = this.jobs;
    const pages = this.#statements.pages.get() as { total: number; free: number; size: number };
    const [fileBytes, usedBytes] = [
      pages.total * pages.size,
      (pages.total - pages.free) * pages.size,
    ];
    return { bytes, unretiredBytes, fileBytes, usedBytes, prunedUntil };
  }

  watermark(): number {
    return Number(single(this.connection.db, "SELECT value FROM meta WHERE key = 'watermark'"));
  }

  lacks(): IndexRange[] {
    const rows = this.#statements.lacks.all() as unknown as IndexRange[];
    return rows.map(({ first, last }) => ({ first, last }));
  }

  add(added: AddedBatch): void {
    const { index, wall, events } = added;
    if (index <= this.#added) return;
    if (events.length > 0) this.begin();
    const maker = this.#maker;
    maker.begin(added);
    let deleted: number[] | undefined;
    for (const event of events) {
      if (event.kind === "deleted") (deleted ??= []).push(event.job);
      this.#write(index, wall, event);
      maker.event(event);
    }
    if (maker.rows.length > 0) {
      this.begin();
      for (const row of maker.rows) this.timeline.insert(row);
    }
    if (deleted) this.#remove(deleted);
    this.#added = index;
  }

  /** This comes last in its batch, which may have added rows about these jobs to the timeline. */
  #remove(jobs: readonly number[]): void {
    const unique: JobRow[] = [];
    this.eraser.want();
    this.eraser.overwriting(() => {
      for (const job of jobs) {
        const id = this.jobs.remove(job, (row) => unique.push(row));
        if (id !== undefined) this.timeline.removeJob(id);
      }
    });
    if (unique.length === 0) return;
    this.jobs.flush();
    const marks = supersededBy(unique, (name, below) => this.#earlierWith(name, below));
    for (const mark of marks) this.jobs.takenOver(mark);
  }

  *#earlierWith(value: string, below: number): Generator<JobRow> {
    const { hashes } = this.jobs;
    for (let job = hashes.previous(value, below); job > 0; job = hashes.previous(value, job))
      yield* this.jobs.byNumber(job);
  }

  skip({ first, last }: IndexRange): void {
    if (last <= this.#added) return;
    this.begin();
    this.#statements.lack.run(first, last);
    this.timeline.raiseFloor({ index: last + 1, n: 0 });
    this.#added = last;
  }

  sampleBacklogs(wall: number, backlogs: Backlogs, ofQueues: Backlogs): void {
    this.begin();
    this.tasks.sample(wall, backlogs);
    this.activity.sample(wall, ofQueues);
  }

  begin(): void {
    begin(this.connection);
  }

  /** The number of batches by which a commit would move the watermark. */
  get uncommitted(): number {
    return this.#added - this.#committed;
  }

  /** True if a commit would only move the watermark. */
  get idle(): boolean {
    return !this.connection.db.isTransaction;
  }

  commit(): void {
    if (this.idle && this.#added === this.#committed) return;
    this.begin();
    this.jobs.commit();
    this.activity.flush();
    this.tasks.commit();
    this.#statements.setWatermark.run(this.#added);
    this.timeline.commit(this.#maker.memory());
    this.connection.db.exec("COMMIT");
    this.#committed = this.#added;
  }

  rollBack(): void {
    // SQLite ends the transaction by itself on some errors.
    if (this.connection.db.isTransaction) this.connection.db.exec("ROLLBACK");
    this.jobs.drop();
    this.activity.drop();
    this.tasks.drop();
    this.timeline.drop();
    this.eraser.drop();
    this.#maker.recall(this.timeline.memory);
    this.#added = this.#committed;
  }

  #write(index: number, wall: number, event: ArchiveEvent): void {
    const { insertInputs, insertBlock, insertAttempt } = this.#statements;
    switch (event.kind) {
      case "job":
        return this.jobs.create(event, wall);
      case "inputs":
        if (this.jobs.takeInputs(event)) return undefined;
        insertInputs.run(inputAt(event.job, event.first), event.count, event.bytes);
        return this.jobs.spill(event.job, event.bytes.length);
      case "outcomes": {
        if (this.jobs.takeBlock(event, index, wall)) return undefined;
        const { job, worker, block } = event;
        const { first, last, states } = scanBlock(block);
        const at = blockAt({ index, n: event.n });
        insertBlock.run(at, job, binOf(first, last), states, wall, worker, block);
        return this.jobs.spill(job, block.length);
      }
      case "attempt": {
        const { job, task, attempt, code, started, micros, worker, error } = event;
        const charged = event.charged ? 1 : 0;
        // oxfmt-ignore
        insertAttempt.run(
          job, task, attempt, code, charged, started, wall, micros, event.logBytes, worker, error,
        );
        return this.jobs.spill(job, attemptBytes + (error?.length ?? 0));
      }
      case "steps":
        this.steps.insert(event, index, wall);
        return this.jobs.spill(event.job, bytesOfRecords(event));
      case "facts":
        this.facts.insert(event, index, wall);
        return this.jobs.spill(event.job, bytesOfFacts(event));
      case "measures":
        return this.tasks.count(wall, event.measures);
      case "jobEnded":
        return this.jobs.end(event, index, wall);
      case "retried":
      case "replaced":
      case "idReused":
        return this.jobs.takenOver(event);
      case "cancelledLate":
        return this.jobs.cancelledLate(event);
      case "closedLate":
        return this.jobs.setProgress(event.job, event.progress);
      case "retired":
        return this.jobs.retire(event.job);
      case "deleted":
        return undefined; // `add` removes the job.
      case "note":
        return undefined; // A note only becomes a timeline row.
      default:
        return event satisfies never;
    }
  }

  /** Deletes up to `rows` rows from each table that a deleted job has left behind. Returns false if there is none. */
  clearSlice(rows: number): boolean {
    const { nextDeleted, forgetDeleted, removeBlocks, removeInputs, removeAttempts } =
      this.#statements;
    const job = (nextDeleted.get() as { number: number } | undefined)?.number;
    if (job === undefined) return false;
    this.begin();
    const gone = [
      removeBlocks.run(job, rows),
      removeInputs.run(inputAt(job, 0), inputAt(job + 1, 0), rows),
      removeAttempts.run(job, rows),
      this.steps.remove(job, rows),
      ...this.facts.remove(job, rows),
    ];
    if (gone.every(({ changes }) => Number(changes) < rows)) forgetDeleted.run(job);
    return true;
  }

  /** Whether this share of the file is unused, and at least `pages` pages. */
  isSparse(pages: number, share = 1 / 4): boolean {
    const { db } = this.connection;
    const free = Number(single(db, "PRAGMA freelist_count"));
    return free >= pages && free >= share * Number(single(db, "PRAGMA page_count"));
  }

  /** Gives up to `pages` pages back to the file system. */
  shrinkSlice(pages: number): void {
    this.connection.db.prepare(`PRAGMA incremental_vacuum(${pages})`).all();
  }
}

/** The size that an attempt counts for, not including its error. */
const attemptBytes = 64;

function prepareAll({ db }: ArchiveConnection) {
  const prepare = (sql: string): StatementSync => db.prepare(sql);
  return {
    pages: prepare(
      "SELECT page_count AS total, freelist_count AS free, page_size AS size " +
        "FROM pragma_page_count, pragma_freelist_count, pragma_page_size",
    ),
    setWatermark: prepare(setWatermark),
    lack: prepare("INSERT INTO lacks (first, last) VALUES (?, ?)"),
    lacks: prepare("SELECT first, last FROM lacks ORDER BY first"),
    insertInputs: prepare("INSERT INTO inputs (at, count, bytes) VALUES (?, ?, ?)"),
    insertBlock: prepare(
      "INSERT INTO blocks (at, job, bin, states, wall, worker, block) VALUES (?, ?, ?, ?, ?, ?, ?)",
    ),
    insertAttempt: prepare(
      "INSERT INTO attempts (job, task, attempt, code, charged, started, ended, micros, " +
        "log_bytes, worker, error) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
    ),
    nextDeleted: prepare("SELECT number FROM deleted LIMIT 1"),
    forgetDeleted: prepare("DELETE FROM deleted WHERE number = ?"),
    removeBlocks: prepare(
      "DELETE FROM blocks WHERE at IN (SELECT at FROM blocks WHERE job = ? ORDER BY at LIMIT ?)",
    ),
    removeInputs: prepare(
      "DELETE FROM inputs WHERE at IN " +
        "(SELECT at FROM inputs WHERE at >= ? AND at < ? ORDER BY at LIMIT ?)",
    ),
    removeAttempts: prepare(
      "DELETE FROM attempts WHERE seq IN (SELECT seq FROM attempts WHERE job = ? LIMIT ?)",
    ),
  };
}
