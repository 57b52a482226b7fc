// The messages between the archive and its thread: calls, notices and added batches. Batches are encoded by
// hand, because transferring one buffer and one string costs the loop much less than cloning a thousand small
// objects.
//
//   batch   varints for index, wall and event count, then the events
//   event   a kind byte, then its fields: varints, length-prefixed bytes, and the lengths of texts
//   spec    its position in the list of specs that both sides keep, and its text, which is empty if it is known

import type { LateCancel } from "../../../../core/ids/entries.ts";
import type { EndState } from "../../../../protocol/model.ts";
import type { StepRecord } from "../../../../protocol/model/steps.ts";
import { endStates } from "../../../../protocol/model.ts";
import { ByteReader, ByteWriter } from "../../../../protocol/varint.ts";
import { eventKinds, eventLevels } from "../../../../protocol/event.ts";
import type {
  AddedBatch,
  Archive,
  ArchiveEvent,
  ArchiveReads,
  IndexRange,
  Noted,
  ResultsPage,
  ResultsQuery,
} from "../archive.ts";
import type { JobsQuery } from "../archive.ts";
import type { JobFacts } from "../job-json.ts";
import type { PlainStoreError } from "../../store-error.ts";
import type { ArchiveOptions } from "./connection.ts";
import { measureKinds, type Measure } from "../named/measures.ts";
import type { FilterBits } from "../id-filter.ts";

/** Short reads about one job. Concurrent calls of one of them share a message. */
export type GatheredRead =
  | "job"
  | "jobHead"
  | "mayBeLinked"
  | "sharesCallerId"
  | "isPlainFailure"
  | "plainFailure"
  | "endedInOrder"
  | "steppedTasks"
  | "steps"
  | "task"
  | "inputs"
  | "endedTasks";

export type PlainRow = readonly [
  id: string,
  kind: string,
  own: string,
  labels: string,
  input: Uint8Array,
];

export interface ArchiveCalls
  extends
    Omit<ArchiveReads, "results" | "jobHeads" | "jobHead" | "plainFailure">,
    Pick<Archive, "flush" | "prune"> {
  open(options: ArchiveOptions): Pick<Archive, "watermark" | "lacks" | "extent" | "failingTasks">;
  /** One-way. */
  add(pack: Pack): void;
  /** One-way. */
  skip(range: IndexRange): void;
  /** One-way. */
  sampleBacklogs: Archive["sampleBacklogs"];
  /** The items travel as one outcome block, which can be transferred instead of cloned. */
  results(
    job: number,
    query: ResultsQuery,
  ): Omit<ResultsPage, "items"> & { readonly bytes: Uint8Array };
  /** These return JSON, which costs much less to send than the objects do. */
  jobHeads(query: JobsQuery): string;
  jobHead(ref: number | string): string | undefined;
  /** The job travels as the strings of its row, for the same reason. */
  plainFailure(job: number): PlainRow | undefined;
  /** Makes a read once for each list of arguments, and lets other calls in between. */
  each(read: GatheredRead, calls: readonly (readonly unknown[])[]): readonly unknown[];
  /** A filter of all callers' ids. */
  idFilter(): FilterBits;
  copyStill(path: string): void;
  finishCopy(): void;
  close(): void;
}

type Committed = Pick<Archive, "watermark" | "extent" | "failingTasks">;

export type ArchiveNotice =
  | ({ readonly kind: "committed"; readonly bytes: number } & Committed)
  | { readonly kind: "failure"; readonly failure: PlainStoreError | undefined };

const kinds = [
  "job",
  "inputs",
  "outcomes",
  "attempt",
  "steps",
  "facts",
  "jobEnded",
  "retired",
  "deleted",
  "retried",
  "idReused",
  "note",
  "measures",
  "closedLate",
  "replaced",
  "cancelledLate",
] as const;

/** Encoded batches. `text` is all their texts, one after the other. */
export interface Pack {
  readonly bytes: Uint8Array;
  readonly text: string;
}

export function sizeOf({ bytes, text }: Pack): number {
  return bytes.length + text.length;
}

/** The list of specs is reset when their texts reach this length. */
const specCharsMax = 2 * 1024 * 1024;

export class PackWriter {
  #out = new ByteWriter(4_096);
  #text = "";
  readonly #specs = new Map<string, number>();
  #specChars = 0;

  get size(): number {
    return this.#out.length + this.#text.length;
  }

  add({ index, wall, events }: AddedBatch): void {
    this.#out.varint(index);
    this.#whole(wall);
    this.#out.varint(events.length);
    for (const event of events) this.#event(event);
  }

  /** Returns what was added since the last call. */
  take(): Pack {
    const pack = { bytes: this.#out.done(), text: this.#text };
    // Starting at the previous size avoids growing the buffer step by step.
    this.#out = new ByteWriter(Math.min(1024 * 1024, Math.max(4_096, pack.bytes.length)));
    this.#text = "";
    return pack;
  }

  #event(event: ArchiveEvent): void {
    const out = this.#out;
    out.byte(kinds.indexOf(event.kind));
    if (event.kind === "note") return this.#note(event);
    if (event.kind === "measures") return this.#measures(event.measures);
    out.varint(event.job);
    switch (event.kind) {
      case "job":
        out.byte(event.audited ? 1 : 0);
        return this.#facts(event.facts);
      case "inputs":
        out.varint(event.first);
        out.varint(event.count);
        return this.#bytes(event.bytes);
      case "outcomes":
        out.varint(event.n);
        this.#string(event.worker);
        return this.#bytes(event.block);
      case "attempt":
        for (const field of [event.task, event.attempt, event.code, event.charged ? 1 : 0]) {
          out.varint(field);
        }
        for (const field of [event.started, event.micros, event.logBytes]) this.#whole(field);
        this.#string(event.worker);
        out.byte(event.isHeld ? 1 : 0);
        out.byte(event.error ? 1 : 0);
        return event.error ? this.#bytes(event.error) : undefined;
      case "facts":
        return this.#string(JSON.stringify(event));
      case "steps":
        out.varint(event.task);
        out.varint(event.first);
        return this.#string(JSON.stringify(event.records));
      case "jobEnded":
        out.byte(endStates.indexOf(event.state));
        return this.#facts(event.facts);
      case "retried":
      case "replaced":
      case "idReused":
        return this.#string(event.by);
      case "cancelledLate":
        return this.#string(JSON.stringify(event.cancel));
      case "closedLate":
        return this.#string(event.progress);
      case "retired":
      case "deleted":
        return undefined;
      default:
        return event satisfies never;
    }
  }

  #note(note: Noted): void {
    this.#out.byte(eventKinds.indexOf(note.about));
    this.#out.byte(eventLevels.indexOf(note.level));
    const { text, job, worker, queue, master, by = "", trouble, facts } = note;
    for (const field of [text, job, worker, queue, master, by]) this.#string(field);
    this.#string(JSON.stringify({ trouble, facts }));
  }

  #measures(measures: readonly Measure[]): void {
    this.#out.varint(measures.length);
    for (const { kind, task, job, count, micros, version, id, retryOf, position } of measures) {
      this.#out.byte(measureKinds.indexOf(kind));
      this.#string(task);
      this.#out.varint(job);
      this.#out.varint(count);
      this.#whole(micros);
      this.#string(version);
      this.#string(id);
      this.#string(retryOf ?? "");
      this.#out.varint(position);
    }
  }

  #facts(facts: JobFacts): void {
    this.#spec(facts.spec);
    this.#string(facts.id);
    this.#string(facts.own);
    this.#string(facts.labels);
    this.#string(facts.progress);
    this.#whole(facts.created);
  }

  #spec(spec: string): void {
    const known = this.#specs.get(spec);
    if (known === undefined) {
      if (this.#specChars > specCharsMax) {
        this.#specs.clear();
        this.#specChars = 0;
      }
      this.#specs.set(spec, this.#specs.size);
      this.#specChars += spec.length;
    }
    this.#out.varint(known ?? this.#specs.size - 1);
    this.#string(known === undefined ? spec : "");
  }

  #whole(value: number): void {
    this.#out.varint(Math.max(0, Math.round(value)));
  }

  #string(value: string): void {
    this.#out.varint(value.length);
    this.#text += value;
  }

  #bytes(value: Uint8Array): void {
    this.#out.varint(value.length);
    this.#out.bytes(value);
  }
}

/** V8 copies shorter slices of a string. */
const slicedLengthMin = 13;

export class PackReader {
  readonly #in: ByteReader;
  readonly #text: string;
  readonly #specs: string[];
  #textAt = 0;

  /** `specs` must be as the reader of the previous pack has left them. */
  constructor({ bytes, text }: Pack, specs: string[]) {
    this.#in = new ByteReader(bytes);
    this.#text = text;
    this.#specs = specs;
  }

  *batches(): Iterable<AddedBatch> {
    while (this.#in.left > 0) {
      const index = this.#in.varint();
      const wall = this.#in.varint();
      const events: ArchiveEvent[] = [];
      for (let left = this.#in.varint(); left > 0; left--) events.push(this.#event());
      yield { index, wall, events };
    }
  }

  #event(): ArchiveEvent {
    const from = this.#in;
    const kind = kinds[from.byte()];
    if (kind === "note") return this.#note();
    if (kind === "measures") return { kind, measures: this.#measures() };
    const job = from.varint();
    switch (kind) {
      case "job":
        return {
          kind,
          job,
          audited: from.byte() === 1,
          facts: this.#facts(),
        };
      case "inputs":
        return { kind, job, first: from.varint(), count: from.varint(), bytes: this.#bytes() };
      case "outcomes":
        return { kind, job, n: from.varint(), worker: this.#string(), block: this.#bytes() };
      case "attempt":
        return {
          kind,
          job,
          task: from.varint(),
          attempt: from.varint(),
          code: from.varint(),
          charged: from.varint() === 1,
          started: from.varint(),
          micros: from.varint(),
          logBytes: from.varint(),
          worker: this.#string(),
          isHeld: from.byte() === 1,
          error: from.byte() === 1 ? this.#bytes() : null,
        };
      case "facts":
        return JSON.parse(this.#string());
      case "steps": {
        const [task, first] = [from.varint(), from.varint()];
        // `PackWriter` wrote this JSON.
        return { kind, job, task, first, records: JSON.parse(this.#string()) as StepRecord[] };
      }
      case "jobEnded":
        return { kind, job, state: endStateAt(from.byte()), facts: this.#facts() };
      case "retried":
      case "replaced":
      case "idReused":
        return { kind, job, by: this.#string() };
      case "cancelledLate":
        return { kind, job, cancel: JSON.parse(this.#string()) as LateCancel };
      case "closedLate":
        return { kind, job, progress: this.#string() };
      case "retired":
      case "deleted":
        return { kind, job };
      default:
        throw new RangeError(`unknown kind of archive event: ${String(kind satisfies undefined)}`);
    }
  }

  #note(): Noted {
    const about = eventKinds[this.#in.byte()];
    const level = eventLevels[this.#in.byte()];
    if (!about || !level) throw new RangeError("unknown kind or level of a note");
    const text = this.#string();
    const [job, worker] = [this.#string(), this.#string()];
    const [queue, master] = [this.#string(), this.#string()];
    const by = this.#string();
    // `PackWriter` wrote this JSON.
    const fields = JSON.parse(this.#string()) as Pick<Noted, "trouble" | "facts">;
    const more = { ...(by && { by }), ...fields };
    return { kind: "note", about, level, text, job, worker, queue, master, ...more };
  }

  #measures(): Measure[] {
    const measures: Measure[] = [];
    for (let left = this.#in.varint(); left > 0; left--) {
      const kind = measureKinds[this.#in.byte()];
      if (!kind) throw new RangeError("unknown kind of a measure");
      measures.push({
        kind,
        task: this.#name(),
        job: this.#in.varint(),
        count: this.#in.varint(),
        micros: this.#in.varint(),
        version: this.#name(),
        id: this.#name(),
        retryOf: this.#name() || undefined,
        position: this.#in.varint(),
      });
    }
    return measures;
  }

  /** A text that its reader may keep. A long slice would keep the text of its entire pack alive. */
  #name(): string {
    const text = this.#string();
    return text.length < slicedLengthMin ? text : Buffer.from(text).toString();
  }

  #facts(): JobFacts {
    return {
      spec: this.#spec(),
      id: this.#string(),
      own: this.#string(),
      labels: this.#string(),
      progress: this.#string(),
      created: this.#in.varint(),
    };
  }

  #spec(): string {
    const ordinal = this.#in.varint();
    const text = this.#string();
    if (text !== "") {
      // A slice would keep the whole text of its pack alive, so keep a copy.
      this.#specs[ordinal] = Buffer.from(text).toString();
      this.#specs.length = ordinal + 1;
    }
    const spec = this.#specs[ordinal];
    if (spec === undefined) throw new RangeError(`spec ${ordinal} was never sent`);
    return spec;
  }

  #string(): string {
    const from = this.#textAt;
    this.#textAt += this.#in.varint();
    return this.#text.slice(from, this.#textAt);
  }

  #bytes(): Uint8Array {
    return this.#in.bytes(this.#in.varint());
  }
}

export function endStateAt(ordinal: number): EndState {
  const state = endStates[ordinal];
  if (!state) throw new RangeError(`unknown final state ${ordinal}`);
  return state;
}
