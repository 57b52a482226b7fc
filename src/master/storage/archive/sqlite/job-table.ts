// Writes, finds and deletes the rows of jobs, and keeps their kinds, groups and hashes in step with them.
//
// Changes are buffered until `flush`, which runs before a commit or a search. A job that is created and ends
// between two flushes is therefore written only once.
//
// A group is the jobs with the same queue, task, submitter and app. Either all or none are children, and all or none have
// been retried. The groups' counts give the totals of the usual lists without a scan, however many kinds there are.

import type { JobSpec, Labels } from "../../../../protocol/model.ts";
import type { AgreedJob } from "../agreed.ts";
import type { InputsAdded, JobAdded, JobEnded, JobRow } from "../archive.ts";
import type { JobCancelledLate, JobTakenOver, OutcomesRecorded, PruneQuery } from "../archive.ts";
import { archiveLimits } from "../archive.ts";
import { headOf, headOfJson, type JobHead } from "../job-head.ts";
import { decodeJob, encodeJob, narrowJob, withLateCancel, withTakeover } from "../job-json.ts";
import type { JobFacts, JobJson } from "../job-json.ts";
import { ownOfStored, ownTraits } from "../job-traits.ts";
import type { JobsKnown, KnownJob } from "../timeline/timeline-builder.ts";
import { begin, single, type ArchiveConnection } from "./connection.ts";
import { hashOfId, JobHashes, spanJobs } from "./job-hashes.ts";
import { prepareAll, type ExpiredJobRow, type HeadRow } from "./job-statements.ts";
import { newRow, rowOf, storedStates, valuesOf, type Row, type RowValues } from "./job-row.ts";
import { OldJobs, type OldRow } from "./old-jobs.ts";
import { InternedTexts } from "./interned-texts.ts";
import { endStateAt } from "./wire.ts";
import { appOfJob } from "../../../../core/apps/scope.ts";
import type { Superseded } from "../namesakes.ts";

export interface JobTablePorts {
  /** The group of a failed job's errors. */
  readonly errorOf: (job: number) => string | null;
  /** A job was submitted, or has ended. */
  readonly onState: (queue: string, state: number, wall: number) => void;
}

/** The text of a group is the JSON of this. */
type Group = readonly [
  queue: string,
  task: string,
  by: string,
  child: "true" | null,
  app?: string | null,
  retried?: Retried,
];

/** "true" if the job has `retriedBy`, and "replaced" if it has only `replacedBy`. */
type Retried = "true" | "replaced";

/** The texts of the groups that the new jobs of a kind are in, their app and their settings. */
interface GroupsOfKind extends Readonly<Record<"child" | "other", string>> {
  readonly app: string | null;
  readonly settings: JobSpec;
}

/** One slice of a pruning. */
export interface Pruning {
  /** The last job of the slice before. Needed children stay, and must not be visited again. */
  readonly after: readonly [ended: number, number: number];
  readonly count: number;
  readonly isNeeded: (child: number) => boolean;
}

/** A first part or block of up to this size is stored in the job's row. Larger ones would slow down scans. */
const inRowBytesMax = 1_024;

export class JobTable implements JobsKnown {
  readonly hashes: JobHashes;
  readonly #connection: ArchiveConnection;
  readonly #ports: JobTablePorts;
  readonly #statements: ReturnType<typeof prepareAll>;
  readonly #old: OldJobs;
  readonly #kinds: InternedTexts<GroupsOfKind>;
  readonly #groups: InternedTexts<Group>;
  /** The rows that differ from the table. */
  readonly #changed = new Map<number, Row>();
  /** Rows that were written in this commit and in the one before it. Most change again, and need no read then. */
  #written = new Map<number, Row>();
  #writtenBefore = new Map<number, Row>();
  /** No job has a higher number. */
  #highest = 0;
  #highestWritten = 0;
  /** The size of all jobs and their kinds. */
  bytes = 0;
  /** The part of `bytes` that cannot be pruned, without kinds. */
  unretiredBytes = 0;
  /** The latest end of a pruned job. */
  prunedUntil = 0;
  /** The old jobs below this number have their narrow rows. */
  #oldFrom = 0;

  constructor(connection: ArchiveConnection, ports: JobTablePorts) {
    this.#connection = connection;
    this.#ports = ports;
    this.#statements = prepareAll(connection);
    this.hashes = new JobHashes(connection);
    this.#old = new OldJobs(connection);
    this.#kinds = new InternedTexts(connection, "kinds", groupsOfKind);
    this.#groups = new InternedTexts(connection, "job_groups", (text) => JSON.parse(text) as Group);
    this.drop();
  }

  create({ job, facts }: JobAdded, wall: number): void {
    if (!this.#change(job)) this.#create(job, facts, wall);
  }

  /** Returns false if the part does not belong in the job's row. */
  takeInputs({ job, first, count, bytes }: InputsAdded): boolean {
    const row = first === 0 && bytes.length <= inRowBytesMax && this.#change(job);
    if (!row) return false;
    row.lines = count;
    row.input = bytes;
    this.#grow(row, bytes.length);
    return true;
  }

  /** Returns false if the block does not belong in the job's row, which may hold only the earliest one. */
  takeBlock({ job, n, worker, block }: OutcomesRecorded, index: number, wall: number): boolean {
    const row = block.length <= inRowBytesMax && this.#change(job);
    if (!row || row.block || row.spilled) return false;
    row.block_index = index;
    row.block_n = n;
    row.block_wall = wall;
    row.worker = worker;
    row.block = block;
    this.#grow(row, block.length);
    return true;
  }

  /** Notes that the job has a row of this size in another table. */
  spill(job: number, bytes: number): void {
    const row = this.#change(job);
    if (!row) return;
    row.spilled = 1;
    this.#grow(row, bytes);
  }

  end({ job, state, facts }: JobEnded, index: number, wall: number): void {
    let row = this.#change(job);
    if (!row) {
      // The job began in a batch that this archive skipped, so its later blocks found no row.
      row = this.#create(job, facts, wall);
      row.spilled = 1;
    }
    // A change of its priority has given the job another kind.
    if (row.kind === null || this.#kinds.get(row.kind).text !== facts.spec) {
      this.#dropKind(row.kind);
      this.#setKind(row, facts.spec);
    }
    row.own = facts.own;
    row.progress = facts.progress;
    row.ended = wall;
    row.ended_index = index;
    this.#setState(row, storedStates.indexOf(state));
    this.#ports.onState(this.#groups.get(row.job_group).value[0], row.state, wall);
  }

  setProgress(job: number, progress: string): void {
    const row = this.#change(job);
    if (row) row.progress = progress;
  }

  takenOver({ kind, job, by }: JobTakenOver | Superseded): void {
    const row = this.#change(job);
    if (row) row.own = withTakeover(row.own, kind, by);
    if (kind === "retried" || kind === "replaced") this.regroup(job);
  }

  cancelledLate({ job, cancel }: JobCancelledLate): void {
    const row = this.#change(job);
    if (!row) return;
    row.own = withLateCancel(row.own, cancel);
    // It leaves its error group.
    this.hashes.changed(row);
  }

  /** Moves a job to the group that says whether it has been retried. */
  regroup(job: number): void {
    const row = this.#change(job);
    if (!row) return;
    // `withTakeover` wrote these fields.
    const { retriedBy, replacedBy } = JSON.parse(row.own) as Partial<JobJson>;
    const retried: Retried[] = retriedBy ? ["true"] : replacedBy ? ["replaced"] : [];
    const before = this.#groups.get(row.job_group);
    const [queue, task, by, child] = before.value;
    const app = row.kind === null ? null : this.#kinds.get(row.kind).value.app;
    const text = JSON.stringify([queue, task, by, child, app, ...retried]);
    const group = this.#groups.use(text);
    this.#groups.count(before, row.state, -1);
    this.#groups.count(group, row.state, 1);
    row.job_group = group.id;
    this.hashes.changed(row);
  }

  retire(job: number): void {
    const row = job > this.#old.highest ? this.#changed.get(job) : this.#change(job);
    if (row) this.#setRetired(row, 1);
    else {
      const found = this.#statements.unretired.get(job) as ExpiredJobRow | undefined;
      this.unretiredBytes -= found?.[5] ?? 0;
      this.#forget(job);
      this.#statements.retire.run(job);
    }
  }

  /** Undoes what has happened to a job's row after a batch. */
  reopen({ number, tasks, hasEnded }: AgreedJob, index: number): void {
    const row = this.#change(number);
    if (!row) return;
    this.#setRetired(row, 0);
    if (tasks === 0) row.input = null;
    if ((row.block_index ?? 0) > index) row.block = row.worker = null;
    if (hasEnded) return;
    row.ended = row.ended_index = null;
    this.#setState(row, 0);
  }

  job(number: number): KnownJob | undefined {
    const row = this.#change(number);
    if (!row) return undefined;
    const [queue, , by] = this.#groups.get(row.job_group).value;
    return { id: row.id, queue, by };
  }

  failedBefore(number: number): number {
    const row = this.#change(number);
    return row ? row.failures++ : 0;
  }

  /** Returns a job's row, and has it written at the next flush. */
  #change(number: number): Row | undefined {
    const changed = this.#changed.get(number);
    if (changed) return changed;
    const row = this.row(number) ?? this.#fromOld(this.#old.get(number));
    if (row) this.#changed.set(number, row);
    return row;
  }

  #create(number: number, facts: JobFacts, wall: number): Row {
    const groups = this.#kinds.use(facts.spec).value;
    const isChild = facts.own.includes('"childOf":') && ownTraits(facts.own).child;
    const row = this.#add(number, isChild ? groups.child : groups.other, facts);
    this.#setKind(row, facts.spec);
    this.bytes += row.bytes;
    this.unretiredBytes += row.bytes;
    this.#changed.set(number, row);
    this.#ports.onState(this.#groups.get(row.job_group).value[0], 0, wall);
    return row;
  }

  #add(number: number, groupText: string, facts: Omit<JobFacts, "spec">): Row {
    const group = this.#groups.use(groupText);
    this.#groups.count(group, 0, 1);
    const row = newRow(number, group.id, facts);
    this.hashes.add(row);
    this.#highest = Math.max(this.#highest, number);
    return row;
  }

  #setKind(row: Row, spec: string): void {
    const kind = this.#kinds.use(spec);
    row.kind = kind.id;
    if (this.#kinds.count(kind, 0, 1)) this.bytes += spec.length;
  }

  #dropKind(id: number | null): void {
    const kind = id === null ? undefined : this.#kinds.get(id);
    if (kind && this.#kinds.count(kind, 0, -1)) this.bytes -= kind.text.length;
  }

  #setState(row: Row, state: number): void {
    const group = this.#groups.get(row.job_group);
    this.#groups.count(group, row.state, -1);
    this.#groups.count(group, state, 1);
    row.state = state;
    row.error = storedStates[state] === "failed" ? this.#ports.errorOf(row.number) : null;
    this.hashes.changed(row);
  }

  #setRetired(row: Row, retired: 0 | 1): void {
    this.unretiredBytes += (row.retired - retired) * row.bytes;
    row.retired = retired;
  }

  #grow(row: Row, bytes: number): void {
    if (!row.retired) this.unretiredBytes += bytes;
    row.bytes += bytes;
    this.bytes += bytes;
  }

  #forget(number: number): void {
    this.#written.delete(number);
    this.#writtenBefore.delete(number);
  }

  flush(): void {
    for (const row of this.#changed.values()) {
      this.#write(row);
      if (row.retired) this.#forget(row.number);
      else this.#written.set(row.number, row);
    }
    this.#changed.clear();
    this.hashes.flush();
    this.#kinds.flush();
    this.#groups.flush();
  }

  /** REPLACE, or a statement that may abort halfway, would first copy every page that it changes. */
  #write(row: Row): void {
    if (row.number <= this.#highestWritten) this.#statements.removeOne.run(row.number);
    else this.#highestWritten = row.number;
    this.#statements.insert.run(...valuesOf(row));
  }

  /** Writes everything into the transaction that is about to commit. */
  commit(): void {
    this.flush();
    this.#statements.setMeta.run(this.bytes, "bytes");
    this.#statements.setMeta.run(this.unretiredBytes, "unretired_bytes");
    this.#statements.setMeta.run(this.prunedUntil, "pruned_until");
    this.#statements.setMeta.run(this.#oldFrom, "old_from");
    this.#writtenBefore = this.#written;
    this.#written = new Map();
  }

  /** Discards buffered changes, and loads what is committed. */
  drop(): void {
    const number = (sql: string) => Number(single(this.#connection.db, sql) ?? 0);
    for (const rows of [this.#changed, this.#written, this.#writtenBefore]) rows.clear();
    for (const part of [this.hashes, this.#kinds, this.#groups, this.#old]) part.drop();
    this.bytes = number("SELECT value FROM meta WHERE key = 'bytes'");
    this.unretiredBytes = number("SELECT value FROM meta WHERE key = 'unretired_bytes'");
    this.prunedUntil = number("SELECT value FROM meta WHERE key = 'pruned_until'");
    this.#oldFrom = number("SELECT value FROM meta WHERE key = 'old_from'");
    this.#highest = this.#highestWritten = number("SELECT max(number) FROM job_rows");
  }

  // ── jobs that an old version stored ──────────────────────────────────────────────────────

  /** Whether some of them may have no narrow row yet. Lists and pruning would miss those. */
  get lacksOld(): boolean {
    return this.#oldFrom < Number.MAX_SAFE_INTEGER;
  }

  /** Gives some of them their narrow rows. Returns false when all have one. */
  indexOld(count: number): boolean {
    const rows = this.#old.from(this.#oldFrom, count);
    if (rows.length > 0) begin(this.#connection);
    for (const old of rows) {
      const row = this.row(old.number) ? undefined : this.#fromOld(old);
      if (row) this.#write(row);
    }
    const last = rows[count - 1];
    this.#oldFrom = last ? last.number + 1 : Number.MAX_SAFE_INTEGER;
    return this.lacksOld;
  }

  #fromOld(old: OldRow | undefined): Row | undefined {
    if (!old) return undefined;
    const { number, id, labels, created, retired, ended, ended_index, bytes, failures } = old;
    const own = ownOfStored(old.json);
    const group: Group = [old.queue, old.task, old.principal, ownTraits(own).child ? "true" : null];
    const row = this.#add(number, JSON.stringify(group), {
      id,
      labels,
      created,
      own,
      progress: "",
    });
    Object.assign(row, { retired, ended, ended_index, bytes, failures, spilled: 1 });
    if (!retired) this.unretiredBytes += bytes;
    this.#setState(row, old.state);
    return row;
  }

  // ── reading ──────────────────────────────────────────────────────────────────────────────

  /** A job's row as it is now, if it has a narrow one. */
  row(number: number): Row | undefined {
    if (number > this.#highest) return undefined;
    const held =
      this.#changed.get(number) ?? this.#written.get(number) ?? this.#writtenBefore.get(number);
    if (held) return held;
    const values = this.#statements.byNumber.get(number) as RowValues | undefined;
    return values && rowOf(values);
  }

  byNumber(number: number): readonly JobRow[] {
    const row = this.row(number);
    if (row) return [this.#toJobRow(row)];
    const old = this.#old.get(number);
    if (!old) return [];
    return [toJobRow(old, { queue: old.queue, task: old.task, by: old.principal, json: old.json })];
  }

  #toJobRow(row: Row): JobRow {
    const [queue, task, by] = this.#groups.get(row.job_group).value;
    const json =
      row.kind === null
        ? withCancelOf(row.own, this.#old.get(row.number)?.json ?? "")
        : encodeJob(row.number, { ...row, spec: this.#kinds.get(row.kind).text });
    return toJobRow(row, { queue, task, by, json });
  }

  /** Undefined for a job that an old version has stored. */
  kindOf({ kind }: Row): string | undefined {
    return kind === null ? undefined : this.#kinds.get(kind).text;
  }

  /** Saves the second read of a row that is about to change. It is kept for two commits. */
  keep(row: Row): void {
    if (!this.#changed.has(row.number)) this.#written.set(row.number, row);
  }

  headOf({ number, id, kind, own, labels, progress, created, bytes }: Row): JobHead | undefined {
    return this.#toHead([number, id, kind, own, labels, progress, created, bytes]);
  }

  head(number: number): JobHead | undefined {
    const row = this.#changed.get(number);
    if (row) return this.headOf(row);
    const found = this.#statements.head.get(number) as HeadRow | undefined;
    return found ? this.#toHead(found) : this.#headOfOld(this.byNumber(number));
  }

  /** Finds only a job that has been flushed, but returns it as it is now. */
  headWithId(id: string): JobHead | undefined {
    const found = this.#statements.headWithId.get(hashOfId(id), id) as HeadRow | undefined;
    if (found) return this.#changed.has(found[0]) ? this.head(found[0]) : this.#toHead(found);
    return this.lacksOld ? this.#headOfOld(this.byPrefix(id)) : undefined;
  }

  /** Sees only flushed rows. */
  heads(numbers: readonly number[]): JobHead[] {
    const rows = this.#statements.heads.all(JSON.stringify(numbers)) as unknown as HeadRow[];
    return rows.flatMap((row) => this.#toHead(row) ?? []);
  }

  #toHead([number, id, kind, own, labels, progress, created, bytes]: HeadRow) {
    if (kind === null) return this.#headOfOld(this.byNumber(number));
    const { settings } = this.#kinds.get(kind).value;
    return headOf(narrowJob(number, settings, { id, own, labels, progress }), created, bytes);
  }

  #headOfOld([row]: readonly JobRow[]): JobHead | undefined {
    return row && headOfJson(decodeJob(row.json));
  }

  /** Sees only flushed rows. */
  byPrefix(prefix: string): readonly JobRow[] {
    const { byId, byPrefix } = this.#statements;
    const most = archiveLimits.jobsMatchedMax;
    // "g" sorts after every hex digit.
    const end = `${prefix}g`;
    const [$first, $last] = [hashOfId(prefix.padEnd(7, "0")), hashOfId(prefix.padEnd(7, "f"))];
    // A whole id has one job at most, so the search can stop at the newest span that has it.
    const statement = prefix.length === 16 ? byId : byPrefix;
    const rows = statement.all({ $from: prefix, $to: end, $first, $last }) as unknown as Row[];
    const old = this.lacksOld ? this.#old.numbersBetween(prefix, end, most) : [];
    return [...new Set([...rows.map(({ number }) => number), ...old])]
      .flatMap((number) => this.byNumber(number))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
      .slice(0, most);
  }

  /** Sees only flushed rows. A miss must be cheap, so only the newest spans are searched. */
  endedBy(worker: string, ids: readonly string[]): string[] {
    const since = { $worker: worker, $span: Math.floor(this.#highest / spanJobs) - 2 };
    return ids.filter((id) => {
      const hash = hashOfId(id);
      const one = { $from: id, $to: `${id}\t`, $first: hash, $last: hash };
      return this.#statements.endedBy.get({ ...one, ...since }) !== undefined;
    });
  }

  // ── deleting ─────────────────────────────────────────────────────────────────────────────

  /** Deletes up to `count` of the flushed retired jobs that ended first, and returns their numbers. `last` is absent at the end. */
  prune(query: PruneQuery, { after, count, isNeeded }: Pruning) {
    const { endedBefore = 0, retiredBytesMin = 0 } = query;
    const bytesMax = Math.max(query.bytesMax ?? Infinity, this.unretiredBytes + retiredBytesMin);
    const before = this.bytes > bytesMax ? Number.MAX_SAFE_INTEGER : endedBefore;
    const gone: number[] = [];
    let last: Pruning["after"] | undefined;
    for (const job of this.#statements.oldest.all(
      before,
      ...after,
      count,
    ) as unknown as ExpiredJobRow[]) {
      const [number, , , , ended, , , , mayBeChild] = job;
      if (ended >= endedBefore && this.bytes <= bytesMax) break;
      last = [ended, number];
      if (mayBeChild && isNeeded(number)) continue;
      if (gone.length === 0) begin(this.#connection);
      gone.push(this.#release(job));
      this.prunedUntil = Math.max(this.prunedUntil, ended);
    }
    if (gone.length > 0) this.#statements.remove.run(JSON.stringify(gone));
    return { gone, last };
  }

  /** Deletes one job, and returns its id. `onUnique` gets the job if it has a unique name. */
  remove(number: number, onUnique: (job: JobRow) => void): string | undefined {
    // Most jobs are deleted without reading their inputs and outcomes.
    const narrow = this.#changed.has(number)
      ? undefined
      : (this.#statements.one.get(number) as ExpiredJobRow | undefined);
    if (narrow && !narrow[10]) {
      this.#statements.removeOne.run(this.#release(narrow));
      return narrow[9];
    }
    const row = this.#change(number);
    if (!row) return undefined;
    if (ownTraits(row.own).unique !== undefined) onUnique(this.#toJobRow(row));
    const { job_group: group, kind, state, bytes, spilled, retired } = row;
    this.#changed.delete(number);
    this.#release([number, group, kind, state, 0, bytes, spilled, retired]);
    this.#statements.removeOne.run(number);
    return row.id;
  }

  /** Deletes all jobs from a number on. */
  removeFrom(number: number): void {
    const { from, remove } = this.#statements;
    for (const old of this.#old.from(number, -1)) this.#change(old.number);
    this.flush();
    remove.run(
      JSON.stringify(
        (from.all(number) as unknown as ExpiredJobRow[]).map((job) => this.#release(job)),
      ),
    );
  }

  /** Takes a job out of everything but the table of jobs. Its rows in other tables are left to `deleted`. */
  #release([number, group, kindId, state, , bytes, spilled, retired]: ExpiredJobRow): number {
    this.#groups.count(this.#groups.get(group), state, -1);
    this.#dropKind(kindId);
    this.bytes -= bytes;
    if (!retired) this.unretiredBytes -= bytes;
    this.#old.remove(number);
    this.hashes.remove(number);
    this.#forget(number);
    if (spilled) this.#statements.leave.run(number);
    return number;
  }
}

/** The JSON that an old version has stored is never rewritten, so it lacks a later cancel. */
function withCancelOf(own: string, json: string): string {
  const { cancelledAfterFailure } = JSON.parse(own) as Partial<JobJson>;
  if (!cancelledAfterFailure) return json;
  return JSON.stringify({ ...(JSON.parse(json) as object), cancelledAfterFailure });
}

function groupsOfKind(spec: string): GroupsOfKind {
  // The feed wrote this JSON.
  const settings = JSON.parse(spec) as JobSpec;
  const { queue, task, by, code } = settings;
  const app = appOfJob({ code }) ?? null;
  const textOf = (child: Group[3]) => JSON.stringify([queue, task, by, child, app] satisfies Group);
  return { child: textOf("true"), other: textOf(null), app, settings };
}

function toJobRow(
  row: Omit<Row, "own">,
  more: Pick<JobRow, "queue" | "task" | "by" | "json">,
): JobRow {
  return {
    number: row.number,
    id: row.id,
    labels: JSON.parse(row.labels) as Labels,
    state: row.state === 0 ? null : endStateAt(row.state - 1),
    created: row.created,
    ended: row.ended,
    endedIndex: row.ended_index,
    retired: row.retired > 0,
    ...more,
  };
}
