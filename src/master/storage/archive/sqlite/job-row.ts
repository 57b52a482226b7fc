// A job's row in the table `job_rows`. For most small jobs it is all that the archive has: what many jobs have in
// common is stored once (interned-texts.ts), and a short first part and first block are in the row itself.

import { bytesOfJob, type JobFacts } from "../job-json.ts";

export interface Row {
  readonly number: number;
  job_group: number;
  /** See `storedStates`. */
  state: number;
  readonly created: number;
  ended: number | null;
  /** For a failed job, the group of its first failure. */
  error: string | null;
  readonly id: string;
  readonly labels: string;
  own: string;
  /** Null if an old version stored the job. Its JSON is then in old-jobs.ts. */
  kind: number | null;
  retired: 0 | 1;
  ended_index: number | null;
  /** The bytes that deleting the job frees, without its kind. */
  bytes: number;
  /** The number of retried attempts that the timeline was offered. */
  failures: number;
  /** 1 if the job may have rows in the tables of blocks, inputs or attempts. */
  spilled: 0 | 1;
  progress: string;
  /** The number of lines in `input`. */
  lines: number;
  input: Uint8Array | null;
  block_index: number | null;
  block_n: number | null;
  block_wall: number | null;
  worker: string | null;
  block: Uint8Array | null;
}

/** The columns `state` and `n0` … `n3` refer to the positions in this list. */
export const storedStates = ["unfinished", "succeeded", "failed", "cancelled"] as const;

export function newRow(number: number, group: number, facts: Omit<JobFacts, "spec">): Row {
  return {
    number,
    job_group: group,
    state: 0,
    created: facts.created,
    ended: null,
    error: null,
    id: facts.id,
    labels: facts.labels,
    own: facts.own,
    kind: null,
    retired: 0,
    ended_index: null,
    bytes: bytesOfJob(facts),
    failures: 0,
    spilled: 0,
    progress: facts.progress,
    lines: 0,
    input: null,
    block_index: null,
    block_n: null,
    block_wall: null,
    worker: null,
    block: null,
  };
}

/** The values of a row, in the order of the table's columns. */
export function valuesOf(row: Row) {
  // oxfmt-ignore
  return [
    row.number, row.job_group, row.state, row.created, row.ended, row.error, row.id, row.labels,
    row.own, row.kind, row.retired, row.ended_index, row.bytes, row.failures, row.spilled,
    row.progress, row.lines, row.input, row.block_index, row.block_n, row.block_wall, row.worker,
    row.block,
  ] as const;
}

export type RowValues = Readonly<ReturnType<typeof valuesOf>>;

/** The driver builds an array several times faster than an object. */
export function rowOf(values: RowValues): Row {
  // oxfmt-ignore
  const [
    number, job_group, state, created, ended, error, id, labels, own, kind, retired, ended_index,
    bytes, failures, spilled, progress, lines, input, block_index, block_n, block_wall, worker, block,
  ] = values;
  // oxfmt-ignore
  return {
    number, job_group, state, created, ended, error, id, labels, own, kind, retired, ended_index,
    bytes, failures, spilled, progress, lines, input, block_index, block_n, block_wall, worker, block,
  };
}

export const columnCount = 23;

export interface StoredBlock {
  readonly idx: number;
  readonly n: number;
  readonly wall: number;
  readonly worker: string;
  readonly block: Uint8Array;
}

export function firstBlockOf(row: Row | undefined): StoredBlock | undefined {
  if (!row?.block) return undefined;
  return {
    idx: row.block_index ?? 0,
    n: row.block_n ?? 0,
    wall: row.block_wall ?? 0,
    worker: row.worker ?? "",
    // The block may be a view of a whole pack, which must not travel to the main thread with it.
    block: row.block.slice(),
  };
}
