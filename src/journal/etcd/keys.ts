// The keys and values of a journal in etcd.
//
//     prefix/journal                  "skein journal 1 <journal id>", or where it has moved (end.ts)
//     prefix/head                     the head, 64 bytes, see below
//     prefix/begun                    the hash of the first batch, if the journal was moved here
//     prefix/batch/0000000000000001   SHA-256 of the batch (32 bytes), then the encoded batch
//     prefix/batch/0000000000000002   …
//
// etcd compares values byte by byte, with =, < and > only. The head is laid out so that two comparisons
// implement the whole fence (J2):
//
//     head = index (8 bytes) | hash (32) | term (8) | batch id (16)      numbers big-endian
//
//     head > index | hash                 ⎫  the index is the expected one, the hash is the one that the
//     head < index | hash | term + 1      ⎭  batch continues, and the term is at most the batch's
//
// The trim point is not recorded: the journal starts at its oldest batch. Over its quota, etcd accepts
// deletes but refuses writes, and that is when a trim is needed most.

import type { EncodedBatch } from "../journal.ts";
import { JournalHalt } from "../halt.ts";
import { emptyHead, type Head } from "../journal.ts";
import { valueIs, type Compare } from "./messages.ts";

const idMark = "skein journal 1 ";
const headBytes = 64;
const hashBytes = 32;
/** The number of digits in 2^53. */
const indexDigits = 16;

export class JournalKeys {
  readonly journal: string;
  readonly head: string;
  readonly begun: string;
  /** The range of every key of this journal. */
  readonly all: readonly [from: string, end: string];
  readonly #batch: string;

  constructor(prefix: string) {
    this.journal = `${prefix}journal`;
    this.head = `${prefix}head`;
    this.begun = `${prefix}begun`;
    this.all = [prefix, `${prefix.slice(0, -1)}0`]; // "0" comes right after "/".
    this.#batch = `${prefix}batch/`;
  }

  batch(index: number): string {
    return `${this.#batch}${String(index).padStart(indexDigits, "0")}`;
  }

  indexOf(key: Buffer): number {
    return Number(key.toString("latin1").slice(this.#batch.length));
  }

  /** The comparisons that must hold for this batch to be appended. */
  fence({ index, term, previousHash }: EncodedBatch): Compare[] {
    const position = Buffer.concat([u64(index - 1), Buffer.from(previousHash, "hex")]);
    const above = Buffer.concat([position, u64(term + 1)]);
    return [valueIs(this.head, ">", position), valueIs(this.head, "<", above)];
  }
}

export function encodeId(journalId: string): string {
  return `${idMark}${journalId}`;
}

/** Returns undefined if the value is not a journal marker. */
export function decodeId(value: Buffer): string | undefined {
  const text = value.toString();
  return text.startsWith(idMark) ? text.slice(idMark.length) : undefined;
}

export function encodeHead({ index, term, hash, batchId }: Head): Buffer {
  const ids = [Buffer.from(hash, "hex"), u64(term), Buffer.from(batchId, "hex")];
  return Buffer.concat([u64(index), ...ids]);
}

export function decodeHead(value: Buffer): Head {
  if (value.length !== headBytes) {
    throw new JournalHalt("corrupt", {
      what: `the journal head in etcd is ${value.length} bytes instead of ${headBytes}`,
      why: "another program has written to its key",
      todo: "Allow only Skein to write under the journal's prefix; restore etcd from a backup",
    });
  }
  return {
    index: Number(value.readBigUInt64BE(0)),
    hash: value.toString("hex", 8, 40),
    term: Number(value.readBigUInt64BE(40)),
    batchId: value.toString("hex", 48),
  };
}

export const firstHead: Buffer = encodeHead(emptyHead);

export function encodeSlot({ hash, bytes }: EncodedBatch): Buffer {
  return Buffer.concat([Buffer.from(hash, "hex"), bytes]);
}

export interface BatchSlot {
  readonly index: number;
  readonly hash: string;
  readonly bytes: Buffer;
}

export function decodeSlot(index: number, value: Buffer): BatchSlot {
  return {
    index,
    hash: value.toString("hex", 0, hashBytes),
    bytes: value.subarray(hashBytes),
  };
}

function u64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
