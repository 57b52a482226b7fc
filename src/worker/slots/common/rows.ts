// Buffers a slot's outcomes as rows in shared memory until they are sent to the worker.
//
//   row     u32 seq, u8 code, f64 micros, u32 length, value (little endian)
//
// The main thread writes rows and sends them in batches. If user code blocks that thread, the watchdog thread
// sends a copy of the unsent rows (slot-thread.ts). So rows are never late and are rarely lost in a crash.
// The worker ignores duplicates. Written rows do not change until `epoch` does, so a copy is consistent if
// the epoch is the same afterward.
//
// A crash must not cost another job its outcome. So unsent rows are appended to a file before the next job
// starts, and the worker reads that file if the process dies. This costs far less than waking the worker.

import { ftruncateSync, writeSync } from "node:fs";

const rowHeaderBytes = 17;

/** Indexes of the shared Int32Array in front of the rows. */
export const cell = {
  /** The attempt that runs; 0 when none does. */
  seq: 0,
  /** The running attempt's `phase`. */
  phase: 1,
  /** Changes whenever rows are sent. */
  epoch: 2,
  /** Bytes of rows that were not sent. */
  pending: 3,
  /** 1 while the watchdog thread is polling. */
  awake: 4,
  /** Process group of the command that runs; 0 when none does. */
  group: 5,
  /** Attempts up to this one have started or were withdrawn. */
  claimed: 6,
  /** The slot's pid if it runs functions one at a time, and otherwise 0. */
  measured: 7,
  /** The attempt that was sampled last, and its largest sample (use-meter.ts). */
  peakSeq: 8,
  peakKiB: 9,
  /** 1 once the application of a hosted worker has listened for how an attempt ends. */
  hasListener: 10,
} as const;

/**
 * Claims the attempts up to `seq`, and returns how many were still free. The main thread claims one to start
 * it, and the watchdog claims all to withdraw them. So no attempt is both started and withdrawn.
 */
export function claim(cells: Int32Array, seq: number): number {
  for (let expected = seq - 1; expected < seq;) {
    const found = Atomics.compareExchange(cells, cell.claimed, expected, seq);
    if (found === expected) return seq - found;
    expected = found;
  }
  return 0;
}

/**
 * A row with one of these codes is printed output or an emitted value. Its run time field holds a sequence number,
 * starting at 1.
 */
export const printCode = { emitted: 253, stdout: 254, stderr: 255 } as const;

/** The file for unsent rows. It is emptied when it has reached about this size. */
export const rowsFile = { fd: 5, bytes: 1_024 * 1_024 } as const;

/** During `files`, a command's files are moved into or out of its folder. */
export const phase = { run: 0, load: 1, setup: 2, files: 3 } as const;

export const cellBytes = 64;
const rowBytesMax = 192 * 1024;

export interface Row {
  readonly seq: number;
  readonly code: number;
  readonly micros: number;
  readonly value: Uint8Array;
}

/** Values are views into `bytes`. A last row that is cut off is left out. */
export function decodeRows(bytes: Uint8Array): Row[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const rows: Row[] = [];
  let offset = 0;
  while (offset + rowHeaderBytes <= bytes.length) {
    const start = offset + rowHeaderBytes;
    const end = start + view.getUint32(offset + 13, true);
    if (end > bytes.length) break;
    rows.push({
      seq: view.getUint32(offset, true),
      code: view.getUint8(offset + 4),
      micros: view.getFloat64(offset + 5, true),
      value: bytes.subarray(start, end),
    });
    offset = end;
  }
  return rows;
}

/** Encodes a row that is too large for the buffer. */
export function encodeRow({ seq, code, micros, value }: Row): Uint8Array {
  const bytes = new Uint8Array(rowHeaderBytes + value.length);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, seq, true);
  view.setUint8(4, code);
  view.setFloat64(5, micros, true);
  view.setUint32(13, value.length, true);
  bytes.set(value, rowHeaderBytes);
  return bytes;
}

/** The reading end, in the watchdog thread. */
export class RowWatch {
  readonly #cells: Int32Array;
  readonly #rows: Uint8Array;
  #seen = { epoch: -1, pending: 0 };
  #copied = this.#seen;

  constructor(shared: SharedArrayBuffer) {
    this.#cells = new Int32Array(shared, 0, cellBytes / 4);
    this.#rows = new Uint8Array(shared, cellBytes);
  }

  /** Returns a copy of the rows that have not been sent since the last call, once. */
  stuck(): Uint8Array | undefined {
    const epoch = Atomics.load(this.#cells, cell.epoch);
    const pending = Atomics.load(this.#cells, cell.pending);
    if (epoch !== this.#seen.epoch || pending !== this.#seen.pending) {
      this.#seen = { epoch, pending };
      return undefined;
    }
    if (pending === 0 || this.#copied === this.#seen) return undefined;
    const bytes = new Uint8Array(pending);
    bytes.set(this.#rows.subarray(0, pending));
    // If the main thread sent the rows meanwhile, the copy may be torn and is not needed.
    if (Atomics.load(this.#cells, cell.epoch) !== epoch) return undefined;
    this.#copied = this.#seen;
    return bytes;
  }
}

/** The writing end, in the slot's main thread. */
export class RowBuffer {
  readonly shared = new SharedArrayBuffer(cellBytes + rowBytesMax);
  readonly cells = new Int32Array(this.shared, 0, cellBytes / 4);
  readonly #view = new DataView(this.shared, cellBytes);
  readonly #bytes = Buffer.from(this.shared, cellBytes, rowBytesMax);
  #length = 0;
  /** The rows up to here are in the file. */
  #saved = 0;
  /** Undefined after a failed write, which may have left half a row. */
  #fileBytes: number | undefined = 0;
  readonly #fd: number | undefined;
  count = 0;

  /** A slot that would crash together with its worker has no file. */
  constructor(fd?: number) {
    this.#fd = fd;
  }

  /** Whether a value of this many UTF-16 units is certain to fit. */
  fits(units: number): boolean {
    return this.#length + rowHeaderBytes + units * 3 <= rowBytesMax;
  }

  add(seq: number, code: number, micros: number, value: string | Uint8Array): void {
    const view = this.#view;
    const offset = this.#length;
    const start = offset + rowHeaderBytes;
    view.setUint32(offset, seq, true);
    view.setUint8(offset + 4, code);
    view.setFloat64(offset + 5, micros, true);
    const length = this.#write(value, start);
    view.setUint32(offset + 13, length, true);
    this.#length = start + length;
    this.count++;
  }

  /** Tells the watchdog thread that an attempt runs. Returns true if the thread sleeps and must be woken. */
  watch(seq: number): boolean {
    Atomics.store(this.cells, cell.seq, seq);
    return this.needsWaking();
  }

  /** Returns true if the watchdog thread sleeps. The caller must then wake it. */
  needsWaking(): boolean {
    if (Atomics.load(this.cells, cell.awake) === 1) return false;
    Atomics.store(this.cells, cell.awake, 1);
    return true;
  }

  /** Lets the watchdog thread send the rows that were added so far. */
  share(): void {
    Atomics.store(this.cells, cell.pending, this.#length);
  }

  /** Makes the rows so far survive a crash of this process. Returns false if that fails. */
  save(): boolean {
    const fd = this.#fd;
    if (fd === undefined || this.#saved === this.#length) return true;
    let fileBytes = this.#fileBytes;
    if (fileBytes === undefined) return false;
    this.#fileBytes = undefined;
    const size = this.#length - this.#saved;
    try {
      if (this.#saved === 0 && fileBytes > rowsFile.bytes) ftruncateSync(fd, (fileBytes = 0));
      if (writeSync(fd, this.#bytes, this.#saved, size, fileBytes) < size) return false;
    } catch {
      // The disk is full. The caller sends the rows instead.
      return false;
    }
    this.#fileBytes = fileBytes + size;
    this.#saved = this.#length;
    return true;
  }

  /** Returns a copy of the rows and empties the buffer. */
  take(): Uint8Array {
    const copy = this.copy();
    this.clear();
    return copy;
  }

  copy(): Uint8Array {
    const copy = new Uint8Array(this.#length);
    copy.set(this.#bytes.subarray(0, this.#length));
    return copy;
  }

  clear(): void {
    Atomics.add(this.cells, cell.epoch, 1);
    Atomics.store(this.cells, cell.pending, 0);
    this.#length = 0;
    this.#saved = 0;
    this.count = 0;
  }

  /** For short ASCII, which is the usual result, a loop is faster than Buffer's native write. */
  #write(value: string | Uint8Array, start: number): number {
    const bytes = this.#bytes;
    if (typeof value !== "string") {
      bytes.set(value, start);
      return value.length;
    }
    if (value.length > 48) return bytes.write(value, start, "utf8");
    for (let i = 0; i < value.length; i++) {
      const unit = value.charCodeAt(i);
      if (unit > 127) return bytes.write(value, start, "utf8");
      bytes[start + i] = unit;
    }
    return value.length;
  }
}
