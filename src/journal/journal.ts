// The journal: the ordered, durable, fenced record of every decision of a cluster.
//
// This file is the contract for all engines. `memory.ts` is the reference implementation, `conformance.ts`
// tests an engine, and `engines.ts` lists them.
//
//     trimmed() = 2            readAfter(4)             head().index = 7
//          │                ┌──────┴───────┐                  │
//      ─ ─ ┴ ─ ─ ┬─────┬─────┬─────┬─────┬─────┐ ─ ─ ─ ─
//       1     2  │  3  │  4  │  5  │  6  │  7  │  8  ◀── append(7, batch of index 8)
//      ─ ─ ─ ─ ─ ┴─────┴─────┴─────┴─────┴─────┘ ─ ─ ─ ─
//       gone        each holds the hash of the one before it
//
// The journal owns order, fencing, durability and integrity. It does not interpret the bytes, choose the
// leader, decide when to trim, or retry.
//
// Every engine guarantees:
// - Order: indexes are contiguous from 1. The caller chooses the index, and the engine accepts or rejects it.
// - Fence: `append` checks atomically that head index = `expected` **and** head term ≤ the batch's term.
//   Exactly one of the writers that compete for an index gets `appended` (J2).
// - Durability: `appended` is returned only after the batch is durable (P1).
// - Outcomes: `refused` means that nothing was or will be stored. `conflict` means that this call stored
//   nothing. After `unknown`, the caller must read the index to find out (J3).
// - Immutability: stored batches never change. `trim` removes them from the front but keeps the head, so the
//   last hash and term are always known.
// - Resending: the same batch may be passed to `append` again. Its bytes are never changed or detached.
// - Damage: it is thrown as a `JournalHalt`, never skipped or repaired (J5). `append` rejects with no other
//   error. After `fsync_failed` or `engine_failed`, all calls fail: close the journal, reopen it, `verify`,
//   and start over.
// - Lost data: an `expected` above the head means that the journal lost batches, so it is a halt
//   (`head_went_back`) rather than a conflict. So is a wrong `previousHash` (`broken_chain`) or journal id
//   (`foreign_journal`).
// - Appends first: reads, verification, checkpoints and trims delay an append by at most one slice of work.
// - Every call ends: if the engine is unreachable or slow, `append` returns `unknown` and other calls reject
//   with `EngineUnavailable`. The caller retries after a pause; the engine never does (J6). The same goes for
//   opening an engine that is starting, electing or locked. A halt always means that an operator must act.

export interface BatchHeader {
  readonly journalId: string;
  /** Starts at 1. */
  readonly index: number;
  /** The term of the leader that wrote it. */
  readonly term: number;
  /** 32 hex digits, chosen by the writer so that it can recognize its own batch. */
  readonly batchId: string;
  /** 64 hex digits: the hash of the batch before it, zeros at index 1. */
  readonly previousHash: string;
  /** The version of the encoding of the entries; opaque here. */
  readonly format: number;
  /** Cluster time in ms, which never decreases. */
  readonly time: number;
  /** Wall-clock time in ms since 1970. */
  readonly wall: number;
}

export interface Batch extends BatchHeader {
  /** The entries, opaque here. */
  readonly bytes: Uint8Array;
}

/** The result of `encodeBatch`, ready to append. */
export interface EncodedBatch {
  readonly bytes: Uint8Array;
  readonly journalId: string;
  readonly index: number;
  readonly term: number;
  readonly batchId: string;
  readonly previousHash: string;
  /** SHA-256 of `bytes`, in hex. */
  readonly hash: string;
}

export interface StoredBatch extends Batch {
  /** The encoded batch as it is stored, of which `bytes` is a part. */
  readonly encoded: Uint8Array;
  /** SHA-256 of `encoded`, in hex. */
  readonly hash: string;
}

export type RefusalCode = "too_large" | "no_space" | "forbidden";

export type AppendResult =
  | { readonly kind: "appended" }
  | { readonly kind: "conflict" }
  | { readonly kind: "refused"; readonly why: string; readonly code: RefusalCode }
  | { readonly kind: "unknown"; readonly cause: Error };

/** A summary of the last batch. An empty journal has index 0. */
export interface Head {
  readonly index: number;
  readonly term: number;
  readonly hash: string;
  readonly batchId: string;
}

/** The journal's space. Masters refuse submits well before the quota or the disk is full. */
export interface JournalUsage {
  /** The bytes in use, excluding space that trims have freed for reuse. */
  readonly bytes: number;
  /** The quota at which the engine refuses appends. */
  readonly bytesMax: number;
  /** The free bytes on the underlying disk. */
  readonly diskFree: number;
}

/** A problem with an engine that still works. It appears in the log, `skein status` and alerts. */
export interface EngineWarning {
  /** Stays the same while the text changes. */
  readonly kind:
    | "wal_held"
    | "files_deleted"
    | "files_restored"
    | "file_full"
    | "refused"
    | "credentials"
    | "server_warning";
  /** A whole sentence. */
  readonly text: string;
  /** The remedy, as a whole sentence. */
  readonly todo: string;
}

/** Named values that survive a restart of the storage, but not a copy. A part that cannot be read is absent. */
export type Identity = Readonly<Record<string, string>>;

/** The contract of an engine: an ordered, durable log of batches, with an atomic append. */
export interface Journal extends AsyncDisposable {
  readonly journalId: string;
  readonly engine: string;
  /** The largest encoded batch that is accepted. */
  readonly batchBytesMax: number;
  /** The largest payload that should be stored inline in an entry. */
  readonly inlineBytesMax: number;
  /** Stores a batch at `expected` + 1 if that index is next and no newer term has written. */
  append(expected: number, batch: EncodedBatch): Promise<AppendResult>;
  /** Starts to open the connection for an append that is likely to follow. Absent if appends have none of their own. */
  prepareAppend?(): void;
  /** The batch at an index, or undefined above the head and below the trim point. */
  read(index: number): Promise<StoredBatch | undefined>;
  /**
   * The batches from `index` + 1, contiguous and checked, at least one if there is one, about `limitBytes` in
   * total. Throws the halt `trimmed` if `index` + 1 is below the trim point.
   */
  readAfter(index: number, limitBytes?: number): Promise<StoredBatch[]>;
  head(): Promise<Head>;
  /** The highest index that was trimmed away, 0 if none. */
  trimmed(): Promise<number>;
  /** Drops every index < `below`, in slices, and never the head. */
  trim(below: number): Promise<void>;
  usage(): Promise<JournalUsage>;
  /** Advice for the operator, in complete sentences, from the preflight or the last trim. */
  readonly notes?: readonly string[];
  /** The name of the file system, if it is in memory. A reboot then loses the journal. */
  readonly inMemory?: string | undefined;
  /** Problems that need an operator, as of the last call to `usage`. */
  readonly warnings?: readonly EngineWarning[];
  /** The reason for the server's current failure. Present only for engines that can detect it. */
  readonly failure?: Pick<EngineWarning, "text" | "todo"> | undefined;
  /** Set while the server is known to refuse every append. Calls to `head` find out when that has ended. */
  readonly refusal?: Pick<EngineWarning, "text" | "todo"> | undefined;
  /** The number of members, for engines that need a majority (etcd). */
  members?(): number | undefined;
  /** The addresses of the unreachable members, as of the last call to `usage`. */
  readonly silentMembers?: readonly string[];
  /** Verifies the chain starting at `from` (default: the oldest batch). Throws a halt if it is damaged. */
  verify(from?: number): Promise<void>;
  /**
   * The highest head that any call has seen. A follower that has reached this index knows without another read that its
   * last read was complete. Absent unless every `readAfter` also observes the head.
   */
  readonly highestHead?: number;
  /**
   * Calls `notify` when any writer may have appended, and returns a function that unsubscribes. Notifications
   * can be spurious or lost, so followers must also poll. Absent if the engine has no other writers or no
   * notifications.
   */
  follow?(notify: () => void): () => void;
  /**
   * Returns the pids that hold the write lock, or undefined if the kernel does not report them. Absent if no
   * local process can block appends.
   */
  lockedBy?(): readonly number[] | undefined;
  /** For a journal in a local file. It is the same for all processes that have the file open, but not for a copy. */
  fileId?(): string | undefined;
  /** Reads the storage's current identity. Without this, only a process that remembers newer batches notices a restore. */
  identity?(): Promise<Identity>;
  /** How many connections have been opened. Absent unless a new one may lead to a storage with another identity. */
  readonly connects?: number;
}

/** The hash before the first batch. */
export const zeroHash = "0".repeat(64);

export const emptyHead: Head = { index: 0, term: 0, hash: zeroHash, batchId: "0".repeat(32) };

/** The default size limit of `readAfter`. */
export const readBytesDefault = 4 * 1024 * 1024;
