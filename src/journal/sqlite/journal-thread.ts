// The code of both threads of a SQLite journal. `threads.ts` decides which thread gets which call.
//
// Each thread owns one connection and responds to calls in order. Long calls (trim, verify) work in slices
// and let other calls run in between.

import { serveCalls } from "../../lib/thread-calls.ts";
import { decodeHeader } from "../batch.ts";
import { JournalHalt } from "../halt.ts";
import { readBytesDefault, type AppendResult } from "../journal.ts";
import {
  closeJournalDatabase,
  joinJournalDatabase,
  openJournalDatabase,
  type JournalDatabase,
} from "./connection.ts";
import { haltOf } from "./errors.ts";
import { checkSameFiles } from "./files.ts";
import { Mailbox } from "./mailbox.ts";
import { SqliteStore } from "./store.ts";
import {
  encodeJournalError,
  type JournalCalls,
  type JournalFailure,
  type RawBatch,
} from "./calls.ts";

/** Buffers of at least this size are transferred. Smaller ones are cheaper to copy. */
const transferBytesMin = 16 * 1024;

/** This reference keeps the database alive for its statements (see connection.ts). */
let connection: JournalDatabase | undefined;
let store: SqliteStore | undefined;
/** After an I/O error, every call except `close` fails with the same halt. */
let stopped: JournalHalt | undefined;

const handlers: JournalCalls = {
  open(ask) {
    connection = openJournalDatabase(ask);
    store = new SqliteStore(connection);
    const { journalId, pageBytes, settings } = connection;
    return { journalId, pageBytes, settings };
  },
  async join(ask, first, files) {
    // SQLite would create a missing file. The second check covers a deletion in between.
    await checkSameFiles(ask.path, files);
    connection = joinJournalDatabase(ask, first);
    store = new SqliteStore(connection);
    await checkSameFiles(ask.path, files);
  },
  begin: (first) => requireStore().begin(first),
  append,
  serveMailbox: (memory) => new Mailbox(memory).serve(append),
  head: () => requireStore().head(),
  trimmed: () => requireStore().trimmed(),
  read: (index) => requireStore().read(index),
  readAfter: (index, limitBytes) => requireStore().readAfter(index, limitBytes),
  async trim(below) {
    while (requireStore().trimSlice(below)) await pause();
  },
  async verify(from) {
    const head = requireStore().head();
    let last = Math.max((from ?? 1) - 1, requireStore().trimmed());
    while (last < head.index) {
      // A trim may overtake the verification. Trimmed batches are skipped.
      last = Math.max(last, requireStore().trimmed());
      last += requireStore().readAfter(last, readBytesDefault).length;
      await pause();
    }
  },
  copyLog: () => requireStore().copyLog(),
  startOver: () => requireStore().startOver(),
  save: (to) => requireStore().save(to),
  usage: () => requireStore().usage(),
  close() {
    if (connection) closeJournalDatabase(connection);
  },
};

serveCalls<JournalCalls, JournalFailure>(handlers, { encodeError, transfer: largeBuffers });

function append(bytes: Uint8Array, hash: string): AppendResult {
  const { journalId, index, term, batchId, previousHash } = decodeHeader(bytes);
  return requireStore().append({ bytes, journalId, index, term, batchId, previousHash, hash });
}

function encodeError(error: unknown): JournalFailure {
  const found = haltOf(error, connection?.path);
  if (found instanceof JournalHalt && found.kind === "fsync_failed") stopped = found;
  return encodeJournalError(found);
}

function largeBuffers(result: unknown): ArrayBuffer[] {
  if (!Array.isArray(result)) return [];
  return (result as RawBatch[]).flatMap(({ bytes: { buffer, byteLength } }) =>
    buffer instanceof ArrayBuffer && byteLength >= transferBytesMin ? [buffer] : [],
  );
}

function requireStore(): SqliteStore {
  if (stopped) throw stopped;
  if (!store) throw new Error("the journal is not open");
  return store;
}

/** Lets waiting messages be handled first. */
function pause(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
