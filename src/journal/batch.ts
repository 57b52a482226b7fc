// Encodes and decodes batches. Engines store these bytes, the chain hashes them and the history copies them,
// so each batch is encoded only once.
//
//      0  u32  CRC-32 of everything after it
//      4  u8   0x4b   ("K": these bytes are a batch)
//      5  u8   version of this header, 1
//      6  u16  format of the entries
//      8  u64  index        16 u64 term        24 u64 time        32 u64 wall
//     40  16   batch id
//     56  32   hash of the previous batch
//     88  u8   length n of the journal id, then its n bytes of UTF-8
//     89+n     the entries, to the end
//
// All numbers are big-endian. With a generated journal id (20 characters), the header is 109 bytes long.
//
// - decode(encode(b)) = b, and the CRC detects any single flipped bit.
// - The hash covers every byte, including the CRC, so equal hashes mean equal batches.
// - Decoding copies nothing. The entries are a view of the input.

import { hash as digest, randomBytes, randomInt } from "node:crypto";
import { crc32 } from "node:zlib";
import { readU64, writeU64 } from "../lib/uint64.ts";
import { JournalHalt } from "./halt.ts";
import type { Batch, BatchHeader, EncodedBatch, StoredBatch } from "./journal.ts";

const magic = 0x4b;
const headerVersion = 1;
const fixedBytes = 89;
const journalIdBytesMax = 64;

export function encodeBatch(batch: Batch): EncodedBatch {
  checkHeader(batch);
  const { journalId, index, term, batchId, previousHash } = batch;
  const idBytes = Buffer.byteLength(journalId);
  // Avoid Node's buffer pool: posting a slice to a thread would copy the whole pool.
  const bytes = Buffer.allocUnsafeSlow(fixedBytes + idBytes + batch.bytes.byteLength);
  bytes[4] = magic;
  bytes[5] = headerVersion;
  bytes.writeUInt16BE(batch.format, 6);
  writeU64(bytes, index, 8);
  writeU64(bytes, term, 16);
  writeU64(bytes, batch.time, 24);
  writeU64(bytes, batch.wall, 32);
  bytes.write(batchId, 40, "hex");
  bytes.write(previousHash, 56, "hex");
  bytes[88] = idBytes;
  bytes.write(journalId, fixedBytes, "utf8");
  bytes.set(batch.bytes, fixedBytes + idBytes);
  bytes.writeUInt32BE(crc32(bytes.subarray(4)), 0);
  return { bytes, journalId, index, term, batchId, previousHash, hash: hashOf(bytes) };
}

/**
 * Checks the CRC and the format, and computes the hash. `chain.ts` checks the chain. `index` is only used in
 * error messages.
 */
export function decodeBatch(given: Uint8Array, index?: number): StoredBatch {
  const bytes = asBuffer(given);
  checkBytes(bytes, index === undefined ? "a stored batch" : `batch ${index}`);
  return decodeChecked(bytes, hashOf(bytes));
}

/** Decodes bytes that another thread of ours has already checked and hashed. */
export function decodeChecked(bytes: Uint8Array, hash: string): StoredBatch {
  const entries = bytes.subarray(fixedBytes + (bytes[88] ?? 0));
  return Object.assign(decodeHeader(bytes), { bytes: entries, encoded: bytes, hash });
}

/** The bytes that any successor of this batch has, and their offset: the previous hash and the journal id. */
export function linkTo({ hash, journalId }: Pick<StoredBatch, "hash" | "journalId">) {
  const id = Buffer.from(journalId);
  return { at: 56, bytes: Buffer.concat([Buffer.from(hash, "hex"), Buffer.of(id.length), id]) };
}

/** Decodes only the header of an encoded batch, without any checks. */
export function decodeHeader(given: Uint8Array): BatchHeader {
  const bytes = asBuffer(given);
  return {
    journalId: bytes.toString("utf8", fixedBytes, fixedBytes + (bytes[88] ?? 0)),
    index: readU64(bytes, 8),
    term: readU64(bytes, 16),
    batchId: bytes.toString("hex", 40, 56),
    previousHash: bytes.toString("hex", 56, 88),
    format: bytes.readUInt16BE(6),
    time: readU64(bytes, 24),
    wall: readU64(bytes, 32),
  };
}

/** Random bytes for the next ids. Asking for 4 KiB costs hardly more than asking for 16 bytes. */
let idPool = Buffer.alloc(0);
let idPoolLeft = 0;

export function newBatchId(): string {
  if (idPoolLeft === 0) {
    idPool = randomBytes(4_096);
    idPoolLeft = idPool.length;
  }
  idPoolLeft -= 16;
  return idPool.toString("hex", idPoolLeft, idPoolLeft + 16);
}

const idAlphabet = "0123456789abcdefghjkmnpqrstvwxyz";

/** Returns 100 random bits as 20 characters that are easy to read aloud. */
export function newJournalId(): string {
  return Array.from({ length: 20 }, () => idAlphabet[randomInt(32)]).join("");
}

/** Throws a TypeError if the id cannot be stored unchanged. */
export function checkJournalId(journalId: string): void {
  const length = Buffer.byteLength(journalId);
  if (length === 0 || length > journalIdBytesMax || /\p{Surrogate}/u.test(journalId)) {
    throw new TypeError(`a journal id must have 1 to ${journalIdBytesMax} bytes of UTF-8`);
  }
}

/** An invalid header is a bug in the caller, so it throws a TypeError instead of a halt. */
function checkHeader(batch: BatchHeader): void {
  checkJournalId(batch.journalId);
  if (!isCount(batch.index) || batch.index === 0) throw wrong("index", batch.index);
  if (!isCount(batch.term)) throw wrong("term", batch.term);
  if (!isCount(batch.time)) throw wrong("time", batch.time);
  if (!isCount(batch.wall)) throw wrong("wall", batch.wall);
  if (!isCount(batch.format) || batch.format > 0xffff) throw wrong("format", batch.format);
  if (!/^[0-9a-f]{32}$/.test(batch.batchId)) throw wrong("batchId", batch.batchId);
  if (!/^[0-9a-f]{64}$/.test(batch.previousHash)) throw wrong("previousHash", batch.previousHash);
}

function checkBytes(bytes: Buffer, name: string): void {
  if (bytes.length < fixedBytes || bytes.length < fixedBytes + (bytes[88] ?? 0)) {
    throw corrupt(`${name} of ${bytes.length} bytes`, "it is shorter than its header");
  }
  if (bytes.readUInt32BE(0) !== crc32(bytes.subarray(4))) {
    throw corrupt(`${name} of ${bytes.length} bytes`, "its CRC does not match its contents");
  }
  if (bytes[4] !== magic || bytes[5] !== headerVersion) {
    throw corrupt(
      `${name} with header ${bytes[4]}/${bytes[5]}`,
      `this version reads ${magic}/${headerVersion}`,
    );
  }
}

function corrupt(what: string, why: string): JournalHalt {
  return new JournalHalt("corrupt", {
    what,
    why,
    todo: "Check the disk, then restore this journal from another master or a backup",
  });
}

function wrong(field: string, value: unknown): TypeError {
  return new TypeError(`a batch cannot have ${field} ${JSON.stringify(value)}`);
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function hashOf(bytes: Buffer): string {
  return digest("sha256", bytes, "hex");
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
