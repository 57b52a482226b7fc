// The bytes of a packed job. Snapshots of version 8 contain them as they are, so the layout needs a new snapshot
// version to change.
//
// A row is a sequence of varints in three sections, so that a scan decodes only the fields that it reads:
//
//   head   number, kind, parking (0 if delayed, or else the attempt + 1), failures, the sizes of the next two sections
//   texts  id, caller's id, labels, rare fields as JSON
//   rest   the `numberNames`, the steps of a suspended job, the input line
//
// A string is its length and its UTF-16 code units, which round-trips lone surrogates too (J9).

import { ByteReader, ByteWriter } from "../../protocol/varint.ts";
import type { WaitType } from "../../protocol/model/steps.ts";
import { isParked, oneTask, parkedColumns } from "../columns.ts";
import { broken, present } from "../invariants.ts";
import { decodeRow, park } from "../jobs/job-snapshot.ts";
import { kindNumbered } from "../jobs/kind-table.ts";
import { noLabels, rareOf, withRare } from "../jobs/kinds.ts";
import type { RareFields } from "../jobs/rare-fields.ts";
import type { Job, PackedJob, State } from "../state.ts";
import { nothing, stepsOf, type OpenWait, type TaskSteps } from "../steps/steps.ts";
import { recomputeSums } from "../sums.ts";
import type { Run } from "./job-table.ts";

/** A longer row would make its page expensive to repack. */
const rowBytesMax = 4_096;

// oxfmt-ignore
const numberNames = [
  "createdTime", "delayMs", "createdWall", "hashA", "hashB", "runMicros", "runCount", "startedWall",
  "attempts", "attemptsLost",
] as const satisfies (keyof Job)[];

type Kinds = Pick<State, "kinds">;

// ── writing ──────────────────────────────────────────────────────────────────────────────

class SectionWriter extends ByteWriter {
  /** Whether everything that was written can be read back. */
  isExact = true;

  reset(): void {
    this.length = 0;
    this.isExact = true;
  }

  integer(value: number): void {
    if (Number.isInteger(value) && Math.abs(value) < 2 ** 52) this.zigzag(value);
    else this.isExact = false;
  }

  text(text: string): void {
    this.varint(text.length);
    for (let i = 0; i < text.length; i++) this.varint(text.charCodeAt(i));
  }

  texts(texts: readonly string[]): void {
    this.varint(texts.length);
    for (const text of texts) this.text(text);
  }
}

const [texts, rest] = [new SectionWriter(), new SectionWriter()];

/** Appends the row of a job that `mayPack` accepts. Returns false, and appends nothing, if the job does not fit in one. */
export function writeRow(out: ByteWriter, job: Job): boolean {
  const { sum, bytes: line } = present(job.parts[0], "the part of a waiting job");
  if (typeof line !== "string") broken(`job ${job.id} has no short input`);
  const rare = job.spec === job.kind.spec ? null : rareOf(job.spec);
  texts.reset();
  texts.text(job.id);
  texts.text(job.callerId);
  texts.text(job.labels === noLabels ? "" : job.labels);
  texts.text(rare ? JSON.stringify(rare) : "");
  rest.reset();
  for (const name of numberNames) rest.integer(job[name]);
  if (isParked(job)) writeSteps(present(stepsOf(job, 0), "the steps of a parked job"));
  rest.integer(sum);
  rest.text(line);
  if (!rest.isExact || texts.length + rest.length > rowBytesMax) return false;
  const { run } = job.tasks;
  out.varint(job.number);
  out.varint(job.kind.number);
  out.varint(run ? (run.attempt[0] ?? 0) + 1 : 0);
  out.varint(run?.failures[0] ?? 0);
  out.varint(texts.length);
  out.varint(rest.length);
  out.bytes(texts.done());
  out.bytes(rest.done());
  return true;
}

function writeSteps(steps: TaskSteps): void {
  const { count, used, bytes, attempt, request, lastEnd, confirmBy, unstarted } = steps;
  for (const one of [count, used, bytes, attempt, request, lastEnd, confirmBy, unstarted])
    rest.integer(one);
  rest.varint(steps.waits.length);
  for (const { type, name, time, wall, byWall, child } of steps.waits) {
    rest.text(type);
    rest.text(name);
    for (const one of [time, wall, Number(byWall), child]) rest.integer(one);
  }
  rest.texts(steps.events);
  rest.texts(steps.missed);
}

// ── reading ──────────────────────────────────────────────────────────────────────────────

/** Returns the same rows each time, from a place outside the state such as a snapshot's file. */
export type ReadRows = () => Uint8Array;

/** A range of the rows that `read` returns. */
interface ExternalRows {
  readonly read: ReadRows;
  readonly start: number;
  readonly end?: number;
}

export class RowRun implements Run<PackedJob> {
  readonly number: number;
  readonly #source: Uint8Array | ExternalRows;
  readonly #state: Kinds;

  constructor(state: Kinds, source: Uint8Array | ExternalRows) {
    this.#source = source;
    this.#state = state;
    this.number = new ByteReader(this.rows).varint();
  }

  get rows(): Uint8Array {
    const source = this.#source;
    return source instanceof Uint8Array ? source : source.read().subarray(source.start, source.end);
  }

  get isExternal(): boolean {
    return !(this.#source instanceof Uint8Array);
  }

  jobs(): PackedJob[] {
    const { rows } = this;
    const jobs: Row[] = [];
    for (const reader = new ByteReader(rows); reader.left > 0;)
      jobs.push(new Row(this.#state, rows, reader));
    return jobs;
  }

  find(number: number): PackedJob | undefined {
    const { rows } = this;
    const reader = seek(rows, number);
    const job = reader.left > 0 ? new Row(this.#state, rows, reader) : undefined;
    return job?.number === number ? job : undefined;
  }

  around(number: number): [RowRun[], RowRun[]] {
    const { rows } = this;
    const reader = seek(rows, number);
    const before = this.#part(0, reader.offset);
    skipRow(reader);
    return [before, this.#part(reader.offset, rows.length)];
  }

  #part(start: number, end: number): RowRun[] {
    if (start === end) return [];
    const source = this.#source;
    const part =
      source instanceof Uint8Array
        ? source.subarray(start, end)
        : { read: source.read, start: source.start + start, end: source.start + end };
    return [new RowRun(this.#state, part)];
  }
}

/** Returns the rows of adjacent runs as those of one run. */
export function joinRows(runs: readonly Run<PackedJob>[]): Uint8Array {
  const [first] = runs;
  if (first && runs.length === 1) return first.rows;
  const joined = new ByteWriter();
  for (const { rows } of runs) joined.bytes(rows);
  return joined.done();
}

/** Returns a reader at the first row that has this number or a higher one, or else at the end. */
function seek(rows: Uint8Array, number: number): ByteReader {
  const reader = new ByteReader(rows);
  while (reader.left > 0) {
    const start = reader.offset;
    if (skipRow(reader) < number) continue;
    reader.offset = start;
    break;
  }
  return reader;
}

/** Returns the job's number. */
function skipRow(reader: ByteReader): number {
  const number = reader.varint();
  reader.skip(3);
  const bytes = reader.varint() + reader.varint();
  reader.offset += bytes;
  return number;
}

/** Constants are getters too, because a scan creates one instance per job. */
class Row implements PackedJob {
  readonly number: number;
  readonly #state: Kinds;
  readonly #rows: Uint8Array;
  readonly #kind: number;
  readonly #parking: number;
  readonly #failures: number;
  readonly #textsAt: number;
  readonly #restAt: number;
  /** The `numberNames`, once one of them was read, and the offset after them. */
  #numbers: number[] | undefined;
  #stepsAt = 0;

  /** Moves the reader to the next row. */
  constructor(state: Kinds, rows: Uint8Array, reader: ByteReader) {
    this.number = reader.varint();
    this.#state = state;
    this.#rows = rows;
    this.#kind = reader.varint();
    this.#parking = reader.varint();
    this.#failures = reader.varint();
    const textsBytes = reader.varint();
    const restBytes = reader.varint();
    this.#textsAt = reader.offset;
    this.#restAt = this.#textsAt + textsBytes;
    reader.offset = this.#restAt + restBytes;
  }

  get kind() {
    return kindNumbered(this.#state, this.#kind);
  }

  get spec() {
    return withRare(this.kind.spec, this.#rare());
  }

  get payloads() {
    return this.kind.payloads;
  }

  get tasks() {
    return this.#parking > 0 ? parkedColumns(this.#parking - 1, this.#failures) : oneTask(false);
  }

  get steps() {
    return this.#parking > 0 ? readSteps(this.#afterNumbers()) : undefined;
  }

  get id() {
    return this.#text(0);
  }

  get callerId() {
    return this.#text(1);
  }

  get labels() {
    return this.#text(2) || noLabels;
  }

  get createdTime() {
    return this.#integer("createdTime");
  }

  get createdWall() {
    return this.#integer("createdWall");
  }

  get delayMs() {
    return this.#integer("delayMs");
  }

  get wakeTime() {
    return this.createdTime + this.delayMs;
  }

  get hashA() {
    return this.#integer("hashA");
  }

  get hashB() {
    return this.#integer("hashB");
  }

  get runMicros() {
    return this.#integer("runMicros");
  }

  get runCount() {
    return this.#integer("runCount");
  }

  get ended() {
    return "" as const;
  }

  get endedWall() {
    return 0;
  }

  get flow() {
    return null;
  }

  mentions(text: string): boolean {
    const rows = this.#rows;
    // The first byte of a varint has the lowest seven bits of its value.
    const first = text.charCodeAt(0) & 0x7f;
    for (let at = this.#textsAt; at < this.#restAt; at++)
      if (((rows[at] ?? 0) & 0x7f) === first && this.#hasAt(at, text)) return true;
    return text === "";
  }

  toJob(): Job {
    const numbers = this.#readNumbers();
    const reader = this.#afterNumbers();
    const steps = this.#parking > 0 && readSteps(reader);
    const [time = 0, delayMs = 0, wall = 0] = numbers;
    // oxfmt-ignore
    const job = decodeRow(this.#state, [
      this.number, this.id, this.#kind, this.labels, delayMs, this.#rare(), time, wall, false,
      reader.zigzag(), readText(reader), this.callerId,
    ]);
    const writable: Record<(typeof numberNames)[number], number> = job;
    for (const [i, name] of numberNames.entries()) writable[name] = numbers[i] ?? 0;
    if (steps) {
      park(job, this.#parking - 1, this.#failures);
      job.steps = steps;
    }
    recomputeSums(job);
    return job;
  }

  #hasAt(at: number, text: string): boolean {
    const reader = new ByteReader(this.#rows, at);
    for (let i = 0; i < text.length; i++)
      if (reader.offset >= this.#restAt || reader.varint() !== text.charCodeAt(i)) return false;
    return true;
  }

  #rare(): RareFields | null {
    const json = this.#text(3);
    return json === "" ? null : (JSON.parse(json) as RareFields); // `writeRow` wrote it
  }

  #text(place: number): string {
    const reader = new ByteReader(this.#rows, this.#textsAt);
    for (let i = 0; i < place; i++) reader.skip(reader.varint());
    return readText(reader);
  }

  #integer(name: (typeof numberNames)[number]): number {
    return this.#readNumbers()[numberNames.indexOf(name)] ?? 0;
  }

  #readNumbers(): number[] {
    if (this.#numbers) return this.#numbers;
    const reader = new ByteReader(this.#rows, this.#restAt);
    this.#numbers = numberNames.map(() => reader.zigzag());
    this.#stepsAt = reader.offset;
    return this.#numbers;
  }

  #afterNumbers(): ByteReader {
    this.#readNumbers();
    return new ByteReader(this.#rows, this.#stepsAt);
  }
}

/** The fields are in the order of `noSteps`, so that V8 gives all steps one shape. */
function readSteps(reader: ByteReader): TaskSteps {
  const next = () => reader.zigzag();
  // oxfmt-ignore
  const steps: TaskSteps = {
    task: 0, count: next(), used: next(), bytes: next(), attempt: next(), request: next(), lastEnd: next(),
    isSuspended: true, confirmBy: next(), waits: nothing, events: nothing, missed: nothing, unstarted: next(),
    undo: undefined,
  };
  steps.waits = readList(reader, readWait);
  steps.events = readList(reader, readText);
  steps.missed = readList(reader, readText);
  return steps;
}

function readWait(reader: ByteReader): OpenWait {
  return {
    type: readText(reader) as WaitType, // `writeSteps` wrote it
    name: readText(reader),
    time: reader.zigzag(),
    wall: reader.zigzag(),
    byWall: reader.zigzag() === 1,
    child: reader.zigzag(),
  };
}

function readList<T>(reader: ByteReader, readItem: (reader: ByteReader) => T): readonly T[] {
  const length = reader.varint();
  if (length === 0) return nothing;
  // A literal and `concat` make arrays without spare room.
  let items = [readItem(reader)];
  while (items.length < length) items = items.concat([readItem(reader)]);
  return items;
}

/** A start reads millions of short strings, so there is one reusable array for each length. */
const shortUnits = Array.from({ length: 64 }, (_, length) => Array.from({ length }, () => 0));

function readText(reader: ByteReader): string {
  const length = reader.varint();
  if (length === 0) return "";
  const units = shortUnits[length] ?? [];
  for (let i = 0; i < length; i++) units[i] = reader.varint();
  return String.fromCharCode.apply(null, units);
}
