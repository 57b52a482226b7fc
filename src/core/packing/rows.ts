// Defines and reads the bytes of a packed job, which write-row.ts writes. Snapshots contain them, so the layout needs
// a new feature level to change.
//
// A row has these sections, so that a scan decodes only the fields that it reads:
//
//   prefix     0, the `traits` and the phase, the ticket, the job's part of `State.bytes`, the address of the body or 0.
//              Snapshots below level 12 have no prefix, and only delayed and suspended jobs.
//   head       number, kind, dormancy (the attempt + 1 if it is suspended, or else 0), failures, the sizes of the rest
//   deadlines  the cluster time and the wall-clock time of each. They repeat other fields, to arm timers cheaply.
//   texts      id, caller's id, labels, rare fields as JSON, and what a split adds to the key of its class
//   rest       the `numberNames`, the steps of a suspended job, the input's checksum, its past if it has one
//              (see row-fields.ts), and since level 9 `restrictionsOf`
//   body       the input line
//
// A long body is stored apart from its page, so that a scan does not read it and packing does not copy it. Snapshots
// have all bodies in their rows. All but the input are varints. A string is its length and its UTF-16 code units,
// which preserves lone surrogates (J9).

import { jobPhases, type JobPhase } from "../../protocol/model.ts";
import { ByteReader, type ByteWriter } from "../../protocol/varint.ts";
import { oneTask, dormantColumns } from "../columns.ts";
import { withTicket } from "../digest.ts";
import { present } from "../invariants.ts";
import { hasJob } from "../wait-queue.ts";
import { decodeRow, makeDormant, restrict } from "../jobs/job-snapshot.ts";
import { keysOf, kindNumbered } from "../jobs/kind-table.ts";
import { noLabels, withRare } from "../jobs/kinds.ts";
import type { RareFields } from "../jobs/rare-fields.ts";
import { keepLines } from "../parts.ts";
import type { Deadline, Job, PackedJob, State } from "../state.ts";
import { recomputeSums } from "../sums.ts";
import { mixHash } from "./job-index.ts";
import { readPast, readSteps, readText } from "./row-fields.ts";
import { isPacked } from "./scanned.ts";

/** A load reads the first four, so they come first. */
// oxfmt-ignore
export const numberNames = [
  "hashA", "hashB", "runMicros", "runCount", "createdTime", "delayMs", "createdWall", "wakeTime",
  "startedWall", "attempts", "attemptsLost",
] as const satisfies (keyof Job)[];

const textNames = ["id", "callerId", "labels", "rare", "splitKey"] as const;
type TextName = (typeof textNames)[number];

/** Stands for the wall-clock time of a deadline that has none. */
export const noWall = -1;

/** The bits above those of the phase. */
export const traits = {
  past: 16,
  child: 32,
  pinned: 64,
  split: 128,
  unique: 256,
  holdsKey: 512,
  hasTurn: 1_024,
  /** The stored hash is from before the job had its ticket. */
  lateTicket: 2_048,
} as const;
const phaseBits = 15;

/** A longer body is stored apart from its page. */
export const inlineBytesMax = 256;

export interface Prefix {
  readonly traits: number;
  readonly ticket: number;
  readonly bytes: number;
  readonly address: number;
}

export function writePrefix(out: ByteWriter, prefix: Prefix): void {
  out.byte(0);
  out.varint(prefix.traits);
  out.varint(prefix.ticket);
  out.varint(prefix.bytes);
  out.varint(prefix.address);
}

export function rowsIn(state: State, rows: Uint8Array): Row[] {
  const all: Row[] = [];
  for (const reader = new ByteReader(rows); reader.left > 0;)
    all.push(new Row(state, rows, reader));
  return all;
}

/** Skips a row that has a prefix, and returns its job's number. */
export function skipRow(reader: ByteReader): number {
  reader.skip(4);
  const isApart = reader.varint() > 0;
  const number = reader.varint();
  reader.skip(3);
  const bytes = reader.varint() + reader.varint() + reader.varint();
  const bodyBytes = reader.varint();
  reader.offset += isApart ? bytes : bytes + bodyBytes;
  return number;
}

/** Constants are getters too, because a scan creates one instance per job. */
export class Row implements PackedJob {
  readonly number: number;
  readonly ticket: number = 0;
  /** The job's part of `State.bytes`, or 0 if the row has no prefix. */
  readonly bytes: number = 0;
  readonly bodyBytes: number;
  readonly #state: State;
  readonly #rows: Uint8Array;
  readonly #traits: number;
  readonly #address: number = 0;
  readonly #kind: number;
  readonly #dormancy: number;
  readonly #failures: number;
  readonly #start: number;
  readonly #headAt: number;
  readonly #deadlinesAt: number;
  readonly #textsAt: number;
  readonly #restAt: number;
  readonly #bodyAt: number;
  #copy: Job | undefined;
  #spec: Job["spec"] | undefined;

  /** Moves the reader to the next row. */
  constructor(state: State, rows: Uint8Array, reader: ByteReader) {
    this.#state = state;
    this.#rows = rows;
    this.#start = reader.offset;
    let given: number | undefined;
    // No job has the number 0.
    if (rows[reader.offset] === 0) {
      reader.offset++;
      given = reader.varint();
      this.ticket = reader.varint();
      this.bytes = reader.varint();
      this.#address = reader.varint();
    }
    this.#headAt = reader.offset;
    this.number = reader.varint();
    this.#kind = reader.varint();
    this.#dormancy = reader.varint();
    this.#failures = reader.varint();
    this.#traits = given ?? jobPhases.indexOf(this.#dormancy > 0 ? "suspended" : "delayed");
    const deadlinesBytes = reader.varint();
    const textsBytes = reader.varint();
    const restBytes = reader.varint();
    this.bodyBytes = reader.varint();
    this.#deadlinesAt = reader.offset;
    this.#textsAt = this.#deadlinesAt + deadlinesBytes;
    this.#restAt = this.#textsAt + textsBytes;
    this.#bodyAt = this.#restAt + restBytes;
    reader.offset = this.#end;
  }

  get kind() {
    return kindNumbered(this.#state, this.#kind);
  }

  get phase(): JobPhase {
    return present(jobPhases[this.#traits & phaseBits], "the phase of a row");
  }

  get isChild() {
    return this.#has(traits.child);
  }

  get isPinned() {
    return this.#has(traits.pinned);
  }

  get hasUnique() {
    return this.#has(traits.unique);
  }

  get classKey() {
    return this.#keys().classKey;
  }

  get parentKey() {
    return this.#keys().parentKey;
  }

  /**
   * Parent jobs are moved to a separate class all together. To avoid rewriting their rows, only that class's wait queue
   * records the move.
   */
  get apartKey() {
    if (this.#has(traits.split)) return this.parentKey + this.#text("splitKey");
    if (this.phase !== "ready") return null;
    const own = this.#state.classes.get(this.parentKey);
    return own && hasJob(own, this.number) ? own.key : null;
  }

  get spec() {
    return (this.#spec ??= withRare(this.kind.spec, this.#rare()));
  }

  get payloads() {
    return this.kind.payloads;
  }

  get tasks() {
    if (this.#dormancy > 0) return dormantColumns(this.#dormancy - 1, this.#failures);
    return this.#whole()?.tasks ?? oneTask(this.phase === "ready");
  }

  get steps() {
    if (this.#dormancy === 0) return this.#whole()?.steps;
    return readSteps(this.#atNumber(numberNames.length), true);
  }

  get ignoresWall() {
    return this.#whole()?.ignoresWall;
  }

  get backoffWalls() {
    return this.#whole()?.backoffWalls;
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

  get startedWall() {
    return this.#integer("startedWall");
  }

  get hashA() {
    return this.#hash()[0];
  }

  get hashB() {
    return this.#hash()[1];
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
    return this.#build(true);
  }

  toCopy(): Job {
    if (this.#address === 0) return this.toJob();
    const job = this.#build(false);
    deferInput(this.#state, job);
    return job;
  }

  #build(withInput: boolean): Job {
    const reader = this.#atNumber(0);
    const numbers = numberNames.map(() => reader.zigzag());
    const job = this.#withoutInput(reader);
    const part = present(job.parts[0], "the part of a row");
    if (withInput) Object.assign(part, keepLines(job, this.#body(), 1));
    const writable: Record<(typeof numberNames)[number], number> = job;
    for (const [i, name] of numberNames.entries()) writable[name] = numbers[i] ?? 0;
    job.ticket = this.ticket;
    if (this.#has(traits.lateTicket)) [job.hashA, job.hashB] = this.#hash();
    job.apartKey = this.apartKey;
    if (this.#has(traits.holdsKey)) job.holdsKey = true;
    if (this.#has(traits.hasTurn)) job.hasUpstreamEnded = true;
    recomputeSums(job);
    return job;
  }

  /** Appends the row as it is. */
  copyTo(out: ByteWriter): void {
    out.bytes(this.#rows.subarray(this.#start, this.#end));
  }

  /** Appends the row of a job that has had no ticket. */
  copyWithTicket(out: ByteWriter, ticket: number): void {
    const { bytes } = this;
    const own = this.#traits | traits.lateTicket;
    writePrefix(out, { traits: own, ticket, bytes, address: this.#address });
    out.bytes(this.#rows.subarray(this.#headAt, this.#end));
  }

  /** Appends the row with its body, as a snapshot has it. */
  storeTo(out: ByteWriter, hasPrefix: boolean): void {
    if (hasPrefix) this.#writePrefix(out, this.bytes, 0);
    out.bytes(this.#rows.subarray(this.#headAt, this.#bodyAt));
    out.bytes(this.#body());
  }

  /** The reverse of `storeTo`. With `keep`, a long body stays where it is. */
  spillTo(out: ByteWriter, bytes: number, keep?: (start: number, length: number) => number): void {
    const address =
      this.bodyBytes <= inlineBytesMax
        ? 0
        : (keep?.(this.#bodyAt, this.bodyBytes) ??
          this.#state.packing.spill.put(this.#body(), this.number));
    this.#writePrefix(out, bytes, address);
    out.bytes(this.#rows.subarray(this.#headAt, address === 0 ? this.#end : this.#bodyAt));
  }

  freeBody(): void {
    if (this.#address > 0) this.#state.packing.spill.free(this.#address, this.bodyBytes);
  }

  #writePrefix(out: ByteWriter, bytes: number, address: number): void {
    writePrefix(out, { traits: this.#traits, ticket: this.ticket, bytes, address });
  }

  /** The reader is past the numbers. */
  #withoutInput(reader: ByteReader): Job {
    const steps = this.#dormancy > 0 && readSteps(reader, true);
    const { createdTime: time, createdWall: wall, delayMs } = this;
    // oxfmt-ignore
    const job = decodeRow(this.#state, [
      this.number, this.id, this.#kind, this.labels, delayMs, this.#rare(), time, wall, this.phase === "ready",
      reader.zigzag(), "", this.callerId,
    ]);
    if (steps) {
      makeDormant(job, this.#dormancy - 1, this.#failures);
      job.steps = steps;
    }
    if (this.#has(traits.past)) readPast(reader, job);
    const next = () => (reader.offset < this.#bodyAt ? reader.zigzag() : 0);
    restrict(job, next(), next());
    return job;
  }

  #whole(): Job | undefined {
    return this.#has(traits.past) ? (this.#copy ??= this.toCopy()) : undefined;
  }

  #hash(): readonly [number, number] {
    const reader = this.#atNumber(0);
    const [a, b] = [reader.zigzag(), reader.zigzag()];
    return this.#has(traits.lateTicket) ? withTicket(a, b, this.ticket) : [a, b];
  }

  #keys() {
    return this.isChild ? keysOf(this.kind, this.spec) : this.kind.keys;
  }

  #has(trait: number): boolean {
    return (this.#traits & trait) !== 0;
  }

  get #end(): number {
    return this.#address > 0 ? this.#bodyAt : this.#bodyAt + this.bodyBytes;
  }

  #body(): Uint8Array {
    if (this.#address === 0) return this.#rows.subarray(this.#bodyAt, this.#end);
    return this.#state.packing.spill.get(this.#address, this.bodyBytes, this.number);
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

  #atNumber(index: number): ByteReader {
    const reader = new ByteReader(this.#rows, this.#restAt);
    reader.skip(index);
    return reader;
  }
}

/** A copy may outlive its row, so it looks the job up again whenever its input is read. */
function deferInput({ jobs }: State, { number, parts: [part] }: Job): void {
  const current = () => {
    const job = jobs.peek(number);
    return job && (isPacked(job) ? job.toJob() : job).parts[0];
  };
  for (const name of ["bytes", "offsets"] as const)
    Object.defineProperty(part, name, { enumerable: true, get: () => current()?.[name] ?? null });
}
