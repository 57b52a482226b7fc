// Defines and reads the bytes of a packed job, which write-row.ts writes. Snapshots of version 8 contain them as they
// are, so the layout needs a new snapshot version to change.
//
// A row has five sections, so that a scan decodes only the fields that it reads:
//
//   head       number, kind, dormancy (0 if delayed, or else the attempt + 1), failures, the sizes of the other sections
//   deadlines  the cluster time and the wall-clock time of each. They repeat parts of `rest`, to arm timers cheaply.
//   texts      id, caller's id, labels, rare fields as JSON
//   rest       the `numberNames`, the steps of a suspended job, the input's checksum, and since version 9 `restrictionsOf`
//   input      the bytes of the input line
//
// All but the input are varints. A string is its length and its UTF-16 code units, which preserves lone surrogates (J9).

import { ByteReader, ByteWriter } from "../../protocol/varint.ts";
import type { WaitType } from "../../protocol/model/steps.ts";
import { oneTask, dormantColumns } from "../columns.ts";
import { present } from "../invariants.ts";
import { decodeRow, makeDormant, restrict } from "../jobs/job-snapshot.ts";
import { kindNumbered } from "../jobs/kind-table.ts";
import { noLabels, withRare } from "../jobs/kinds.ts";
import type { RareFields } from "../jobs/rare-fields.ts";
import { keepLines, stringBytesMax } from "../parts.ts";
import type { Deadline, Job, PackedJob, State } from "../state.ts";
import { nothing, type OpenWait, type TaskSteps } from "../steps/steps.ts";
import { recomputeSums } from "../sums.ts";
import { mixHash } from "./job-index.ts";
import type { PackedChoice, Run } from "./job-table.ts";

/** A load reads the first four, so they come first. */
// oxfmt-ignore
export const numberNames = [
  "hashA", "hashB", "runMicros", "runCount", "createdTime", "delayMs", "createdWall", "wakeTime",
  "startedWall", "attempts", "attemptsLost",
] as const satisfies (keyof Job)[];

const textNames = ["id", "callerId", "labels", "rare"] as const;
type TextName = (typeof textNames)[number];

/** Stands for the wall-clock time of a deadline that has none. */
export const noWall = -1;

type Kinds = Pick<State, "kinds">;

/** Returns the same rows each time, from a place outside the state such as a snapshot's file. */
export type ReadRows = () => Uint8Array;

/** A range of the rows that `read` returns. */
interface ExternalRows {
  readonly read: ReadRows;
  readonly start: number;
  readonly end?: number;
}

const anyRows: PackedChoice = { delayed: true, suspended: true };

export class RowRun implements Run<PackedJob> {
  readonly number: number;
  readonly #source: Uint8Array | ExternalRows;
  readonly #state: Kinds;
  mayHave: PackedChoice;

  constructor(state: Kinds, source: Uint8Array | ExternalRows, mayHave = anyRows) {
    this.mayHave = mayHave;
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

  jobs(choice?: PackedChoice): PackedJob[] {
    if (
      choice &&
      !(choice.delayed && this.mayHave.delayed) &&
      !(choice.suspended && this.mayHave.suspended)
    )
      return [];
    const { rows } = this;
    const jobs: Row[] = [];
    for (const reader = new ByteReader(rows); reader.left > 0;)
      jobs.push(new Row(this.#state, rows, reader));
    const suspended = jobs.filter((job) => job.isSuspended).length;
    this.mayHave = { delayed: suspended < jobs.length, suspended: suspended > 0 };
    return choice
      ? jobs.filter((job) => (job.isSuspended ? choice.suspended : choice.delayed))
      : jobs;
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
    return [new RowRun(this.#state, part, this.mayHave)];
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
  const bytes = reader.varint() + reader.varint() + reader.varint() + reader.varint();
  reader.offset += bytes;
  return number;
}

/** Constants are getters too, because a scan creates one instance per job. */
class Row implements PackedJob {
  readonly number: number;
  readonly #state: Kinds;
  readonly #rows: Uint8Array;
  readonly #kind: number;
  readonly #dormancy: number;
  readonly #failures: number;
  readonly #deadlinesAt: number;
  readonly #textsAt: number;
  readonly #restAt: number;
  readonly #inputAt: number;
  readonly #end: number;

  /** Moves the reader to the next row. */
  constructor(state: Kinds, rows: Uint8Array, reader: ByteReader) {
    this.number = reader.varint();
    this.#state = state;
    this.#rows = rows;
    this.#kind = reader.varint();
    this.#dormancy = reader.varint();
    this.#failures = reader.varint();
    const deadlinesBytes = reader.varint();
    const textsBytes = reader.varint();
    const restBytes = reader.varint();
    const inputBytes = reader.varint();
    this.#deadlinesAt = reader.offset;
    this.#textsAt = this.#deadlinesAt + deadlinesBytes;
    this.#restAt = this.#textsAt + textsBytes;
    this.#inputAt = this.#restAt + restBytes;
    reader.offset = this.#end = this.#inputAt + inputBytes;
  }

  get kind() {
    return kindNumbered(this.#state, this.#kind);
  }

  get isSuspended() {
    return this.#dormancy > 0;
  }

  get spec() {
    return withRare(this.kind.spec, this.#rare());
  }

  get payloads() {
    return this.kind.payloads;
  }

  get tasks() {
    return this.#dormancy > 0 ? dormantColumns(this.#dormancy - 1, this.#failures) : oneTask(false);
  }

  get steps() {
    return this.#dormancy > 0 ? readSteps(this.#atNumber(numberNames.length)) : undefined;
  }

  get deadlines() {
    const found: Deadline[] = [];
    for (
      const reader = new ByteReader(this.#rows, this.#deadlinesAt);
      reader.offset < this.#textsAt;
    ) {
      const time = reader.zigzag();
      const wall = reader.zigzag();
      found.push({ time, wall: wall === noWall ? undefined : wall });
    }
    return found;
  }

  get id() {
    return this.#text("id");
  }

  get callerId() {
    return this.#text("callerId");
  }

  get labels() {
    return this.#text("labels") || noLabels;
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
    return this.#integer("wakeTime");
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

  get labelsLength() {
    return this.#atText("labels").varint() || noLabels.length;
  }

  get longInput() {
    return this.#end - this.#inputAt > stringBytesMax ? this.#input() : null;
  }

  hashOf(name: "id" | "callerId", seed: number): number | undefined {
    const reader = this.#atText(name);
    const length = reader.varint();
    let hash = seed;
    for (let i = 0; i < length; i++) hash = mixHash(hash, reader.varint());
    return length === 0 ? undefined : hash;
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
    const reader = this.#atNumber(0);
    const numbers = numberNames.map(() => reader.zigzag());
    const steps = this.#dormancy > 0 && readSteps(reader);
    const { createdTime: time, createdWall: wall, delayMs } = this;
    // oxfmt-ignore
    const job = decodeRow(this.#state, [
      this.number, this.id, this.#kind, this.labels, delayMs, this.#rare(), time, wall, false,
      reader.zigzag(), "", this.callerId,
    ]);
    Object.assign(present(job.parts[0], "the part of a row"), keepLines(job, this.#input(), 1));
    const writable: Record<(typeof numberNames)[number], number> = job;
    for (const [i, name] of numberNames.entries()) writable[name] = numbers[i] ?? 0;
    if (steps) {
      makeDormant(job, this.#dormancy - 1, this.#failures);
      job.steps = steps;
    }
    const next = () => (reader.offset < this.#inputAt ? reader.zigzag() : 0);
    restrict(job, next(), next());
    recomputeSums(job);
    return job;
  }

  #input(): Uint8Array {
    return this.#rows.subarray(this.#inputAt, this.#end);
  }

  #hasAt(at: number, text: string): boolean {
    const reader = new ByteReader(this.#rows, at);
    for (let i = 0; i < text.length; i++)
      if (reader.offset >= this.#restAt || reader.varint() !== text.charCodeAt(i)) return false;
    return true;
  }

  #rare(): RareFields | null {
    const json = this.#text("rare");
    return json === "" ? null : (JSON.parse(json) as RareFields); // `writeRow` wrote it
  }

  #text(name: TextName): string {
    return readText(this.#atText(name));
  }

  #atText(name: TextName): ByteReader {
    const reader = new ByteReader(this.#rows, this.#textsAt);
    for (let i = 0; textNames[i] !== name; i++) reader.skip(reader.varint());
    return reader;
  }

  #integer(name: (typeof numberNames)[number]): number {
    return this.#atNumber(numberNames.indexOf(name)).zigzag();
  }

  #atNumber(place: number): ByteReader {
    const reader = new ByteReader(this.#rows, this.#restAt);
    reader.skip(place);
    return reader;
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
