// Stores unrecorded reports on disk so that outcomes survive the worker's process (W6).
//
// The spool is one file of records: a 4-byte big-endian length, a 4-byte CRC-32, and MessagePack. A header
// comes first, then the reports. A new incarnation renumbers the reports it finds and rewrites the file
// before appending.
//
// - Recovery keeps the records up to the first that is torn or damaged. The rest is logged and discarded.
// - A failed write leaves the file unchanged and is retried.
// - The file is emptied once all its reports are recorded. A long recorded prefix is compacted away.

import { crc32 } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import { type FileHandle, mkdir, open, readFile, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { asError } from "../../lib/as-error.ts";
import { writeAt } from "../../lib/files/positioned.ts";
import type { Log } from "../../lib/log.ts";
import { renameDurably } from "../../lib/files/whole-file.ts";
import { isWindows } from "../../lib/platform.ts";
import { limits } from "../../protocol/limits.ts";
import type { WorkerReport } from "../../protocol/messages.ts";
import type { JournalPosition } from "../../protocol/model/cluster.ts";
import type { Spool } from "./reports.ts";

const format = 1;
const compactBytes = 16 * 1024 * 1024;
const retryMs = 1_000;

interface Header {
  readonly skein: "spool";
  readonly format: number;
  readonly incarnation: string;
  readonly journalId: string;
  readonly position?: JournalPosition | null;
}

/** Precedes reports written after the worker's journal position advanced. */
interface Reached {
  readonly skein: "position";
  readonly position: JournalPosition;
}

export interface FoundSpool {
  /** The journal that the reports are for; null when there are none. */
  readonly journalId: string | null;
  /** The worker's journal position at the last write. Null if an older version wrote the file. */
  readonly position: JournalPosition | null;
  /** Renumbered from 1. */
  readonly reports: readonly WorkerReport[];
}

/** Reads all complete records. A file without a valid header is set aside, never deleted. */
export async function loadSpool(file: string, log: Log): Promise<FoundSpool> {
  const nothing: FoundSpool = { journalId: null, position: null, reports: [] };
  let bytes: Uint8Array;
  try {
    bytes = await readFile(file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return nothing;
    throw error;
  }
  if (bytes.length === 0) return nothing;
  const { records, end } = recordsIn(bytes);
  const [header, ...rest] = records;
  if (!isHeader(header)) {
    const aside = `${file}.damaged-${Date.now()}`;
    await rename(file, aside);
    log.error("spool header unreadable; spool quarantined", { file: aside });
    return nothing;
  }
  const reports = rest
    .filter((record) => isReport(record))
    .map((report, i) => ({ ...report, n: i + 1 }));
  const cut = bytes.length - end;
  if (cut > 0) log.warn("discarded a partial or corrupt spool tail", { file, bytes: cut });
  if (reports.length > 0)
    log.info("found outcomes from an earlier run", { reports: reports.length });
  const { journalId, position = null } = header;
  const reached = rest.filter((record) => isReached(record)).map((record) => record.position);
  return reports.length === 0
    ? nothing
    : { journalId, position: newest(position, reached), reports };
}

/** After compaction, the header's position may be newer than those that follow it. */
function newest(
  first: JournalPosition | null,
  others: readonly JournalPosition[],
): JournalPosition | null {
  const all = first ? [first, ...others] : others;
  return all.toSorted((a, b) => a.term - b.term || a.index - b.index).at(-1) ?? null;
}

export interface FileSpoolOptions {
  readonly file: string;
  readonly incarnation: string;
  /** Known before the first report, since there is no work before a welcome. */
  readonly journalId: () => string | null;
  /** The worker's current position in that journal. */
  readonly position: () => JournalPosition | null;
  readonly found: FoundSpool;
  readonly log: Log;
}

interface Entry {
  readonly n: number;
  readonly bytes: number;
}

export class FileSpool implements Spool, AsyncDisposable {
  readonly #o: FileSpoolOptions;
  #file: FileHandle | undefined;
  #size = 0;
  #headerSize = 0;
  /** The last position written to the file. */
  #position: JournalPosition | null = null;
  /** Reports in the file, in order; those up to `#recorded` are dead. */
  #entries: Entry[] = [];
  #queue: WorkerReport[] = [];
  #recorded = 0;
  #running: Promise<void> | undefined;
  #closed = false;
  problem: string | undefined;

  private constructor(options: FileSpoolOptions) {
    this.#o = options;
  }

  /** Writes the inherited reports to a new file. */
  static async open(options: FileSpoolOptions): Promise<FileSpool> {
    const spool = new FileSpool(options);
    await mkdir(dirname(options.file), { recursive: true });
    if (options.found.reports.length > 0) await spool.#create(options.found.reports);
    else await rm(options.file, { force: true });
    return spool;
  }

  append(reports: readonly WorkerReport[]): void {
    this.#queue.push(...reports);
    this.#run();
  }

  recorded(n: number): void {
    this.#recorded = Math.max(this.#recorded, n);
    this.#queue = this.#queue.filter((report) => report.n > this.#recorded);
    if (this.#file) this.#run();
  }

  /** Resolves when everything that was appended is durable, or cannot be made so. */
  async flushed(): Promise<void> {
    while (this.#running) await this.#running;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    await this.flushed();
    await this.#file?.close();
    this.#file = undefined;
  }

  /** Starts the single writer, which runs until the queue is empty. */
  #run(): void {
    this.#running ??= this.#work().finally(() => {
      this.#running = undefined;
    });
  }

  async #work(): Promise<void> {
    for (;;) {
      try {
        await this.#write();
        await this.#compact();
        this.problem = undefined;
        if (this.#queue.length === 0) return;
      } catch (error) {
        if (this.problem === undefined) this.#o.log.error("failed to write the spool", { error });
        this.problem = asError(error).message;
        if (this.#closed) return;
        await new Promise<void>((resolve) => void setTimeout(resolve, retryMs).unref());
      }
    }
  }

  async #write(): Promise<void> {
    const reports = this.#queue;
    if (reports.length === 0) return;
    if (!this.#file) await this.#create([]);
    const file = this.#file;
    if (!file) throw new Error("the spool is not open");
    const records = reports.map((report) => recordOf(report));
    const position = this.#o.position();
    const [first] = records;
    if (position && position !== this.#position && first) {
      records[0] = Buffer.concat([recordOf({ skein: "position", position }), first]);
    }
    const bytes = Buffer.concat(records);
    if (this.#size + bytes.length > limits.spoolBytesMax) throw new Error("the spool is full");
    try {
      await writeAt(file, bytes, this.#size);
      await file.datasync();
    } catch (error) {
      // Otherwise the partial write would later look like a torn tail.
      await file.truncate(this.#size);
      throw error;
    }
    this.#size += bytes.length;
    this.#position = position;
    reports.forEach(({ n }, i) => this.#entries.push({ n, bytes: records[i]?.length ?? 0 }));
    // During the write, reports may have been added to the queue, or recorded and removed.
    const written = new Set(reports);
    this.#queue = this.#queue.filter((report) => !written.has(report));
  }

  /** Removes recorded reports from the file. */
  async #compact(): Promise<void> {
    const live = this.#entries.findIndex((entry) => entry.n > this.#recorded);
    const dead = live < 0 ? this.#entries : this.#entries.slice(0, live);
    const deadBytes = dead.reduce((sum, entry) => sum + entry.bytes, 0);
    const file = this.#file;
    if (!file || deadBytes === 0) return;
    if (live < 0) {
      await file.truncate(this.#headerSize);
      await file.datasync();
      this.#size = this.#headerSize;
      // The records of positions are gone too.
      this.#position = null;
      this.#entries = [];
      return;
    }
    if (deadBytes < compactBytes || deadBytes * 2 < this.#size) return;
    const start = this.#headerSize + deadBytes;
    const rest = Buffer.alloc(this.#size - start);
    await file.read(rest, 0, rest.length, start);
    await this.#replace([rest], this.#entries.slice(live));
  }

  #create(reports: readonly WorkerReport[]): Promise<void> {
    const records = reports.map((report) => recordOf(report));
    const entries = reports.map(({ n }, i) => ({ n, bytes: records[i]?.length ?? 0 }));
    return this.#replace(records, entries);
  }

  /** Atomically replaces the file. */
  async #replace(records: readonly Uint8Array[], entries: readonly Entry[]): Promise<void> {
    const { file, incarnation, found } = this.#o;
    const journalId = this.#o.journalId() ?? found.journalId ?? "";
    const position = this.#o.position();
    const header: Header = { skein: "spool", format, incarnation, journalId, position };
    const head = recordOf(header);
    const temp = `${file}.draft`;
    const handle = await open(temp, "w+");
    try {
      const bytes = Buffer.concat([head, ...records]);
      await writeAt(handle, bytes, 0);
      await handle.sync();
      await this.#rename(temp, file);
      await this.#file?.close();
      this.#file = handle;
      this.#size = bytes.length;
      this.#headerSize = head.length;
      this.#position = position;
      this.#entries = [...entries];
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  /** Windows cannot replace an open file. If the rename fails, the old file still has the reports and stays in use. */
  async #rename(temp: string, file: string): Promise<void> {
    if (!isWindows || !this.#file) return renameDurably(temp, file);
    await this.#file.close();
    try {
      await renameDurably(temp, file);
    } catch (error) {
      this.#file = await open(file, "r+");
      throw error;
    }
  }
}

function recordOf(value: Header | Reached | WorkerReport): Uint8Array {
  const body = encode(value);
  const record = Buffer.alloc(8 + body.length);
  record.writeUInt32BE(body.length, 0);
  record.writeUInt32BE(crc32(body), 4);
  record.set(body, 8);
  return record;
}

function recordsIn(bytes: Uint8Array): { records: unknown[]; end: number } {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const records: unknown[] = [];
  let end = 0;
  while (end + 8 <= buffer.length) {
    const next = end + 8 + buffer.readUInt32BE(end);
    // A crash can leave zeros at the end of a file. They would be mistaken for an empty record, whose CRC is 0.
    if (next > buffer.length || next === end + 8) break;
    const body = buffer.subarray(end + 8, next);
    if (crc32(body) !== buffer.readUInt32BE(end + 4)) break;
    // Pass a plain Uint8Array. Otherwise binary fields would be decoded as Buffers.
    records.push(decode(new Uint8Array(body.buffer, body.byteOffset, body.length)));
    end = next;
  }
  return { records, end };
}

function isHeader(value: unknown): value is Header {
  if (typeof value !== "object" || value === null) return false;
  const { skein, format: found, journalId } = value as Partial<Header>;
  return skein === "spool" && found === format && typeof journalId === "string";
}

function isReached(value: unknown): value is Reached {
  return (
    typeof value === "object" && value !== null && "skein" in value && value.skein === "position"
  );
}

/** Checking the kind is enough, because the CRC proves that a worker wrote the record. */
function isReport(value: unknown): value is WorkerReport {
  return typeof value === "object" && value !== null && "kind" in value && value.kind === "report";
}
