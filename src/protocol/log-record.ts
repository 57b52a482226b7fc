// The format of an attempt's captured output, as stored by the worker and sent by GET …/logs. A record has a
// 1-byte kind, a 4-byte length (big endian), and its content:
//
//   1 stdout, 2 stderr    printed bytes
//   3 time                8 bytes: the worker's wall time in ms. Later records were printed then or after.
//                         A tag and its content may follow.
//   4 missing             8 bytes: the position to resume from; then a sentence about output that is, or may
//                         be, lost (docs/internals/logs.md). Used only in responses.
//   5, 6 picked           search matches in stdout, stderr. 8 bytes: the position to resume from; then the
//                         lines. Used only in responses.
//
// Released readers print every record kind that they do not know, but they skip the trailing bytes of a time mark. New
// information is therefore added as a tag of the time mark, and never as a new kind:
//
//   no tag                the output up to the next such mark belongs to no step
//   1 step                a name: the output up to the next such mark belongs to this step
//   2 emitted             the step's name or nothing, a newline, and the JSON of a value of `ctx.emit`. Without the
//                         JSON, it says that this value and all later ones were dropped. Without any content, it says
//                         that values may be missing here, because a write failed.
//   3 emitted part        a leading part of such content that is too large for one record. Further parts follow
//                         immediately, and the last has the tag "emitted". Only the first part has a newline.
//   4 unmasked            the next record's bytes before their secrets were masked. Only a command's stdout has this,
//                         because it is a value. A master zeroes the tag and the bytes unless a reader asks for them.

// Every runtime has these, but this layer is compiled without their types.
declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (
  label: string,
  options: { ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

export const logStreams = { stdout: 1, stderr: 2 } as const;
const time = 3;
const missing = 4;
const picked = { stdout: 5, stderr: 6 } as const;
export const logHeadBytes = 5;
const tags = { step: 1, emitted: 2, emittedPart: 3, unmasked: 4 } as const;
const timeBytes = logHeadBytes + 8;
export const emittedHeadBytes = timeBytes + 1;
/** The JSON of a value up to this size takes one record. */
export const unsplitJsonBytesMax = 64 * 1024;
/** This leaves room for the longest name of a step, and keeps a record below 65 KiB. */
const partBytesMax = unsplitJsonBytesMax + 1_000;

export interface LogRecord {
  readonly stream: "stdout" | "stderr";
  readonly bytes: Uint8Array;
  /** The step that printed it, if that is known. It is absent in search results. */
  readonly step?: string | undefined;
}

export interface LogOutput extends LogRecord {
  /** Set if masking has changed a command's stdout. */
  readonly unmasked?: Uint8Array | undefined;
}

/** What a worker adds to a log: output, or the content of a record with the tag "emitted". */
export type LogEntry = LogOutput | { readonly stream: "emitted"; readonly bytes: Uint8Array };

/** `end` is the log position after the record. With `hasMore`, the content continues in the next one. */
export type OnEmitted = (content: Uint8Array, end: number, hasMore: boolean) => void;

/** A record as returned by the reader. */
export interface FoundRecord extends LogRecord {
  /** The worker's wall time, if a time mark has been read. */
  readonly at: number | undefined;
  /** The log position after the record. */
  readonly end: number;
  /** If true, `bytes` is a description of missing output, not the output itself. */
  readonly missing: boolean;
}

export function encodeLogRecord(stream: "stdout" | "stderr", bytes: Uint8Array): Uint8Array {
  const record = head(logStreams[stream], bytes.length);
  record.set(bytes, logHeadBytes);
  return record;
}

export function encodeLogTime(wall: number, step?: string): Uint8Array {
  if (step !== undefined) return tagged(wall, tags.step, new TextEncoder().encode(step));
  const record = head(time, 8);
  setFloat(record, logHeadBytes, wall);
  return record;
}

/** Splits large content into several records, because a push contains only complete records. */
export function encodeLogEmitted(wall: number, content: Uint8Array): Uint8Array[] {
  const records: Uint8Array[] = [];
  let rest = content;
  for (; rest.length > partBytesMax; rest = rest.subarray(partBytesMax))
    records.push(tagged(wall, tags.emittedPart, rest.subarray(0, partBytesMax)));
  records.push(tagged(wall, tags.emitted, rest));
  return records;
}

export function encodeLogUnmasked(wall: number, bytes: Uint8Array): Uint8Array {
  return tagged(wall, tags.unmasked, bytes);
}

/** Returns a function that zeroes the unmasked stdout in consecutive chunks of a log. All positions stay valid. */
export function unmaskedEraser(): (chunk: Uint8Array) => Uint8Array {
  /** The start of the current record up to its tag, and the number of the record's bytes that have been processed. */
  const start = new Uint8Array(timeBytes + 1);
  let passed = 0;
  return (chunk) => {
    let erased = chunk;
    for (let at = 0; at < chunk.length;) {
      if (passed < start.length) start.set(chunk.subarray(at, at + start.length - passed), passed);
      const available = chunk.length - at;
      const size = recordSize(start.subarray(0, passed + available), 0) ?? Infinity;
      const count = Math.min(available, size - passed);
      if (passed + count > timeBytes && start[0] === time && start[timeBytes] === tags.unmasked) {
        if (erased === chunk) erased = new Uint8Array(chunk);
        erased.fill(0, at + Math.max(0, timeBytes - passed), at + count);
      }
      at += count;
      passed = (passed + count) % size;
    }
    return erased;
  };
}

function tagged(wall: number, tag: number, bytes: Uint8Array): Uint8Array {
  const record = head(time, 8 + 1 + bytes.length);
  setFloat(record, logHeadBytes, wall);
  record[timeBytes] = tag;
  record.set(bytes, timeBytes + 1);
  return record;
}

/** `next` is the position at which the log resumes or ends. */
export function encodeLogMissing(next: number, sentence: Uint8Array): Uint8Array {
  return placed(missing, next, sentence);
}

/** Encodes search matches. `next` is the position at which the search resumes. */
export function encodeLogPicked(
  stream: "stdout" | "stderr",
  next: number,
  lines: Uint8Array,
): Uint8Array {
  return placed(picked[stream], next, lines);
}

function placed(kind: number, next: number, bytes: Uint8Array): Uint8Array {
  const record = head(kind, 8 + bytes.length);
  setFloat(record, logHeadBytes, next);
  record.set(bytes, logHeadBytes + 8);
  return record;
}

function head(kind: number, length: number): Uint8Array {
  const record = new Uint8Array(logHeadBytes + length);
  record[0] = kind;
  for (let i = 0; i < 4; i++) record[4 - i] = length >>> (8 * i);
  return record;
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Parses records from chunks as they arrive. */
export class LogRecordReader {
  #rest: Uint8Array = new Uint8Array(0);
  #position: number;
  #at: number | undefined;
  #step: string | undefined;
  #unmasked: Uint8Array | undefined;
  readonly #onEmitted: OnEmitted | undefined;
  /** Whether to return a command's stdout as it was printed. */
  unmasks = false;
  /** The size of the output and the values so far, to compare with the `logBytes` that the worker has reported. */
  contentBytes = 0;

  constructor(from = 0, onEmitted?: OnEmitted) {
    this.#position = from;
    this.#onEmitted = onEmitted;
  }

  /** The position after the last complete record. */
  get position(): number {
    return this.#position;
  }

  /** Whether the reader is at a record boundary. */
  get idle(): boolean {
    return this.#rest.length === 0;
  }

  push(chunk: Uint8Array): FoundRecord[] {
    let all = chunk;
    if (this.#rest.length > 0) {
      all = new Uint8Array(this.#rest.length + chunk.length);
      all.set(this.#rest);
      all.set(chunk, this.#rest.length);
    }
    const records: FoundRecord[] = [];
    let offset = 0;
    for (;;) {
      const size = recordSize(all, offset);
      if (size === undefined || offset + size > all.length) break;
      this.#take(all.subarray(offset, offset + size), records);
      offset += size;
    }
    this.#rest = all.slice(offset);
    return records;
  }

  #take(record: Uint8Array, into: FoundRecord[]): void {
    this.#position += record.length;
    const kind = record[0];
    if (kind === time) return this.#takeMark(record);
    // The missing output may have contained a step mark, so the current step is unknown.
    if (kind === missing) this.#step = undefined;
    const isPlaced = (kind ?? 0) >= missing && record.length >= logHeadBytes + 8;
    if (isPlaced) this.#position = floatAt(record, logHeadBytes);
    else this.contentBytes += record.length - logHeadBytes;
    const unmasked = kind === logStreams.stdout ? this.#unmasked : undefined;
    this.#unmasked = undefined;
    into.push({
      stream: kind === logStreams.stdout || kind === picked.stdout ? "stdout" : "stderr",
      bytes: unmasked ?? record.subarray(isPlaced ? logHeadBytes + 8 : logHeadBytes),
      at: this.#at,
      end: this.#position,
      missing: kind === missing,
      ...(this.#step !== undefined && { step: this.#step }),
    });
  }

  #takeMark(record: Uint8Array): void {
    if (record.length >= timeBytes) this.#at = floatAt(record, logHeadBytes);
    const tag = record[timeBytes];
    if (tag === undefined) this.#step = undefined;
    else if (tag === tags.step) this.#step = utf8.decode(record.subarray(timeBytes + 1));
    else if (tag === tags.unmasked && this.unmasks) this.#unmasked = record.subarray(timeBytes + 1);
    else if (tag === tags.emitted || tag === tags.emittedPart) {
      this.contentBytes += record.length - emittedHeadBytes;
      this.#onEmitted?.(
        record.subarray(emittedHeadBytes),
        this.#position,
        tag === tags.emittedPart,
      );
    }
  }
}

/** The size of the record at `offset`, or undefined if its header is incomplete. */
export function recordSize(bytes: Uint8Array, offset: number): number | undefined {
  if (offset + logHeadBytes > bytes.length) return undefined;
  let length = 0;
  for (let i = 1; i < logHeadBytes; i++) length = length * 256 + (bytes[offset + i] ?? 0);
  return logHeadBytes + length;
}

/** The wall time in the record at `offset`, if that record is a time mark. */
export function markAt(bytes: Uint8Array, offset: number): number | undefined {
  if (bytes[offset] !== time || offset + logHeadBytes + 8 > bytes.length) return undefined;
  return floatAt(bytes, offset + logHeadBytes);
}

/** A shared view for converting numbers. Creating a view per record would cost more than all other work for a short line. */
const float = new DataView(new ArrayBuffer(8));

function floatAt(bytes: Uint8Array, offset: number): number {
  for (let i = 0; i < 8; i++) float.setUint8(i, bytes[offset + i] ?? 0);
  return float.getFloat64(0);
}

function setFloat(bytes: Uint8Array, offset: number, value: number): void {
  float.setFloat64(0, value);
  for (let i = 0; i < 8; i++) bytes[offset + i] = float.getUint8(i);
}
