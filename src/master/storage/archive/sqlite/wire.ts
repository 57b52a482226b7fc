// The messages between the archive and its thread: calls, notices and added batches. Batches are encoded by
// hand, because transferring one buffer costs the loop much less than cloning a thousand small objects.
//
//   batch   varints for index, wall and event count, then the events
//   event   a kind byte, then its fields: varints, and length-prefixed strings and bytes

import type { EndState, Labels } from "../../../../protocol/model.ts";
import { endStates } from "../../../../protocol/model.ts";
import { ByteReader, type ByteWriter } from "../../../../protocol/varint.ts";
import { eventKinds, eventLevels } from "../../../../protocol/event.ts";
import type {
  AddedBatch,
  Archive,
  ArchiveEvent,
  ArchiveReads,
  IndexRange,
  JobAdded,
  Noted,
  ResultsPage,
  ResultsQuery,
} from "../archive.ts";
import type { PlainStoreError } from "../../store-error.ts";
import type { ArchiveOptions } from "./connection.ts";

export interface ArchiveCalls
  extends Omit<ArchiveReads, "results">, Required<Pick<Archive, "flush" | "prune" | "copyTo">> {
  open(options: ArchiveOptions): Pick<Archive, "watermark" | "lacks">;
  /** One-way. The bytes come from `writeAdded`. */
  add(bytes: Uint8Array): void;
  /** One-way. */
  skip(range: IndexRange): void;
  /** The items travel as one outcome block, which can be transferred instead of cloned. */
  results(
    job: number,
    query: ResultsQuery,
  ): Omit<ResultsPage, "items"> & { readonly bytes: Uint8Array };
  close(): void;
}

export type ArchiveNotice =
  | { readonly kind: "committed"; readonly watermark: number; readonly bytes: number }
  | { readonly kind: "trouble"; readonly trouble: PlainStoreError | undefined };

const kinds = ["job", "inputs", "outcomes", "attempt", "jobEnded", "retired", "note"] as const;

export function writeAdded(writer: ByteWriter, added: AddedBatch): void {
  writer.varint(added.index);
  writer.varint(Math.max(0, Math.round(added.wall)));
  writer.varint(added.events.length);
  for (const event of added.events) writeEvent(writer, event);
}

export function* readAll(bytes: Uint8Array): Iterable<AddedBatch> {
  const reader = new ByteReader(bytes);
  while (reader.left > 0) {
    const index = reader.varint();
    const wall = reader.varint();
    const events = Array.from({ length: reader.varint() }, () => readEvent(reader));
    yield { index, wall, events };
  }
}

function writeEvent(writer: ByteWriter, event: ArchiveEvent): void {
  writer.byte(kinds.indexOf(event.kind));
  if (event.kind === "note") return writeNote(writer, event);
  writer.varint(event.kind === "job" ? event.number : event.job);
  switch (event.kind) {
    case "job":
      writer.byte(event.audited ? 1 : 0);
      for (const field of [event.id, event.queue, event.task, event.by, event.json]) {
        writeText(writer, field);
      }
      writeText(writer, JSON.stringify(event.labels));
      return writer.varint(Math.max(0, Math.round(event.created)));
    case "inputs":
      writer.varint(event.first);
      writer.varint(event.count);
      return writeBytes(writer, event.bytes);
    case "outcomes":
      writer.varint(event.n);
      writeText(writer, event.worker);
      return writeBytes(writer, event.block);
    case "attempt":
      for (const field of [event.task, event.attempt, event.code, event.charged ? 1 : 0]) {
        writer.varint(field);
      }
      for (const field of [event.started, event.micros, event.logBytes]) {
        writer.varint(Math.max(0, Math.round(field)));
      }
      writeText(writer, event.worker);
      writer.byte(event.asks ? 1 : 0);
      writer.byte(event.error ? 1 : 0);
      return event.error ? writeBytes(writer, event.error) : undefined;
    case "jobEnded":
      writer.byte(endStates.indexOf(event.state));
      return writeText(writer, event.json);
    case "retired":
      return undefined;
    default:
      return event satisfies never;
  }
}

function readEvent(reader: ByteReader): ArchiveEvent {
  const kind = kinds[reader.byte()];
  if (kind === "note") return readNote(reader);
  const job = reader.varint();
  switch (kind) {
    case "job":
      return { audited: reader.byte() === 1, ...readJob(reader, job) };
    case "inputs":
      return {
        kind,
        job,
        first: reader.varint(),
        count: reader.varint(),
        bytes: readBytes(reader),
      };
    case "outcomes":
      return { kind, job, n: reader.varint(), worker: readText(reader), block: readBytes(reader) };
    case "attempt":
      return {
        kind,
        job,
        task: reader.varint(),
        attempt: reader.varint(),
        code: reader.varint(),
        charged: reader.varint() === 1,
        started: reader.varint(),
        micros: reader.varint(),
        logBytes: reader.varint(),
        worker: readText(reader),
        asks: reader.byte() === 1,
        error: reader.byte() === 1 ? readBytes(reader) : null,
      };
    case "jobEnded":
      return { kind, job, state: endStateAt(reader.byte()), json: readText(reader) };
    case "retired":
      return { kind, job };
    default:
      throw new RangeError(`unknown kind of archive event: ${String(kind satisfies undefined)}`);
  }
}

function writeNote(writer: ByteWriter, note: Noted): void {
  writer.byte(eventKinds.indexOf(note.about));
  writer.byte(eventLevels.indexOf(note.level));
  for (const field of [note.text, note.job, note.worker, note.queue, note.master, note.by ?? ""]) {
    writeText(writer, field);
  }
  writeText(writer, JSON.stringify({ trouble: note.trouble, facts: note.facts }));
}

function readNote(reader: ByteReader): Noted {
  const about = eventKinds[reader.byte()];
  const level = eventLevels[reader.byte()];
  if (!about || !level) throw new RangeError("unknown kind or level of a note");
  const text = readText(reader);
  const [job, worker] = [readText(reader), readText(reader)];
  const [queue, master] = [readText(reader), readText(reader)];
  const by = readText(reader);
  // `writeNote` wrote this JSON.
  const fields = JSON.parse(readText(reader)) as Pick<Noted, "trouble" | "facts">;
  const more = { ...(by && { by }), ...fields };
  return { kind: "note", about, level, text, job, worker, queue, master, ...more };
}

function readJob(reader: ByteReader, number: number): JobAdded {
  const id = readText(reader);
  const queue = readText(reader);
  const task = readText(reader);
  const by = readText(reader);
  const json = readText(reader);
  // This process has just written the JSON from the same type.
  const labels = JSON.parse(readText(reader)) as Labels;
  return { kind: "job", number, id, queue, labels, task, by, json, created: reader.varint() };
}

export function endStateAt(place: number): EndState {
  const state = endStates[place];
  if (!state) throw new RangeError(`unknown final state ${place}`);
  return state;
}

function writeText(writer: ByteWriter, value: string): void {
  writeBytes(writer, Buffer.from(value));
}

function writeBytes(writer: ByteWriter, value: Uint8Array): void {
  writer.varint(value.length);
  writer.bytes(value);
}

function readText(reader: ByteReader): string {
  const { buffer, byteOffset, length } = readBytes(reader);
  // For short strings, this is several times as fast as a TextDecoder.
  return Buffer.from(buffer, byteOffset, length).toString();
}

function readBytes(reader: ByteReader): Uint8Array {
  return reader.bytes(reader.varint());
}
